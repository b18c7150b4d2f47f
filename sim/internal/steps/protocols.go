package steps

import "slices"

// Protocols returns all protocols with their steps. Each protocol is documented next to the package
// that implements it.
func Protocols() []Protocol { return slices.Concat(ofRaft(), ofKeys(), ofFeatures(), ofTopology()) }

func ofRaft() []Protocol {
	return []Protocol{
		Protocol{Name: "replication", Frequent: true}.with(
			message("entries", "raft sends entries", "", ""),
			message("acknowledgement", "raft takes entries", "", ""),
		),
		Protocol{Name: "election"}.with(
			message("vote request", "raft asks for a vote", "candidate", "voter"),
			message("vote", "raft grants a vote", "voter", "candidate"),
			message("first message", "raft begins to lead", "candidate", "voter"),
			entry("term-start", "candidate"),
			logged("leader ready", "leads the shard", "candidate"),
		),
		Protocol{Name: "handover", UsedBy: []string{"transfer-leader", "transfer-cut", "transfer-lag"}}.with(
			call("transfer", "POST /v1/shard/transfer-leader", "", "old-leader"),
			message("TimeoutNow", "raft sends TimeoutNow", "old-leader", "successor"),
			logged("done", "handed over leadership", "old-leader"),
		),
		Protocol{Name: "snapshot", UsedBy: []string{"snapshot", "left-behind", "late-snapshot"}}.with(
			logged("begun", "starting snapshot", "snapshot-writer"),
			logged("compaction", "compacting logs", "snapshot-writer"),
			logged("written", "snapshot complete", "snapshot-writer"),
			message("sent", "raft sends a snapshot", "snapshot-sender", "snapshot-receiver"),
			logged("received", "copied to local snapshot", "snapshot-receiver"),
			logged("restored", "snapshot restored", "snapshot-receiver"),
			message("acknowledgement", "raft takes a snapshot", "snapshot-receiver", "snapshot-sender"),
		),
	}
}

func ofKeys() []Protocol {
	return []Protocol{
		Protocol{Name: "write", Frequent: true}.with(
			clientCall("", "forwarder"),
			message("forwarded", "more request POST /v1/shard/key-stream", "forwarder", ""),
			message("result", "more reply POST /v1/shard/key-stream", "", "forwarder"),
			call("batch", "POST /v1/shard/batch", "forwarder", ""),
			call("any forwarded", "P", "forwarder", ""), // PUT and POST
			entry("put", ""),
		),
		Protocol{Name: "read", Frequent: true}.with(
			message("forwarded", "more request POST /v1/shard/key-stream", "forwarder", "reader"),
			message("result", "more reply POST /v1/shard/key-stream", "reader", "forwarder"),
			call("ReadIndex", "read-index", "reader", ""),
			call("confirmation", "confirm", "", "confirmer"),
		),
	}
}

