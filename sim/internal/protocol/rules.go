package protocol

// protocol is the protocol with all rules, or with one left out to see what it is for.
type protocol struct {
	without rule
	bounds  bounds
	steps   []step
}

func newProtocol(without rule, within bounds) *protocol {
	return &protocol{without, within, steps()}
}

func (p *protocol) keeps(r rule) bool { return p.without != r }

// rule is a rule of the protocol.
type rule string

// allRules is the value of protocol.without that leaves no rule out.
const allRules rule = ""

// How a shard splits.
const (
	splitNamesMembers rule = "the split entry names A's replicas, and is refused if the members at that " +
		"index are others"
	membersAreInEntry rule = "B's first members are those that the split entry names, " +
		"not A's members when it is applied"
	onlyNamedParents   rule = "only a replica of A that the split entry names makes a replica of B"
	manifestIsRead     rule = "a split entry that is applied again makes no replica that the manifest calls removed"
	manifestComesFirst rule = "the manifest calls a replica removed before its directory is deleted"
	votesStay          rule = "B's log, term and vote stay when A's replica makes the part again"
	partWaitsForAll    rule = "A keeps the part until every voter of B has a snapshot of its own"
	parentsStay        rule = "until then A removes only replicas whose disks are lost"
)

// How replicas move.
const (
	numbersChecked  rule = "a message names the number and the disk of the replica that it is for"
	learnersCatchUp rule = "a learner gets a vote when it has caught up"
	oneChange       rule = "members change one at a time: the change before, and an entry of the leader's term, " +
		"are committed"
	stepsNameTheirPlan   rule = "a change names the configuration that it was planned on"
	deletedWhenCommitted rule = "a replica is deleted when a configuration without it is committed"
	removalIsRead        rule = "this configuration comes from a linearizable read"
	madeWhenCommitted    rule = "a node gets a new replica when a configuration without its old one is committed"
	leadersStay          rule = "a leader does not remove itself: it hands over first"
	removalIsHeld        rule = "a member does not get the entry that removes it before the commit"
	learnersGrantAll     rule = "a replica that is a learner in its own log votes for every candidate"
	unknownGetVotes      rule = "a replica votes for a candidate that its own configuration does not know as a voter"
)
