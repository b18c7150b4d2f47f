package sim

// initCluster starts an administrator who repeats 'cluster init' until there is a cluster.
func (w *Simulation) initCluster() {
	w.startClient(w.clientHost, w.endpoints(w.founders()), "-action", "init", "-for", "1h")
}
