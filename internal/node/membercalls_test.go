package node_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"github.com/kvorum/kvorum/internal/node"
	"hash/crc32"
	"io"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/store"
)

// memberCall is a request that one node sends to another. The fuzzer chooses what stands for each
// of the signs in callValues, so that most requests get past the JSON decoder.
type memberCall struct{ method, path, body string }

var callValues = map[byte][]string{
	'#': {
		"0", "1", "2", "3", "4", "5", "9", "16", "36", "38", "39", "40", "48", "255", "256", "1099511627776",
		"4294967295", "18446744073709551615", "-1",
	},
	'$': {
		"", "n1", "n2", "n1~1", "a", "b", "00", "..", "127.0.0.1:7080", "127.0.0.2:7080", strings.Repeat("a", 300),
		strings.Repeat("a", 2000),
	},
	'^': {"", "Yg==", "YQ==", "YWI=", strings.Repeat("YWFh", 400)}, // in base64
	'@': {
		store.WholeSlots('b').String(), store.WholeSlots('a').String(), store.WholeSlots('b', 'd').String(), "",
		store.AllBuckets().String(), "98:0-127",
	},
	'!': {"false", "true"},
	'%': {"\x02", "\x00", "\x01", "\x03", "\x04", "\x05", "\x06", "\x7f"}, // a number in a frame
}

const someMember = `{"id":"$","peer_address":"$","api_address":"$"}`

// Frames of replica/rpc, for the key b.
const (
	batchHeader = "\x00\x00\x00\x03\x00%\x00"
	somePut     = "\x00\x00\x00\x10\x00\x02\x01b\x00\x00\x00\x00\x00\x00%\x00\x00\x00\x001"
	someWrite   = "\x00\x00\x00\x0f\x00%\x01b\x00\x00%%%%%%%\x00\x00"
	someGet     = "\x00\x00\x00\x0d\x00%\x01b\x00\x00\x00%%\x01%%\x00"
)

