package sim

import (
	"fmt"
	"slices"
	"strings"
)

// routerName is the name of the computer that runs 'kvorum router'.
const routerName = "router"

// entrances are the computers that clients use: the router, if there is one, and the first nodes.
func (w *Simulation) entrances() []*Node {
	if w.router == nil {
		return w.founders()
	}
	return append([]*Node{w.router}, w.founders()...)
}

// routerArgs turns the arguments of 'kvorum serve' into those of 'kvorum router'.
func (n *Node) routerArgs(ofNode []string) []string {
	shared := strings.Fields("cluster listen log-format log-level log-peer-keys insecure secret-file request-timeout leader-wait read-attempt max-requests max-value-bytes")
	return append([]string{"kvorum", "router", fmt.Sprint("--seeds=", n.join())}, slices.DeleteFunc(ofNode, func(arg string) bool {
		name, _, _ := strings.Cut(strings.TrimPrefix(arg, "--"), "=")
		return !slices.Contains(shared, name)
	})...)
}
