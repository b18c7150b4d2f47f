package wire

// Symptoms is what one node or router has observed of its own work.
type Symptoms struct {
	Server   string           `json:"server"`             // the name of the node or router
	Requests []RecentRequests `json:"requests,omitempty"` // of the last 10 s
	// RelayedNodes are the nodes that the server reaches only through a third node.
	RelayedNodes []string `json:"relayed_nodes,omitempty"`
	// BackupAgeSeconds is how long ago the server last sent a backup to its end, and
	// FailedBackupAgeSeconds is how long ago a backup last failed, with BackupError. Each is nil if
	// that has not happened since the server's start.
	BackupAgeSeconds       *float64 `json:"backup_age_seconds,omitempty"`
	FailedBackupAgeSeconds *float64 `json:"failed_backup_age_seconds,omitempty"`
	BackupError            string   `json:"backup_error,omitempty"`
}

// RequestKind names requests that fail for the same reasons.
type RequestKind string

// The values of RequestKind. Deletes are not counted as writes, because they succeed when the
// memory is full.
const (
	RequestsRead        RequestKind = "read"
	RequestsWrite       RequestKind = "write"
	RequestsDelete      RequestKind = "delete"
	RequestsTransaction RequestKind = "transaction"
	RequestsBatch       RequestKind = "batch" // its operations count as reads, writes and deletes, too
	RequestsListing     RequestKind = "listing"
)

// RecentRequests counts the requests of one kind for one shard.
type RecentRequests struct {
	// Shard is nil for requests that concern several shards.
	Shard    *Shard      `json:"shard,omitempty"`
	Kind     RequestKind `json:"kind"`
	Requests uint64      `json:"requests"`
	// Failed counts the requests that got the status 429, or 500 and above. Code and Detail are
	// those of the last failure.
	Failed uint64 `json:"failed,omitempty"`
	Code   Code   `json:"code,omitempty"`
	Detail string `json:"detail,omitempty"`
	// FailingSeconds is for how long failures have recurred with gaps of at most 10 s.
	FailingSeconds float64 `json:"failing_seconds,omitempty"`
}