var memberCalls = []memberCall{
	{
		"POST",
		"/v1/shard/change-node",
		`{"kind":#,"node":{"Name":"$","Disk":"$","PeerAddress":"$","APIAddress":"$","Zone":"$","Draining":!}}`,
	},
	{"POST", "/v1/shard/settings", `{"replicas":#,"leader_zone":"$"}`},
	{"POST", "/v1/shard/plan-split", `{"Parent":#,"Places":"@"}`},
	{"POST", "/v1/shard/advance-split", `{"NewShard":#,"State":#}`},
	{"POST", "/v1/shard/split", `{"NewShard":#,"Epoch":#,"Places":"@"}`},
	{"POST", "/v1/shard/prepare-split", `"@"`},
	{"POST", "/v1/shard/loads", `#`},
	{"POST", "/v1/shard/release-part", `{"NewShard":#}`},
	{"POST", "/v1/shard/register", `{"shard":#,"members":[` + someMember + `]}`},
	{"POST", "/v1/shard/members", `{"change":#,"id":"$","configuration":#}`},
	{
		"POST",
		"/v1/shard/tokens",
		`{"token":{"name":"$","id":"$","hash":"#0","read":["$"],"admin":!,"created":#},"revoke":!}`,
	},
	{"POST", wire.PathNewReplica, `{"shard":#,"configuration":#,"members":[` + someMember + `,` + someMember + `]}`},
	{"POST", wire.PathNewReplica, `{"shard":#,"parent":#}`},
	{
		"POST",
		"/v1/node/cluster",
		`{"created":!,"plan":{"id":"$","shard_count":#,"slot_function":"hash","nodes":[{"name":"$","disk":"$"}],` +
			`"shards":[["$"]]},"table":{"version":#,"slots":[#]}}`,
	},
	{"POST", "/v1/shard/key-stream", somePut + someWrite + someGet},
	{"POST", "/v1/shard/batch", batchHeader + someWrite + someGet},
	{"POST", "/v1/shard/batch", batchHeader + somePut + someGet},
	{"POST", "/v1/shard/transaction?waits", ""}, // see transactionStep
	{
		"POST",
		"/v1/shard/delete-prefix",
		string(store.AppendEntry(nil, store.Entry{
			Commands: []store.Command{
				{
					Kind:     store.CommandDeletePrefix,
					Deletion: &store.PrefixDeletion{Prefix: "b", Buckets: store.WholeSlots('b')},
				},
			},
		})),
	},
	{
		"POST",
		"/v1/shard/watch",
		`{"keys":{"Start":"^","IsPrefix":!},"previous":!,"places":"@","after":[{"shard":#,"revision":#},` +
			`{"shard":#,"revision":#}]}`,
	},
	{"POST", "/v1/shard/prepare-restore", `#`},
	{"POST", "/v1/shard/plan-automatic-split", `{"Parent":#,"Places":"@","Epoch":#}`},
	{"POST", "/v1/shard/hold-writes", `"$"`},
	{"POST", "/v1/shard/release-writes", `"$"`},
	{"POST", "/v1/shard/transfer-leader", `{"to":"$"}`},
	{"POST", "/v1/shard/snapshot", ""},
	{"POST", "/v1/shard/key", someWrite},
	{"GET", "/v1/shard/key", someGet},
	{"POST", "/v1/shard/hold-for-listing", `"$"`},
	{"POST", "/v1/shard/tick-at", `1`},
	{"POST", "/v1/shard/recheck", `{"keys":{"prefix":"^","end":"^"},"since":{"index":#,"revision":#}}`},
	{
		"POST",
		"/v1/shard/scan",
		`{"start":"^","end":"^","delimiter":"^","after":"^","reverse":!,"count_only":!,"limit":#,` +
			`"consistency":"stale"}`,
	},
	{
		"POST",
		"/v1/shard/scan",
		`{"prefix":"^","after":"^","limit":#,"consistency":"bounded","max_stale":#,"position":!}`,
	},
	{"GET", "/v1/shard/operations?key=$", ""},
	{"GET", "/v1/shard/table?after=#&wait=#s", ""},
	{"GET", "/v1/shard/leader?after=#&wait=#s", ""},
	{"GET", "/v1/shard/table/confirmed", ""},
	{"GET", "/v1/shard/members", ""},
	{"GET", "/v1/shard/status", ""},
	{"POST", "/v1/shard/dump", "!"},
	{"GET", "/v1/shard/summary", ""},
	{"GET", "/v1/node", ""},
	{"GET", "/v1/node/report", ""},
	{"GET", "/v1/node/plan", ""},
	{"GET", "/v1/node/details", ""},
}

// FuzzMemberCalls sends requests to the API between nodes. The node must not panic or fail, and
// must start again from its data directory and from its snapshots.
//
// Each call takes from the script: its number in memberCalls, a byte for the shard, and one for
// each value. If the byte for the shard is above 191, raw is sent as the body.
func FuzzMemberCalls(f *testing.F) {
	var all []byte
	for i, call := range memberCalls {
		all = append(all, byte(i), 0)
		all = append(all, bytes.Repeat([]byte{1}, len(callSigns.FindAllString(call.path+call.body, -1)))...)
		if call.path == "/v1/shard/transaction?waits" {
			all = append(all, 1, 1, 1, 1, 1)
		}
		if i%8 == 7 || i == len(memberCalls)-1 {
			f.Add(all, []byte(`{"id":"a"}`))
			all = nil
		}
	}
	f.Add([]byte{0, 0, 0}, []byte{})              // a command of an unknown kind
	f.Add([]byte{8, 0, 2}, []byte{})              // a new replica whose members have the same name
	f.Add([]byte{0, 0, 12}, []byte{})             // a transaction in place of a node
	f.Add([]byte{2, 0, 2, 0}, []byte{})           // an unknown state of a split
	f.Add([]byte{1, 0, 0, 0, 21, 0}, []byte{})    // a correct split, and a snapshot
	f.Add([]byte{14, 192}, []byte{3, 0, 0, 0, 0}) // a log entry without commands
	f.Fuzz(func(t *testing.T, script, raw []byte) {
		memnet.Test(t, func(t *testing.T) { sendMemberCalls(t, script, raw) })
	})
}

