// Package netns gives each process its own network, in which single links can be cut. Each member
// has a network namespace. A bridge in another namespace, the switch, connects them. Every packet
// between members passes the switch, so cuts, packet loss and slow links are configured only there.
// The rules and bridges of the host do not change. (A bridge in the host's own namespace
// would be subject to its firewall. For example, Docker blocks such bridges.) The host itself is
// a member too, Host, so that clients and proxies can run outside the namespaces.
//
// A cut drops packets silently, like a broken network: connections are not refused, they hang. Only
// IPv4 is dropped, not ARP. Otherwise a cut in one direction would soon block the other one too,
// because addresses could not be resolved any more. Every fault has its own counters, and Reaches
// sends a datagram from one member to another. Together they prove for each direction when it is
// cut.
//
// The package needs Linux, root, and the programs ip, tc (iproute2), nft (nftables) and nsenter
// (util-linux). Another process, the cleaner, removes everything if this process dies.
package netns
