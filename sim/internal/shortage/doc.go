// Package shortage has the simulated clients of runs in which something runs short. They run inside
// the program of package guest.
//
// Some clients cause a shortage: they fill the memory, write large values, send too much, or never
// read their replies. Package faults starts them. One client, see [Cluster.Observe], is a modest
// application together with an operator who watches the cluster. It judges nothing, because only
// the simulator knows which failures the faults justify. Package oracles judges its observations.
package shortage
