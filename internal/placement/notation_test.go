package placement

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

const gigabyte = 1 << 30

// parse reads clusters as the tests write them. Shards have 1 GB, and nodes capacity for 100,
// unless something else is said:
//
//	nodes:  "n1", "n1 zone=a", "n1 drained", "n1 disk-fails", "n1 unreachable=7m", "n1 free=3",
//	        "n1 capacity=8" (in GB)
//	shards: "n1* n2 n3" (n1 leads), "n1* n2 n3 +n4" (n4 learns), "n1* n2 n3 bytes=5" (in GB),
//	        "n1* load=900 busy=5m"
//	read replicas: the node "r1 non-voting"; "n1* ~r1" (it serves), "n1* +~r1" (it catches up)
func parse(t testing.TB, nodes, shards []string) Cluster {
	t.Helper()
	c := Cluster{ReplaceAfter: 5 * time.Minute}
	for _, text := range nodes {
		words := strings.Fields(text)
		n := Node{Name: words[0], FreeBytes: 100 * gigabyte}
		for _, word := range words[1:] {
			name, value, _ := strings.Cut(word, "=")
			switch name {
			case "zone":
				n.Zone = value
			case "drained":
				n.Draining = true
			case "non-voting":
				n.NonVoting = true
			case "disk-fails":
				n.DiskFails = true
			case "unreachable":
				n.UnreachableFor, _ = time.ParseDuration(value)
			case "free":
				n.FreeBytes = number(t, value) * gigabyte
			case "capacity":
				n.Capacity = number(t, value) * gigabyte
			default:
				t.Fatalf("%q: what is %q?", text, word)
			}
		}
		c.Nodes = append(c.Nodes, n)
	}
	for i, text := range shards {
		s := Shard{Number: wire.Shard(i), Bytes: gigabyte}
		for _, word := range strings.Fields(text) {
			name, value, _ := strings.Cut(word, "=")
			switch {
			case name == "bytes":
				s.Bytes = number(t, value) * gigabyte
			case name == "load":
				s.Load = number(t, value)
			case strings.HasPrefix(name, "+~"):
				s.NewReadReplicas = append(s.NewReadReplicas, name[2:])
			case strings.HasPrefix(name, "~"):
				s.ReadReplicas = append(s.ReadReplicas, name[1:])
			case name == "busy":
				s.BusyFor, _ = time.ParseDuration(value)
			case strings.HasPrefix(name, "+"):
				s.Learners = append(s.Learners, name[1:])
			case strings.HasSuffix(name, "*"):
				s.Leader = strings.TrimSuffix(name, "*")
				s.Voters = append(s.Voters, s.Leader)
			default:
				s.Voters = append(s.Voters, name)
			}
		}
		c.Shards = append(c.Shards, s)
	}
	return c
}

func number(t testing.TB, text string) (n int64) {
	t.Helper()
	if _, err := fmt.Sscan(text, &n); err != nil {
		t.Fatalf("%q: %v", text, err)
	}
	return n
}

// write is the notation of a shard's replicas.
func write(s Shard) string {
	var words []string
	for _, name := range s.Voters {
		if name == s.Leader {
			name += "*"
		}
		words = append(words, name)
	}
	for _, name := range s.Learners {
		words = append(words, "+"+name)
	}
	return strings.Join(words, " ")
}
