package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"

	"github.com/kvorum/kvorum/client/wire"
)

// Config describes a node that is about to join a cluster, or that belongs to one.
type Config struct {
	Directory  string // data directory of the node
	Cluster    string // name of the cluster, the same on all nodes
	Name       string // name of the node, unique in the cluster
	Zone       string // nodes of one zone may fail together
	NonVoting  bool   // the node holds only read replicas; fixed when the data directory is created
	APIAddress string // where clients reach the node
	Capacity   uint64 // bytes of data that the node can hold, measured at startup; 0 if unknown
	// PeerAddress is where other nodes reach a node that is started without Join.
	PeerAddress string
	// Join lists the peer addresses of the cluster's first nodes, including this node, in the same
	// order on all of them. If it is empty, the node creates a cluster of its own.
	Join     []string
	Settings Settings // for a cluster that this node creates
	// MissedBy returns the name and cluster id of a node whose replicas have tried to reach
	// replicas that this node does not have, or "" if there is no such node. Such calls show that
	// this node was a member of that cluster and has lost its data.
	MissedBy func() (node, clusterID string)
	Logger   *slog.Logger
	Network  Network
}

// Network calls the node at a peer address.
type Network interface {
	// Info asks the node to describe itself.
	Info(ctx context.Context, address string) (Info, error)
	// Propose asks the node to accept a plan. A nil error means that the node has stored the plan
	// durably.
	Propose(ctx context.Context, address string, proposal Proposal) error
	// Init asks the first node of Config.Join to create the cluster.
	Init(ctx context.Context, address string) (InitResult, error)
}

// Info is a node's description of itself.
type Info struct {
	Name       string   `json:"name"`
	Disk       string   `json:"disk"`
	Zone       string   `json:"zone,omitempty"`
	NonVoting  bool     `json:"non_voting,omitempty"`
	APIAddress string   `json:"api_address"`
	Capacity   uint64   `json:"capacity_bytes,omitempty"`
	Join       []string `json:"join"`
	Settings   Settings `json:"settings"` // the settings that its flags specify for a new cluster
	Plan       *Plan    `json:"plan,omitempty"`
	Created    bool     `json:"created"`
}

// Proposal asks a node to accept a plan, or tells it that the plan's cluster is created.
type Proposal struct {
	Plan    Plan `json:"plan"`
	Created bool `json:"created"`
	// Table, if not nil, is the current slot table of the created cluster. A node that has lost its
	// data rejoins the cluster if the table lists its name.
	Table *wire.Table `json:"table,omitempty"`
}

// Member is one node's membership of a cluster.
type Member struct {
	cfg       Config
	proposing chan struct{} // semaphore that is held while this node creates a cluster
	news      chan struct{} // signals that the record may have changed; has a buffer of one

	mu struct {
		sync.Mutex
		record record
		wait   string // what Join waits for
	}
}

// Open opens the node's record, or makes a new one in an empty data directory.
func Open(cfg Config) (*Member, error) {
	if cfg.Directory == "" || cfg.Cluster == "" || cfg.Name == "" || cfg.Network == nil || cfg.Logger == nil {
		return nil, errors.New("membership: Config needs Directory, Cluster, Name, Network and Logger")
	}
	r, err := openRecord(cfg)
	if err != nil {
		return nil, err
	}
	m := &Member{cfg: cfg, proposing: make(chan struct{}, 1), news: make(chan struct{}, 1)}
	m.mu.record = r
	return m, nil
}

// Disk is the random id of the data directory.
func (m *Member) Disk() string { return m.record().Disk }

func (m *Member) record() record {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.record
}

// change calls the given function on a copy of the record. If the function returns true, the copy
// is stored durably and becomes the current record.
func (m *Member) change(change func(*record) bool) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	next := m.mu.record
	if !change(&next) {
		return nil
	}
	if err := next.save(m.cfg.Directory); err != nil {
		return err
	}
	m.mu.record = next
	select {
	case m.news <- struct{}{}:
	default:
	}
	return nil
}

// Info returns this node's description of itself.
func (m *Member) Info() Info {
	r := m.record()
	return Info{
		Name:       r.Name,
		Disk:       r.Disk,
		Zone:       m.cfg.Zone,
		NonVoting:  r.NonVoting,
		Capacity:   m.cfg.Capacity,
		APIAddress: m.cfg.APIAddress,
		Join:       m.cfg.Join,
		Settings:   m.cfg.Settings,
		Plan:       r.Plan,
		Created:    r.Created,
	}
}

// FirstReplicas returns the replicas that the cluster's initial plan assigns to this node, ordered
// by shard. There are none if the node joined later, or if the plan lists it with a different disk
// id.
func (m *Member) FirstReplicas() []Replica {
	r := m.record()
	if !r.Created || !r.Plan.hasDisk(r.Disk) {
		return nil
	}
	var own []Replica
	for shard := range wire.Shard(r.Plan.ShardCount) {
		members := r.Plan.Members()[shard]
		if slices.ContainsFunc(members, func(other wire.Member) bool { return other.ID == r.Name }) {
			own = append(own, Replica{Shard: shard, ID: r.Name, Members: members})
		}
	}
	return own
}

