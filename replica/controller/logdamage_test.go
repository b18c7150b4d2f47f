package controller

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/replica/raftstore"
)

const damagedValue = "the value that is damaged"

// A logDamage changes the content of a log file. The entry at index has damagedValue.
type logDamage func(file []byte, index uint64) []byte

func flipValue(file []byte, _ uint64) []byte {
	return bytes.ReplaceAll(file, []byte(damagedValue), []byte(strings.ToUpper(damagedValue)))
}

// flipKey hides an entry of raft-boltdb. Its key is followed by a MessagePack map of six fields.
func flipKey(file []byte, index uint64) []byte {
	key := func(index uint64) []byte { return append(binary.BigEndian.AppendUint64(nil, index), 0x86) }
	return bytes.ReplaceAll(file, key(index), key(index-1))
}

func flipFieldType(file []byte, _ uint64) []byte {
	return bytes.ReplaceAll(file, []byte("\x86\xaaAppendedAt"), []byte("\xc1\xaaAppendedAt"))
}

// zeroPages leaves only the two meta pages of bbolt.
func zeroPages(kept int) logDamage {
	return func(file []byte, _ uint64) []byte {
		clear(file[kept:])
		return file
	}
}

// damageLog changes the files in place, so that the running replica sees it.
func (s *testShard) damageLog(i int, index uint64, damage logDamage) {
	s.t.Helper()
	for _, name := range []string{"raft.db", "journal"} {
		path := filepath.Join(s.directories[i], name)
		content, err := os.ReadFile(path)
		must(s.t, err)
		file, err := os.OpenFile(path, os.O_WRONLY, 0)
		must(s.t, err)
		_, err = file.Write(damage(content, index))
		must(s.t, err)
		must(s.t, file.Close())
	}
}

// mustEndWithAdvice waits until a replica has failed, and stops it as its node would.
func (s *testShard) mustEndWithAdvice(i int) {
	s.t.Helper()
	c := s.nodes[i]
	eventually(s.t, "the replica to fail", func() bool { return c.life.failed() != nil })
	text := (<-c.Fatal()).Error()
	if !strings.Contains(text, s.directories[i]) || !strings.Contains(text, raftstore.DamageAdvice) {
		s.t.Errorf("%q does not name the directory and what to do", text)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	must(s.t, c.Close(ctx))
	s.stop(i)
}

// TestDamageOfAnEntryThatIsNotAppliedYet: raft panics if it cannot read a committed entry.
func TestDamageOfAnEntryThatIsNotAppliedYet(t *testing.T) {
	for _, test := range []struct {
		name   string
		damage logDamage
	}{
		{"value", flipValue},
		{"key", flipKey},
		{"encoding", flipFieldType},
		{"pages", zeroPages(2 * os.Getpagesize())},
	} {
		t.Run(test.name, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) { testDamageBeforeApply(t, test.damage) })
		})
	}
}

func testDamageBeforeApply(t *testing.T, damage logDamage) {
	s := newTestShard(t, 3, func(i int, cfg *Config) {
		if i == 0 {
			neverElects(cfg)
		}
	})
	index := s.mustPut("k", damagedValue).Receipt.Index
	s.mustPut("later", "1")
	s.allSee("later", "1")
	for i := range s.nodes {
		s.stop(i)
	}
	s.start(0) // alone it does not learn what is committed
	damaged := s.nodes[0]
	eventually(t, "raft to start", func() bool { return damaged.raft() != nil })
	s.damageLog(0, index, damage)
	s.start(1)
	s.start(2)
	s.mustEndWithAdvice(0)
	if applied := damaged.View().Index(); applied >= index {
		t.Errorf("entry %d is damaged, but %d was applied", index, applied)
	}
	s.mustPut("after", "2")
	s.allSee("k", damagedValue)
}

// TestLeaderWithDamagedEntryEnds: raft would try for ever to send the entry to a follower.
func TestLeaderWithDamagedEntryEnds(t *testing.T) { memnet.Test(t, testLeaderWithDamagedEntry) }

func testLeaderWithDamagedEntry(t *testing.T) {
	s := newTestShard(t, 3, func(_ int, cfg *Config) { cfg.Tuning.LogCacheBytes = 1 })
	s.lead(0)
	s.allReady()
	s.stop(2)
	// The leader repeats its first messages to n2 without reading the log again.
	for n := range 4 {
		s.mustPut(fmt.Sprint("before", n), "v")
	}
	index := s.mustPut("k", damagedValue).Receipt.Index
	s.mustPut("later", "1")
	s.allSee("later", "1")
	s.damageLog(0, index, flipValue)
	s.start(2)
	s.mustEndWithAdvice(0)
	s.allSee("k", damagedValue)
}
