package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"

	"github.com/gorilla/mux"
	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/wire"
)

// headersOfGet are those that kvorum's API promises, with values that never change.
var headersOfGet = http.Header{
	"Content-Type": {"application/octet-stream"}, "Cache-Control": {"no-store"}, "X-Content-Type-Options": {"nosniff"}, "Etag": {`"1000"`},
	wire.HeaderOutcome: {"applied"}, wire.HeaderRequestID: {"0123456789abcdef-1000"}, wire.HeaderSession: {"0:1000.0123456789ab"},
	wire.HeaderNode: {"n0"}, wire.HeaderShard: {"0"}, wire.HeaderEpoch: {"1"}, wire.HeaderTerm: {"2"}, wire.HeaderIndex: {"1000"},
	wire.HeaderConsistency: {"linearizable"},
}

// storeServer does the least that a replicated store of these libraries must do: each replica keeps
// the values in a table, a get waits for a second replica, and a put is passed on to its leader.
// It has no revisions and no limits, and checks no request.
type storeServer struct {
	shards []*storeShard
	reads  chan *record
}

type storeShard struct {
	state   *state
	waiting chan<- *record // for the log, or for the stream to the leader
	leader  http.Handler   // nil: this node
}

// serveStore runs one node. Each node has an address for clients. Each group has one for streams,
// at its leader, and each node has at least one of those.
func serveStore(newTable func() table, folder string, node int, addresses, streams, groups []string) error {
	own, err := listenForStreams(node, streams)
	if err != nil {
		return err
	}
	s := &storeServer{reads: make(chan *record, maxWaiting)}
	go confirmInRounds(s.reads, openStream(streams[(node+1)%nodes]))
	led := map[int]*raft.Raft{}
	for group, list := range groups {
		shard := &storeShard{state: newState(newTable()), waiting: own[group]}
		member, err := shard.state.startMember(filepath.Join(folder, fmt.Sprint(group)), strings.Split(list, ","), node, leaderOf(group) == node)
		if err != nil {
			return err
		}
		if leaderOf(group) == node {
			led[group] = member
		} else {
			shard.waiting = openStream(streams[group])
			shard.leader = httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: addresses[leaderOf(group)]})
		}
		s.shards = append(s.shards, shard)
	}
	for group, member := range led {
		awaitElection(member)
		go commitInGroups(member, own[group])
	}
	router := mux.NewRouter()
	router.HandleFunc("/v1/kv/{key}", s.get).Methods(http.MethodGet)
	router.HandleFunc("/v1/kv/{key}", s.put).Methods(http.MethodPut)
	router.HandleFunc("/v1/batch", s.batch).Methods(http.MethodPost)
	router.HandleFunc("/v1/cluster/table", serveSlotTable).Methods(http.MethodGet)
	listener, err := net.Listen("tcp", addresses[node])
	if err != nil {
		return err
	}
	return serveIgnoringResets(listener, router)
}

// listenForStreams returns, by group, where the records for the groups of this node wait.
func listenForStreams(node int, streams []string) (map[int]chan *record, error) {
	own := map[int]chan *record{}
	for group := node; group < len(streams); group += nodes {
		peers, err := net.Listen("tcp", streams[group])
		if err != nil {
			return nil, err
		}
		own[group] = make(chan *record, maxWaiting)
		go serveStreams(peers, own[group])
	}
	return own, nil
}

// confirmInRounds lets all gets that wait share one message to one other replica. A linearizable
// read that trusts no clock needs at least this.
func confirmInRounds(reads chan *record, other chan<- *record) {
	for first := range reads {
		round := []*record{first}
		for runtime.Gosched(); len(reads) > 0; runtime.Gosched() {
			for len(reads) > 0 {
				round = append(round, <-reads)
			}
		}
		err := submit(other, nil)
		for _, r := range round {
			r.committed <- err
		}
	}
}

func (s *storeServer) shardOf(key []byte) *storeShard {
	return s.shards[int(key[len(key)-1])%len(s.shards)]
}

func (s *storeServer) get(w http.ResponseWriter, r *http.Request) {
	key := mux.Vars(r)["key"]
	shard := s.shardOf([]byte(key))
	if shard.leader != nil { // not measured: the generator checks its puts
		shard.leader.ServeHTTP(w, r)
		return
	}
	exitOn(submit(s.reads, nil))
	stored, found := shard.state.get(key)
	if !found {
		http.NotFound(w, r)
		return
	}
	maps.Copy(w.Header(), headersOfGet)
	_, _ = io.WriteString(w, stored.value())
}

func (s *storeServer) put(w http.ResponseWriter, r *http.Request) {
	key := []byte(mux.Vars(r)["key"])
	if value, ok := readBody(w, r); ok {
		exitOn(submit(s.shardOf(key).waiting, appendPair(nil, key, value)))
		w.Header().Set("Kvorum-Outcome", "applied")
		w.Header().Set("Etag", `"1000"`)
	}
}

// batch understands only the lines that the generator sends.
func (s *storeServer) batch(w http.ResponseWriter, r *http.Request) {
	body, ok := readBody(w, r)
	if !ok {
		return
	}
	records, count := map[*storeShard][]byte{}, 0
	for line := range bytes.Lines(body) {
		key, value, _ := bytes.Cut(line[len(`{"op":"put","key":"`):len(line)-len("\"}\n")], []byte(`","value":"`))
		shard := s.shardOf(key)
		if records[shard] == nil {
			records[shard] = make([]byte, 0, len(body))
		}
		records[shard] = appendPair(records[shard], key, value)
		count++
	}
	for shard, content := range records {
		exitOn(submit(shard.waiting, content))
	}
	if r.URL.RawQuery == wire.PackQuery {
		_, _ = w.Write(resultsOfPack(count))
		return
	}
	_, _ = io.WriteString(w, strings.Repeat(`{"outcome":"applied"}`+"\n", count))
}

// resultsOfPack is the least that kvorum's Go client accepts. It has no receipts.
func resultsOfPack(count int) []byte {
	lines := make([]byte, 0, 80*(count+1))
	for i := range count {
		lines = strconv.AppendInt(append(lines, `{"index":`...), int64(i), 10)
		lines = append(lines, `,"status":200,"outcome":"applied","revision":1000}`+"\n"...)
	}
	end, _ := json.Marshal(wire.End{Complete: true, Count: count}) // it cannot fail
	return append(append(lines, end...), '\n')
}

// serveSlotTable lets kvorum's Go client pack its calls. It is right for one group only.
func serveSlotTable(w http.ResponseWriter, _ *http.Request) {
	_ = json.NewEncoder(w).Encode(wire.Table{Epoch: 1, Version: 1, SlotFunction: "last-byte", ShardCount: 1, Slots: make([]uint32, 256)})
}
