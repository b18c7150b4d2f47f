package client

import (
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/kvorum/kvorum/client/wire"
)

// session remembers, per shard, the highest index that a reply of this client carried.
type session struct {
	mu          sync.Mutex
	fingerprint wire.ClusterFingerprint
	indexes     map[wire.Shard]uint64
	token       string
}

// header is the token for the next request, "" at first.
func (s *session) header() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.token
}

// merge adds the token of a reply. A damaged one is ignored. One of another cluster replaces the
// session: the endpoints lead to that cluster now.
func (s *session) merge(token string) {
	marks, cluster, _, err := wire.OpenSession(token)
	if err != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	changed := false
	switch {
	case !cluster.Matches(s.fingerprint):
		s.fingerprint, s.indexes, s.token = cluster, map[wire.Shard]uint64{}, ""
	case cluster.HasID() && !s.fingerprint.HasID():
		s.fingerprint, changed = cluster, true
	}
	for part := range strings.SplitSeq(marks, ",") {
		shardText, indexText, ok := strings.Cut(part, ":")
		shard, err1 := strconv.ParseUint(shardText, 10, 32)
		index, err2 := strconv.ParseUint(indexText, 10, 64)
		if !ok || err1 != nil || err2 != nil || index <= s.indexes[wire.Shard(shard)] {
			continue
		}
		s.indexes[wire.Shard(shard)], changed = index, true
	}
	if changed {
		s.token = formatSession(s.indexes, s.fingerprint)
	}
}

func formatSession(indexes map[wire.Shard]uint64, cluster wire.ClusterFingerprint) string {
	shards := make([]wire.Shard, 0, len(indexes))
	for shard := range indexes {
		shards = append(shards, shard)
	}
	slices.Sort(shards)
	var marks []byte
	for i, shard := range shards {
		if i > 0 {
			marks = append(marks, ',')
		}
		marks = append(strconv.AppendUint(marks, uint64(shard), 10), ':')
		marks = strconv.AppendUint(marks, indexes[shard], 10)
	}
	return string(wire.SealSession(marks, 0, cluster))
}
