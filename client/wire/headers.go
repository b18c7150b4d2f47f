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
	// slot table epoch that the replica went by, decimal
	HeaderEpoch = "Kvorum-Epoch"
	HeaderTerm  = "Kvorum-Term" // Raft term, decimal
	// for a write the log index it was applied at, for a read the applied index it was served at,
	// decimal
	HeaderIndex = "Kvorum-Index"
	// "linearizable; leader", "linearizable; follower", "bounded; follower", "stale; leader", ...
	HeaderConsistency    = "Kvorum-Consistency"
	HeaderCluster        = "Kvorum-Cluster"  // its id; in a request: no other may answer
	HeaderIdempotencyKey = "Idempotency-Key" // 1-255 visible ASCII characters, unquoted
	// "true": first reply given again for a repeated Idempotency-Key
	HeaderReplayed = "Kvorum-Replayed"
	// how long the key still lives, in seconds with 3 decimals; only if it expires
	HeaderExpiresIn = "Kvorum-Expires-In"
	// the deadline of the key, see FormatDeadline; only if it has one
	HeaderExpiresAt = "Kvorum-Expires-At"
	// taken over when given, made otherwise, echoed in the reply and the logs
	HeaderRequestID = "X-Request-Id"

	// HeaderLeader names, on a reply 421 between nodes, the node that the sender takes for the
	// leader. May be absent.
	HeaderLeader = "Kvorum-Leader"
)

// MaxRefusals is how often other nodes may refuse a write before the router gives up. Each refusal
// proves that the write was not applied there.
const MaxRefusals = 3

// MaxLineBytes bounds a line of a listing, a watch or a backup: a key and two values, with six
// bytes of JSON for each of their bytes. It does not depend on a flag, which may have been higher
// when a value was stored.
const MaxLineBytes = 6*(MaxKeyBytes+2*HighestMaxValueBytes) + 1<<12

// Limits of the API. MaxValueBytes is the default of a flag, the others are fixed.
const (
	MaxKeyBytes            = 1024
	MaxValueBytes          = 1 << 20
	HighestMaxValueBytes   = 16 << 20 // that the flag may have
	MaxIdempotencyKeyBytes = 255
	MaxIdempotencyNumber   = 1<<40 - 1
	MaxBatchOperations     = 10_000
	MaxBatchBytes          = 16 << 20
	MaxListLimit           = 100_000
	DefaultListLimit       = 1_000
	// of the time to live of a key
	MinTTL = time.Millisecond
	MaxTTL = 3650 * 24 * time.Hour
)

// Consistency of a read, in the query parameter consistency.
type Consistency string

const (
	Linearizable Consistency = "linearizable" // the default
	Bounded      Consistency = "bounded"      // needs max_stale, a duration such as 500ms
	Stale        Consistency = "stale"        // what this replica has applied
)
