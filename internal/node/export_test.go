package node

import (
	"context"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/auth"
	"github.com/kvorum/kvorum/internal/httpserver"
	"github.com/kvorum/kvorum/internal/membership"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/replica/raftstore"
	"github.com/kvorum/kvorum/shardrouter"
)

// Tests with a cluster are in package node_test, because testcluster imports this package. This
// file gives them the parts of a node.

const (
	DataCheckInterval   = dataCheckInterval
	HandlerPanicMessage = handlerPanicMessage
	MaxIdempotencyBytes = maxIdempotencyBytes
)

type CertificateFunc = certificateFunc

var (
	DevTuning = devTuning
	NewServer = newServer
	WaitUntil = waitUntil
)

func (n *Node) APIServer() *httpserver.Server     { return n.api }
func (n *Node) Disk() *raftstore.Disk             { return n.disk }
func (n *Node) EffectiveConfig() Config           { return n.cfg }
func (n *Node) HasJoined() bool                   { return n.host.hasJoined.Load() }
func (n *Node) Member() *membership.Member        { return n.member }
func (n *Node) PeerSecurity() *peer.Security      { return n.security }
func (n *Node) Registry() *prometheus.Registry    { return n.registry }
func (n *Node) ReplicaIDs() map[wire.Shard]string { return n.host.has() }
func (n *Node) Router() *shardrouter.Router       { return n.router }
func (n *Node) Stack() *Stack                     { return n.stack }
func (r *Router) Stack() *Stack                   { return r.stack }

func (n *Node) AddReplica(wanted wire.NewReplica) (string, error) { return n.host.addReplica(wanted) }

func (n *Node) WasRemoved(ctx context.Context, made membership.Replica) bool {
	return n.host.wasRemoved(ctx, n.router.Shards().CommittedMembers, made, unusedReplicas{})
}

func (s *Stack) Authenticate(ctx context.Context, credentials auth.Credentials) (context.Context, error) {
	return s.auth.Authenticate(ctx, credentials)
}
