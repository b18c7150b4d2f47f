package tap

import (
	"bytes"
	"strconv"
	"strings"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/store"
)

// Signal is an event of a protocol that can be observed on the network. Its Text has one of these
// forms:
//
//	raft sends entries              a Raft message, see Message.Sender
//	proposed put, committed put     a command in a log entry, see commandNames
//	request confirm, reply confirm  a control message: confirm or read-index
//	request GET /v1/node            an HTTP request between nodes, with a space after the path
//	reply GET /v1/node              the first bytes of the reply to that request
//	more request ..., more reply    later bytes of the request or the reply
//	client request ...              any of the HTTP forms, for a client's connection
//
// If a client uses TLS, the method and the path are missing. For a request that carries a step of a
// transaction, the name of its command follows the path.
type Signal struct {
	Text     string
	Shard    int    // -1: not known
	From, To string // hosts; To is "" for a log entry
}

func (r *reporter) signal(text string, shard int, from, to string) {
	if r.config.Signal != nil {
		r.config.Signal(Signal{text, shard, NodeOf(from), NodeOf(to)})
	}
}

func commandNames() map[store.CommandKind]string {
	return map[store.CommandKind]string{
		store.CommandInit:                 "init",
		store.CommandTermStart:            "term-start",
		store.CommandTick:                 "tick",
		store.CommandPut:                  "put",
		store.CommandIncrement:            "increment",
		store.CommandSetExpiry:            "set-expiry",
		store.CommandDeletePrefix:         "delete-prefix",
		store.CommandPrepareRestore:       "begin-restore",
		store.CommandRestore:              "restore",
		store.CommandTransact:             "transact",
		store.CommandPrepare:              "prepare",
		store.CommandCommit:               "commit",
		store.CommandDecide:               "decide",
		store.CommandFinish:               "finish",
		store.CommandForget:               "forget",
		store.CommandRegisterShard:        "register-shard",
		store.CommandRegisterNode:         "register-node",
		store.CommandDrainNode:            "drain-node",
		store.CommandCancelDrain:          "drain-node",
		store.CommandRemoveNode:           "remove-node",
		store.CommandChangeSettings:       "change-settings",
		store.CommandRegisterReadReplicas: "register-shard",
		store.CommandCreateToken:          "create-token",
		store.CommandRevokeToken:          "revoke-token",
		store.CommandPlanAutomaticSplit:   "plan-split",
		store.CommandPlanSplit:            "plan-split",
		store.CommandSplit:                "split",
		store.CommandAdvanceSplit:         "advance-split",
		store.CommandReleaseSplit:         "release-part",
	}
}

// commandsIn names the commands in the data of a log entry.
func commandsIn(data []byte) (names []string) {
	entry, _ := store.DecodeEntry(data) // the check of the committed log reports a bad entry
	for _, c := range entry.Commands {
		if c.Kind == store.CommandPut && (c.TTL > 0 || c.Deadline > 0) {
			names = append(names, "expiring-put")
		} else if name := commandNames()[c.Kind]; name != "" {
			names = append(names, name)
		}
	}
	return names
}

// commandsOf returns the names of the commands in entry e. If e is a configuration,
// recordConfiguration must have been called for it immediately before.
func (s *raftState) commandsOf(e *logEntry) []string {
	if e.Type != configurationEntry {
		return commandsIn(e.Data)
	}
	before, now := s.committedConfiguration(), s.configurations[len(s.configurations)-1]
	switch {
	case e.Index == 1:
		return nil
	case len(now.voters) > len(before.voters):
		return []string{"promote"}
	case len(now.learners) > len(before.learners):
		return []string{"add-learner"}
	}
	return []string{"remove-member"}
}

func (s *shard) signalEntry(state string, e *sentEntry, leader string) {
	for _, name := range e.commands {
		s.report.signal(state+" "+name, int(s.number), leader, "")
	}
}

func (c *connection) signalControl(name string, isReply bool) {
	if g := c.greeting; isReply {
		c.report.signal("reply "+name, int(g.shard), g.to, g.from)
	} else {
		c.report.signal("request "+name, int(g.shard), g.from, g.to)
	}
}

// httpConnection follows the requests of an HTTP/1.1 connection. It assumes that each request
// starts at the beginning of a write, as the requests of net/http do.
type httpConnection struct {
	from, to string
	isClient bool
	request  string // method and path of the latest request; "" if the bytes are encrypted
	shard    int
	answered bool
}

const transactionStep = "POST /v1/shard/transaction "

// sentHTTP emits the signal for the bytes b that were sent on an HTTP connection.
func (r *reporter) sentHTTP(c *httpConnection, back bool, b []byte) {
	if c == nil {
		return
	}
	from, to, text, begins := c.to, c.from, "reply ", !c.answered
	if back {
		c.answered = true
	} else {
		from, to, text, begins = c.from, c.to, "request ", c.readRequest(b)
	}
	if !begins && c.request != "" {
		text = "more " + text
	}
	if c.isClient {
		text = "client " + text
	}
	r.signal(text+c.request, c.shard, from, to)
}

// readRequest reports whether b begins a request, or has the command of a transaction's step.
func (c *httpConnection) readRequest(b []byte) (begins bool) {
	if line, rest, found := bytes.Cut(b, []byte(" HTTP/1.1\r\n")); found {
		request, _, _ := strings.Cut(string(line), "?")
		c.request, c.shard, c.answered, begins = request+" ", -1, false, true
		_, value, _ := bytes.Cut(rest, []byte(wire.HeaderShard+": "))
		value, _, _ = bytes.Cut(value, []byte("\r"))
		if shard, err := strconv.Atoi(string(value)); err == nil {
			c.shard = shard
		}
		_, b, _ = bytes.Cut(rest, []byte("\r\n\r\n"))
	}
	if c.request == transactionStep {
		c.request += strings.Join(commandsIn(b), " ")
		return true
	}
	return begins
}
