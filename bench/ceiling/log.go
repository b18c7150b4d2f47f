package main

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	bolt "go.etcd.io/bbolt"
)

const (
	maxWaiting      = 1 << 14   // records
	entryBytes      = 256 << 10 // an entry of this size takes no more records
	entriesInFlight = 2
	trailingEntries = 256 // stay in the log after a snapshot
)

// frontEnd serves clients, and passes their records on.
type frontEnd func(clients net.Listener, waiting chan<- *record) error

const nodes = 3

func leaderOf(group int) (node int) { return group % nodes }

// serveLogs runs this node's member of each Raft group.
func serveLogs(directory string, node int, groups []string, serve frontEnd) error {
	failed := make(chan error)
	for group, list := range groups {
		addresses := strings.Split(list, ",")
		config := memberConfig(addresses[1+node], leaderOf(group) == node)
		// The log is cut often, since new pages of a file are slower to write than reused ones.
		config.SnapshotInterval, config.SnapshotThreshold = time.Second, trailingEntries
		member, err := startMember(config, filepath.Join(directory, fmt.Sprint(group, ".db")), addresses[1:])
		if err != nil {
			return err
		}
		if leaderOf(group) == node {
			go func() { failed <- lead(member, addresses[0], serve) }()
		}
	}
	return <-failed
}

func memberConfig(address string, leads bool) *raft.Config {
	config := raft.DefaultConfig()
	config.LocalID, config.LogLevel, config.TrailingLogs = raft.ServerID(address), "warn", trailingEntries
	config.BatchApplyCh, config.CommitTimeout, config.LeaderLeaseTimeout = true, 100*time.Millisecond, time.Second
	if !leads {
		config.HeartbeatTimeout, config.ElectionTimeout = time.Hour, time.Hour
	}
	return config
}

func startMember(config *raft.Config, file string, peers []string) (*raft.Raft, error) {
	transport, err := raft.NewTCPTransport(string(config.LocalID), nil, 3, 5*time.Second, os.Stderr)
	if err != nil {
		return nil, err
	}
	store, err := raftboltdb.New(raftboltdb.Options{Path: file, BoltOptions: &bolt.Options{NoFreelistSync: true, FreelistType: bolt.FreelistMapType}})
	if err != nil {
		return nil, err
	}
	cache, err := raft.NewLogCache(256, store)
	if err != nil {
		return nil, err
	}
	snapshots := raft.NewInmemSnapshotStore()
	var members raft.Configuration
	for _, peer := range peers {
		members.Servers = append(members.Servers, raft.Server{ID: raft.ServerID(peer), Address: raft.ServerAddress(peer)})
	}
	if err := raft.BootstrapCluster(config, cache, store, snapshots, transport, members); err != nil {
		return nil, err
	}
	return raft.NewRaft(config, emptyState{}, cache, store, snapshots, transport)
}

// record is one request of a client.
type record struct {
	content   []byte
	committed chan error
}

// submit passes a record on, and waits until it is committed.
func submit(waiting chan<- *record, content []byte) error {
	committed := make(chan error, 1)
	waiting <- &record{content: content, committed: committed}
	return <-committed
}

// lead listens only once the member is elected: that tells bench that the group is ready.
func lead(member *raft.Raft, address string, serve frontEnd) error {
	for !<-member.LeaderCh() {
	}
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	waiting := make(chan *record, maxWaiting)
	go commitInGroups(member, waiting)
	return serve(listener, waiting)
}

func serveSockets(listener net.Listener, waiting chan<- *record) error {
	for {
		c, err := listener.Accept()
		if err != nil {
			return err
		}
		go serveRecords(c, waiting)
	}
}

// commitInGroups packs the records that wait into one entry whenever another may be proposed.
func commitInGroups(member *raft.Raft, waiting chan *record) {
	inFlight := make(chan struct{}, entriesInFlight)
	for {
		inFlight <- struct{}{}
		var records []*record
		var contents [][]byte
		for size := 0; len(records) == 0 || (len(waiting) > 0 && size < entryBytes); {
			r := <-waiting
			records, contents, size = append(records, r), append(contents, r.content), size+len(r.content)
		}
		future := member.Apply(bytes.Join(contents, nil), 0)
		go func() {
			err := future.Error()
			<-inFlight
			for _, r := range records {
				r.committed <- err
			}
		}()
	}
}

// serveRecords reads a length of 4 bytes and a record, and answers +OK when that is committed.
func serveRecords(c net.Conn, waiting chan<- *record) {
	defer c.Close()
	reader, r := bufio.NewReader(c), &record{committed: make(chan error, 1)}
	header, ok := make([]byte, 4), []byte("+OK\r\n")
	for {
		if _, err := io.ReadFull(reader, header); err != nil {
			return
		}
		length := int(binary.BigEndian.Uint32(header))
		r.content = slices.Grow(r.content[:0], length)[:length]
		if _, err := io.ReadFull(reader, r.content); err != nil {
			return
		}
		waiting <- r
		if err := <-r.committed; err != nil {
			fmt.Fprintf(c, "-%v\r\n", err)
			return
		}
		if _, err := c.Write(ok); err != nil {
			return
		}
	}
}

// emptyState is a state machine without state, and its snapshot.
type emptyState struct{}

func (emptyState) Apply(*raft.Log) any                   { return nil }
func (s emptyState) Snapshot() (raft.FSMSnapshot, error) { return s, nil }
func (emptyState) Restore(from io.ReadCloser) error      { return from.Close() }
func (emptyState) Persist(to raft.SnapshotSink) error    { return to.Close() }
func (emptyState) Release()                              {}
