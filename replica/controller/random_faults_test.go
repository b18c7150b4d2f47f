package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica/raftguard"
)

// execute starts the calls of a step, takes its action, and waits until its pause is over.
func (s *randomShard) execute(step scenarioStep) error {
	r, end := rand.New(rand.NewPCG(step.Seed, uint64(step.Pause))), time.Now().Add(step.Pause)
	for range step.Calls {
		call := planCall(r, step.Pause, s.scenario.MaxValueBytes)
		s.tasks.Go(func() { s.makeCall(call) })
	}
	first, leader := 0, "none"
	if p := s.leader(); p != nil {
		first, leader = slices.IndexFunc(s.nodes, func(n *shardNode) bool { return n.name == p.Node() }), p.ID()
	}
	var nodes []*shardNode
	var names []string
	for _, i := range step.Nodes {
		n := s.nodes[(first+i)%len(s.nodes)]
		nodes, names = append(nodes, n), append(names, n.name)
	}
	s.tell("%s %v; leader %s, index %d", step.Action, names, leader, s.commits.highestIndex())
	err := s.act(step.Action, nodes, r)
	time.Sleep(time.Until(end))
	return err
}

func (s *randomShard) tell(format string, arguments ...any) {
	s.story = append(s.story, fmt.Sprintf("%14v  ", time.Since(s.violations.began))+fmt.Sprintf(format, arguments...))
}

func (s *randomShard) act(action stepAction, nodes []*shardNode, r *rand.Rand) error {
	switch {
	case slices.Contains(linkFaults, action):
		s.breakLinks(action, nodes, r)
	case slices.Contains(diskFaults, action):
		return breakDisks(action, nodes)
	case slices.Contains(nodeFaults, action):
		return s.endProcesses(action, nodes, r)
	case action == repairLinks:
		s.repairLinks()
	case action == repairDisks:
		return s.repairDisks()
	case action == startNodes:
		return s.startNodes()
	case action == recoverShard:
		return s.recover()
	case action == expectService:
		return s.expectServiceWithout(nodes[0], r)
	case action == changeMembers:
		return s.changeMembers(pickOne(r, s.nodes...), r)
	case action == forceElection:
		s.forceElection(nodes, r)
	case action == transferLead:
		s.transferLeadership(pickOne(r, "", pickOne(r, s.nodes...).name))
	case action == takeSnapshot:
		s.takeSnapshots(nodes)
	case action == floodLeader:
		s.flood(r)
	}
	return nil
}

// breakLinks disturbs the links between some nodes and all other nodes.
func (s *randomShard) breakLinks(fault stepAction, nodes []*shardNode, r *rand.Rand) {
	for _, from := range s.nodes {
		if fault == holdRaft && slices.Contains(nodes, from) {
			from.raftGate.hold()
		}
		for _, to := range s.nodes {
			if slices.Contains(nodes, from) == slices.Contains(nodes, to) {
				continue
			}
			switch l := from.links[to.name]; {
			case fault == cutLinks:
				l.cut()
			case fault == holdRequests:
				l.hold(forward)
			case fault == holdReplies:
				l.hold(back)
			case fault == holdSome && r.IntN(3) > 0:
				l.hold(pickOne(r, forward, back))
			case fault == dropSilently:
				l.forget(pickOne(r, forward, back))
			}
		}
	}
}

func (s *randomShard) repairLinks() {
	for _, n := range s.nodes {
		n.raftGate.release()
		for _, l := range n.links {
			l.heal()
		}
	}
}

func breakDisks(fault stepAction, nodes []*shardNode) (err error) {
	for _, n := range nodes {
		if p := n.process.Load(); p == nil || p.raft() == nil {
			continue // a node may refuse to start on a faulty disk
		}
		if fault == hangDisk || fault == hangThenFailDisk {
			n.disk.gate.hold()
		}
		switch fault {
		case hangThenFailDisk:
			n.disk.gate.fail(syscall.EIO)
		case failDisk:
			err = errors.Join(err, n.disk.fail(syscall.EIO))
		case fillDisk:
			err = errors.Join(err, n.disk.fail(syscall.ENOSPC))
		}
	}
	return err
}

func (s *randomShard) repairDisks() (err error) {
	for _, n := range s.nodes {
		err = errors.Join(err, n.disk.repair())
	}
	return err
}

func (s *randomShard) repairAll() error {
	s.tell("repair everything")
	s.repairLinks()
	return errors.Join(s.repairDisks(), s.startNodes())
}

// recover ends all faults, and waits until all members serve.
func (s *randomShard) recover() error {
	if err := s.repairAll(); err != nil {
		return err
	}
	return s.awaitFullService()
}

func (s *randomShard) endProcesses(fault stepAction, nodes []*shardNode, r *rand.Rand) (err error) {
	if r.IntN(4) > 0 { // the worst moment is during a write, which is too short to hit by chance
		select {
		case <-nodes[0].disk.writing.Wait():
		case <-time.After(100 * time.Millisecond):
		}
	}
	for _, n := range nodes {
		if fault == stopNode {
			err = errors.Join(err, s.stop(n))
		} else {
			err = errors.Join(err, s.crash(n, fault == losePower, r))
		}
	}
	return err
}

