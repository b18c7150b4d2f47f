// Package dockernet injects faults into the network of containers, as netns does for processes. It
// needs neither root on this host nor tools in the containers. For each change it runs a helper
// container (built by make nettools) that shares the network namespace of the target container and
// may configure only that namespace. The helper is removed as soon as it has written the rules.
//
// Packets are dropped silently at the receiver, selected by their source address. So one direction
// between two members can be cut without affecting clients and HAProxy. Only IPv4 packets are
// dropped. Each rule that drops packets is followed by a rule that counts the packets that pass.
// During a cut, that count must be zero.
package dockernet