func ofFeatures() []Protocol {
	const step = "POST /v1/shard/transaction "
	return []Protocol{
		Protocol{
			Name: "transaction",
			UsedBy: []string{
				"transfers", "transactions", "races", "atomic-backups", "snapshot-listings", "leases", "queues",
				"writes", "repeats",
			},
			Frequent: true,
		}.with(
			clientCall("POST /v1/txn", "coordinator"),
			call("prepare", step+"prepare", "coordinator", "participant"), entry("prepare", "participant"),
			call("commit", step+"commit", "coordinator", "primary"), entry("commit", "primary"),
			call("decide", step+"decide", "coordinator", "primary"), entry("decide", "primary"),
			call("finish", step+"finish", "coordinator", "participant"), entry("finish", "participant"),
			call("forget", step+"forget", "coordinator", "primary"), entry("forget", "primary"),
		),
		Protocol{
			Name:     "watch",
			UsedBy:   []string{"watches", "events", "locks", "elections", "queues"},
			Frequent: true,
		}.with(
			clientCall("GET /v1/watch", "watch-server"),
			message("event", "client more reply GET /v1/watch", "watch-server", ""),
			message("change at another node", "more reply POST /v1/shard/watch", "watched-replica", "watch-server"),
		),
		Protocol{Name: "expiry", UsedBy: []string{"expiry", "leases", "locks", "elections"}}.with(
			entry("expiring-put", ""), entry("set-expiry", ""), entry("tick", ""),
		),
		Protocol{Name: "counter", UsedBy: []string{"counters", "repeats", "writes"}, Frequent: true}.with(
			message("forwarded", "more request POST /v1/shard/key-stream", "forwarder", ""),
			message("result", "more reply POST /v1/shard/key-stream", "", "forwarder"),
			entry("increment", ""),
		),
		Protocol{
			Name:     "listing",
			UsedBy:   []string{"listings"},
			Frequent: true,
		}.with(clientCall("GET /v1/kv ", "lister")),
		Protocol{Name: "prefix delete", UsedBy: []string{"prefix-deletes", "bulk", "listings", "events"}}.with(
			call("shard", "POST /v1/shard/delete-prefix", "forwarder", ""), entry("delete-prefix", ""),
		),
		Protocol{Name: "backup", UsedBy: []string{"backups", "atomic-backups"}}.with(
			clientCall("GET /v1/backup", "backup-server"),
			call("hold", "POST /v1/shard/hold-writes", "backup-server", "write-holder"),
			call("view", "POST /v1/shard/dump", "backup-server", ""),
			call("index", "GET /v1/shard/summary", "backup-server", ""),
			call("release", "POST /v1/shard/release-writes", "backup-server", "write-holder"),
		),
		Protocol{Name: "snapshot-listing", UsedBy: []string{"snapshot-listings"}}.with(
			call("hold", "POST /v1/shard/hold-for-listing", "forwarder", "write-holder"),
			call("release", "POST /v1/shard/release-writes", "forwarder", "write-holder"),
		),
		Protocol{Name: "restore", UsedBy: []string{"restore"}}.with(
			call("begin", "POST /v1/shard/prepare-restore", "forwarder", ""), entry("begin-restore", ""),
			entry("restore", ""),
		),
		Protocol{Name: "token", UsedBy: []string{"tokens"}}.with(
			call("change", "POST /v1/shard/tokens", "forwarder", ""), entry("create-token", ""),
			entry("revoke-token", ""),
			call("confirmation", "GET /v1/shard/table/confirmed", "token-checker", ""),
		),
	}
}

func ofTopology() []Protocol {
	return []Protocol{
		Protocol{Name: "split", UsedBy: []string{"split"}}.with(
			call("plan", "POST /v1/shard/plan-split", "", ""), entry("plan-split", ""),
			call("preparation", "POST /v1/node/replica", "", "child"),
			call("division", "POST /v1/shard/prepare-split", "", "parent"),
			call("split", "POST /v1/shard/split", "", "parent"), entry("split", "parent"),
			logged("child made", "made a replica of a new shard", "child"),
			entry("advance-split", ""),
			call("slot table", "GET /v1/shard/table ", "", ""),
			call("release", "POST /v1/shard/release-part", "", "parent"), entry("release-part", "parent"),
		),
		Protocol{
			Name:   "move",
			UsedBy: []string{"drain", "remove-node", "lost-node", "wiped-disk", "new-node", "set-replicas"},
		}.with(
			call("report", "GET /v1/node/report", "", ""),
			call("new replica", "POST /v1/node/replica", "", "learner"),
			logged("replica made", "made a replica of a shard", "learner"),
			call("members", "POST /v1/shard/members", "", ""),
			entry("add-learner", ""), entry("promote", ""), entry("remove-member", ""),
			call("removal check", "GET /v1/shard/members", "removed-member", ""),
			logged("replica deleted", "deleted a replica", "removed-member"),
			entry("register-shard", ""),
		),
		Protocol{Name: "departure", UsedBy: []string{"drain", "remove-node"}}.with(entry("drain-node", ""),
			entry("remove-node", "")),
		Protocol{Name: "settings", UsedBy: []string{"set-replicas", "leader-zone"}}.with(
			call("change", "POST /v1/shard/settings", "forwarder", ""), entry("change-settings", ""),
		),
		Protocol{Name: "join", UsedBy: []string{"new-node", "wiped-disk"}}.with(
			call("search", "GET /v1/node ", "joiner", ""),
			call("registration", "POST /v1/shard/change-node", "joiner", ""), entry("register-node", ""),
		),
		Protocol{Name: Init}.with(
			call("proposal", "POST /v1/node/cluster", "proposer", "founder"),
			logged("cluster created", "created a cluster", "proposer"), entry("init", "founder"),
		),
	}
}

// Init is the name of the protocol that creates the cluster. It runs once, at the start.
const Init = "init"