func sendMemberCalls(t *testing.T, script callScript, raw []byte) {
	c := newCluster(t, inMemory(1, node.Config{}))
	kv := c.Connect(client.Config{})
	for _, key := range []string{"a", "b"} { // one in each shard
		_, err := kv.Put(t.Context(), key, []byte("1"))
		c.must(err)
	}
	c.Nodes[0].Await("registered", func() bool {
		table, _ := c.Nodes[0].Router().Directory().Table()
		return len(table.Nodes) == 1 && len(table.Shards) == 2
	})
	for n := 0; n < 8 && len(script) > 0; n++ {
		call, shard := memberCalls[int(script.next())%len(memberCalls)], script.next()
		call.path, call.body = script.fill(call.path), script.fill(call.body)
		if shard >= 192 {
			call.body = string(raw)
		}
		if strings.HasPrefix(call.path, "/v1/shard/transaction") {
			call.body = script.transactionStep(call.body)
		}
		c.sendAsMember(call, shard%3)
	}
	c.Nodes[0].KeepsRunning(2 * time.Second)
	c.restart(0, node.Security{})
	c.Nodes[0].KeepsRunning(2 * time.Second)
	if text := c.Errors.String(); strings.Contains(text, node.HandlerPanicMessage) {
		t.Error(text)
	}
}

// callScript is the input of the fuzzer. After its end it gives zeros.
type callScript []byte

func (s *callScript) next() (b byte) {
	if len(*s) > 0 {
		b, *s = (*s)[0], (*s)[1:]
	}
	return b
}

var callSigns = regexp.MustCompile(`[#$^@!%]`)

func (s *callScript) fill(template string) string {
	return callSigns.ReplaceAllStringFunc(template, func(sign string) string {
		values := callValues[sign[0]]
		return values[int(s.next())%len(values)]
	})
}

// transactionStep returns a log entry: raw with its checksum, or else one that the script chooses.
func (s *callScript) transactionStep(raw string) string {
	if raw != "" {
		return string(binary.BigEndian.AppendUint32([]byte(raw),
			crc32.Checksum([]byte(raw), crc32.MakeTable(crc32.Castagnoli))))
	}
	keys := [][]byte{[]byte("a"), []byte("b"), []byte("d"), nil}
	kind := store.CommandTransact + store.CommandKind(s.next()%6)
	primary := keys[s.next()%4]
	key := keys[s.next()%4]
	other := s.next()
	put := store.Command{Kind: store.CommandPut, Key: key, Value: []byte("2")}
	return string(store.AppendEntry(nil, store.Entry{
		Commands: []store.Command{{Kind: kind, Key: primary, Transaction: &store.Transaction{
			ID:       store.TransactionID{other % 2},
			Decision: store.Decision(s.next() % 4),
			Then:     slices.Repeat([]store.Command{put}, int(other%3)),
			Keys:     keys[:other%5],
			Deadline: uint64(other) << 20,
		}}},
	}))
}

// sendAsMember sends a call to the peer port of the first node, and reads the reply.
func (c *cluster) sendAsMember(call memberCall, shard byte) {
	transport := &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			conn, _, err := c.Nodes[0].PeerSecurity().Dial(ctx,
				peer.Identity{Cluster: c.Config.Cluster, Node: "faulty"}, peer.API, peer.Target{
					Address: address,
					Dial:    c.Dial,
				})
			return conn, err
		},
	}
	wait := time.Minute // a call that is left behind may hold a mutex, which stops virtual time
	if call.path == "/v1/shard/watch" || strings.Contains(call.path, "wait=") {
		wait = time.Second
	}
	ctx, cancel := context.WithTimeout(c.t.Context(), wait)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, call.method, "http://"+c.Nodes[0].PeerAddress()+call.path,
		strings.NewReader(call.body))
	c.must(err)
	if !strings.HasPrefix(call.path, "/v1/node") {
		request.Header.Set(wire.HeaderShard, string('0'+rune(shard)))
	}
	reply, err := transport.RoundTrip(request)
	if err != nil {
		c.t.Logf("shard %d: %.300q: %v", shard, call, err)
		return
	}
	defer reply.Body.Close()
	text, _ := io.ReadAll(reply.Body) // a watch ends with an error
	c.t.Logf("shard %d: %.300q: %d %.200s", shard, call, reply.StatusCode, text)
}
