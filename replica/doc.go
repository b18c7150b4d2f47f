// Package replica executes requests on one replica of one shard, using the replica's controller.
// Replica has the methods that read and write data, and Admin has the methods that monitor and
// manage the replica. Package rpc makes both available to other nodes.
//
// A replica never forwards a request. It refuses requests for keys that its shard does not own, and
// it refuses writes if it is not the leader. Such a refusal proves that nothing was applied.
// Finding the right replica is the job of the router.
package replica