// expectServiceWithout checks that the shard tolerates a lasting fault of one node.
func (s *randomShard) expectServiceWithout(victim *shardNode, r *rand.Rand) error {
	if err := s.recover(); err != nil {
		return err
	}
	fault := pickOne(r, cutLinks, holdRequests, holdReplies, hangDisk, failDisk, fillDisk, losePower)
	s.tell("%s [%s] until the others serve", fault, victim.name)
	if err := s.act(fault, []*shardNode{victim}, r); err != nil {
		return err
	}
	if err := s.awaitServiceWithout(victim.name); err != nil {
		return err
	}
	return s.repairAll()
}

// forceElection makes a voter start an election, as a delayed TimeoutNow message of its leader
// does. The message bypasses the faults of the links.
func (s *randomShard) forceElection(spared []*shardNode, r *rand.Rand) {
	voters := slices.DeleteFunc(s.running(), func(p *nodeProcess) bool {
		return p.Leading() || !p.IsVoter() || slices.Contains(spared, s.nodeOf(p.ID()))
	})
	if len(voters) == 0 {
		return
	}
	sender, candidate := pickOne(r, s.running()...), pickOne(r, voters...)
	if leader := candidate.Leader(); leader != "" { // the candidate would obey no other sender
		sender = cmp.Or(s.nodeOf(leader).process.Load(), sender)
	}
	to := s.nodeOf(candidate.ID())
	s.tell("%s is told to start an election", to.id)
	stream := fakePeerStream{
		s:      &testShard{t: s.t, members: []wire.Member{{ID: to.id, PeerAddress: to.address}}},
		self:   sender.dialer.identity(),
		closed: make(chan struct{}),
	}
	transport := raft.NewNetworkTransportWithLogger(stream, 1, time.Second, hclog.NewNullLogger())
	s.tasks.Go(func() {
		defer transport.Close()
		id, request := candidate.ID(), raft.TimeoutNowRequest{RPCHeader: raftguard.Header(sender.ID())}
		// The candidate may have crashed, or may be waiting for its disk.
		_ = transport.TimeoutNow(raft.ServerID(id), raft.ServerAddress(id), &request, &raft.TimeoutNowResponse{})
	})
}

// inBackground runs an administrative request. During faults, any such request may fail.
func (s *randomShard) inBackground(request func(context.Context) error) {
	s.tasks.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		_ = request(ctx)
	})
}

func (s *randomShard) transferLeadership(to string) {
	if p := s.leader(); p != nil {
		s.inBackground(func(ctx context.Context) error { return p.TransferLeadership(ctx, to) })
	}
}

func (s *randomShard) takeSnapshots(nodes []*shardNode) {
	for _, n := range nodes {
		if p := n.process.Load(); p != nil {
			s.inBackground(func(ctx context.Context) error {
				_, err := p.Snapshot(ctx)
				return err
			})
		}
	}
}

// changeMembers moves a node on by one stage: it becomes a learner, then a voter, then is removed,
// and then gets a new replica.
func (s *randomShard) changeMembers(n *shardNode, r *rand.Rand) error {
	// A second change would wait for the first change on a mutex, which would stop virtual time.
	if s.isChanging.Load() {
		return nil
	}
	members, change := s.commits.members(), kv.AddLearner
	switch {
	case slices.Contains(members.Learners, n.id):
		change = pickOne(r, kv.PromoteMember, kv.PromoteMember, kv.PromoteMember, kv.RemoveMember)
	case slices.Contains(members.Voters, n.id) && len(members.Voters) > s.scenario.Voters:
		change = kv.RemoveMember
	case slices.Contains(members.Voters, n.id) && len(members.Learners) > 0:
		return s.changeMembers(s.nodeOf(members.Learners[0]), r)
	case slices.Contains(members.Voters, n.id):
		return nil
	case s.commits.hasBeenMember(n.id):
		if err := s.replace(n); err != nil {
			return err
		}
	}
	id := n.id
	verbs := map[kv.MemberAction]string{kv.AddLearner: "add", kv.PromoteMember: "promote", kv.RemoveMember: "remove"}
	s.tell("%s %s; voters %v, learners %v", verbs[change], id, members.Voters, members.Learners)
	s.isChanging.Store(true)
	s.inBackground(func(context.Context) error {
		defer s.isChanging.Store(false)
		return s.changeMember(change, id, members.Index)
	})
	return nil
}

func (s *randomShard) nodeOf(id string) *shardNode {
	return s.nodes[slices.IndexFunc(s.nodes, func(n *shardNode) bool { return n.name == kv.NodeOf(id) })]
}

var errNoLeader = errors.New("no replica leads")

func (s *randomShard) changeMember(change kv.MemberAction, id string, configuration uint64) error {
	p := s.leader()
	if p == nil {
		return errNoLeader
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	return p.ChangeMember(ctx, change, id, configuration)
}
