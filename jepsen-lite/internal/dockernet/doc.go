// Package dockernet injects faults into the network of containers, as netns does for processes. It
// needs neither root on this host nor tools in the containers. For each change it runs a
// container of its own image (make nettools) that shares the network of the victim and may
// configure only that. It is removed as soon as it has written the rules.
//
// Packets are dropped silently where they arrive, by the address that they come from. So single
// directions between single members can be cut, without an effect on clients and HAProxy. Only IPv4
// is dropped. Behind each rule that drops packets another one counts those that pass: during a cut
// it must count none.
package dockernet
