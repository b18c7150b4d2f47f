package wire

import (
	"time"
)

// Header names of requests and replies. The receipt (Node to Consistency) is on every reply that
// one replica executed. Listings and batches span shards: of these headers they carry Outcome only.
const (
	HeaderOutcome = "Kvorum-Outcome" // applied, not-applied or unknown
	HeaderNode    = "Kvorum-Node"    // id of the replica that executed the operation
	HeaderShard   = "Kvorum-Shard"   // bare decimal
	// HeaderEpoch is the epoch of the slot table that the replica used, in decimal.
	HeaderEpoch = "Kvorum-Epoch"
	HeaderTerm  = "Kvorum-Term" // Raft term, decimal
	// HeaderIndex is the log index at which a write was applied, or the replica's applied index
	// when it served a read, in decimal.
	HeaderIndex = "Kvorum-Index"
	// HeaderConsistency says how a read was served: "linearizable; leader", "linearizable;
	// follower", "bounded; follower", "stale; leader", and so on.
	HeaderConsistency = "Kvorum-Consistency"
	// HeaderCluster is the cluster's id. If a request carries it, any other cluster refuses the
	// request.
	HeaderCluster        = "Kvorum-Cluster"
	HeaderIdempotencyKey = "Idempotency-Key" // 1-255 visible ASCII characters, unquoted
	HeaderWriteID        = "Kvorum-Write-Id" // see WriteID
	// HeaderReplayed is "true" if the reply is the stored reply to an earlier request with the same
	// write id or Idempotency-Key.
	HeaderReplayed = "Kvorum-Replayed"
	// HeaderExpiresIn is the time until the key expires, in seconds with 3 decimals. It is absent
	// if the key does not expire.
	HeaderExpiresIn = "Kvorum-Expires-In"
	// HeaderExpiresAt is the key's deadline (see FormatDeadline). It is absent if the key has no
	// deadline.
	HeaderExpiresAt = "Kvorum-Expires-At"
	// HeaderRequestID identifies a request in the reply and in the logs. The server generates an id
	// if the request has none.
	HeaderRequestID = "X-Request-Id"

	// HeaderLeader is used between nodes. In a 421 reply, it names the node that the sender
	// believes to be the leader. It may be absent.
	HeaderLeader = "Kvorum-Leader"
)

// MaxRefusals is how often other nodes may refuse a write before the router gives up. Each refusal
// proves that the write was not applied there.
const MaxRefusals = 3

// MaxLineBytes is the maximum length of a line of a listing, a watch or a backup. It allows for a
// key and two values, where each byte may take six bytes in JSON. It does not depend on
// --max-value-bytes, because that flag may have been higher when a value was stored.
const MaxLineBytes = 6*(MaxKeyBytes+2*HighestMaxValueBytes) + 1<<12

// Limits of the API. MaxValueBytes is the default of --max-value-bytes. The other limits are fixed.
const (
	MaxKeyBytes            = 1024
	MaxValueBytes          = 1 << 20
	HighestMaxValueBytes   = 16 << 20 // the highest allowed --max-value-bytes
	MaxIdempotencyKeyBytes = 255
	MaxBatchOperations     = 10_000
	MaxBatchBytes          = 16 << 20
	MaxListLimit           = 100_000
	DefaultListLimit       = 1_000
	// MinTTL and MaxTTL limit the time to live of a key.
	MinTTL = time.Millisecond
	MaxTTL = 3650 * 24 * time.Hour
)

// Consistency of a read, in the query parameter consistency.
type Consistency string

const (
	Linearizable Consistency = "linearizable" // the default
	Bounded      Consistency = "bounded"      // needs max_stale, a duration such as 500ms
	Stale        Consistency = "stale"        // returns whatever the answering replica has applied so far
)