// Replicas returns all replicas that the node has ever created, including removed ones, ordered by
// shard.
func (m *Member) Replicas() []Replica { return m.record().Replicas }

// Replica returns the replica of a shard that the node has; removed ones do not count.
func (m *Member) Replica(shard wire.Shard) (Replica, bool) {
	for _, r := range m.Replicas() {
		if r.Shard == shard && !r.Removed {
			return r, true
		}
	}
	return Replica{}, false
}

// HasMade reports whether the node has ever made the replica of a shard with this id.
func (m *Member) HasMade(shard wire.Shard, id string) bool {
	return slices.ContainsFunc(m.Replicas(), func(r Replica) bool { return r.Shard == shard && r.ID == id })
}

// SetMade durably records that the node has created a replica. It must be called before the replica
// votes. From then on, the replica's directory must exist.
func (m *Member) SetMade(made Replica) error {
	return m.change(func(r *record) bool {
		if slices.ContainsFunc(r.Replicas, func(o Replica) bool { return o.Shard == made.Shard && o.ID == made.ID }) {
			return false
		}
		r.Replicas = append(slices.Clone(r.Replicas), made)
		slices.SortStableFunc(r.Replicas, func(a, b Replica) int { return int(a.Shard) - int(b.Shard) })
		return true
	})
}

// Rewrite durably stores the current record again. After a failed change, the disk may hold either
// the old or the changed record. Once Rewrite succeeds, the disk is known to hold the old record.
func (m *Member) Rewrite() error {
	return m.change(func(*record) bool { return true })
}

// SetRemoved records durably that a replica is removed, before its directory is deleted.
func (m *Member) SetRemoved(shard wire.Shard, id string) error {
	return m.changeReplica(shard, id, func(r *Replica) { r.Removed = true })
}

// SetIndependent durably records that a replica created by a split no longer depends on its parent
// shard. See Replica.Independent.
func (m *Member) SetIndependent(shard wire.Shard, id string) error {
	return m.changeReplica(shard, id, func(r *Replica) { r.Independent = true })
}

func (m *Member) changeReplica(shard wire.Shard, id string, change func(*Replica)) error {
	return m.change(func(r *record) bool {
		r.Replicas = slices.Clone(r.Replicas)
		for i := range r.Replicas {
			if r.Replicas[i].Shard == shard && r.Replicas[i].ID == id {
				change(&r.Replicas[i])
			}
		}
		return true
	})
}

// Table is the last slot table that the node has seen; nil if it has seen none.
func (m *Member) Table() *wire.Table { return m.record().Table }

// SetTable stores the slot table durably, unless the stored table is at least as new.
func (m *Member) SetTable(table wire.Table) error {
	return m.change(func(r *record) bool {
		if r.Table != nil && r.Table.Version >= table.Version {
			return false
		}
		r.Table = &table
		return true
	})
}

// Plan returns the plan with which the cluster was created. It reports false if the node does not
// belong to a cluster yet.
func (m *Member) Plan() (Plan, bool) {
	r := m.record()
	if !r.Created {
		return Plan{}, false
	}
	return *r.Plan, true
}

// Accept durably stores a proposed plan, or returns an error that says why this node refuses it. It
// may be called again with the same proposal.
func (m *Member) Accept(proposal Proposal) error {
	plan := proposal.Plan
	if err := plan.check(); err != nil {
		return err
	}
	var refusal error
	err := m.change(func(r *record) bool {
		switch {
		case r.Plan == nil && proposal.knows(r.Name):
			r.Plan, r.Created, r.Table = &plan, true, proposal.Table
			return true
		case r.Plan == nil && m.missedBy(plan.ID) != "":
			refusal = errors.New(m.missedBy(plan.ID))
		case !plan.hasDisk(r.Disk):
			refusal = fmt.Errorf("node %s has another disk than in the plan", r.Name)
		case r.Created:
			if r.Plan.ID != plan.ID {
				refusal = fmt.Errorf("node %s belongs to another cluster already", r.Name)
			}
		case proposal.Created && (r.Plan == nil || r.Plan.ID != plan.ID):
			// The message may have been delayed, and the proposer may have lost its disk in the
			// meantime.
			refusal = fmt.Errorf("node %s has not accepted this plan, or forgotten it", r.Name)
		case r.Plan != nil && r.Plan.Nodes[0].Disk != plan.Nodes[0].Disk:
			refusal = fmt.Errorf("node %s has accepted the plan of another node, %s", r.Name, r.Plan.Nodes[0].Name)
		default:
			r.Plan, r.Created = &plan, proposal.Created
			return true
		}
		return false
	})
	return errors.Join(refusal, err)
}

// knows reports whether the proposal is for an existing cluster whose slot table lists a node with
// this name.
func (p *Proposal) knows(name string) bool {
	return p.Created && p.Table != nil &&
		slices.ContainsFunc(p.Table.Nodes, func(n wire.Node) bool { return n.Name == name })
}

// Invite tells a node that has lost its data which cluster it belongs to, and where the others are.
func (m *Member) Invite(ctx context.Context, address string, table wire.Table) error {
	plan, created := m.Plan()
	if !created {
		return nil
	}
	return m.cfg.Network.Propose(ctx, address, Proposal{Plan: plan, Created: true, Table: &table})
}
