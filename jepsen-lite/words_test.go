//go:build integration

package jepsenlite

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

const (
	wordFile    = "/usr/share/dict/words" // package wamerican
	importers   = 16
	readers     = 16
	wholeNumber = 100_000 // the list has about 104,000 words
)

type word struct{ key, value string }

// readWords returns the word list with line numbers.
func readWords(t *testing.T) []word {
	file, err := os.Open(wordFile)
	if errors.Is(err, os.ErrNotExist) {
		t.Fatal(wordFile + " is missing: install the Debian package wamerican")
	}
	check(t, err)
	defer file.Close()
	var words []word
	nth := size(200, 1)
	lines := bufio.NewScanner(file)
	number := 0
	for lines.Scan() {
		if number++; number%nth == 0 {
			words = append(words, word{lines.Text(), strconv.Itoa(number)})
		}
	}
	check(t, lines.Err())
	if len(words) < wholeNumber/nth {
		t.Fatalf("%s gives only %d words", wordFile, len(words))
	}
	return words
}

// wordImport stores words with several workers, up to a limit that the test raises step by step. So
// faults are certain to occur in the middle of the import, with requests in progress.
type wordImport struct {
	mu      sync.Mutex
	changed *sync.Cond
	words   []word
	next    int // first word not handed out
	limit   int // words that may be handed out
	acked   int
	err     error // the first
	done    sync.WaitGroup
}

func startImport(ctx context.Context, c *client.Client, words []word) *wordImport {
	im := &wordImport{words: words}
	im.changed = sync.NewCond(&im.mu)
	context.AfterFunc(ctx, func() { im.fail(ctx.Err()) })
	for range importers {
		im.done.Go(func() {
			for {
				w, ok := im.take()
				if !ok {
					return
				}
				if _, err := c.Put(ctx, w.key, []byte(w.value)); err != nil {
					im.fail(err)
					return
				}
				im.ack()
			}
		})
	}
	return im
}

func (im *wordImport) take() (word, bool) {
	im.mu.Lock()
	defer im.mu.Unlock()
	for im.err == nil && im.next == im.limit && im.next < len(im.words) {
		im.changed.Wait()
	}
	if im.err != nil || im.next == len(im.words) {
		return word{}, false
	}
	im.next++
	return im.words[im.next-1], true
}

func (im *wordImport) ack() {
	im.mu.Lock()
	defer im.mu.Unlock()
	im.acked++
	im.changed.Broadcast()
}

func (im *wordImport) fail(err error) {
	im.mu.Lock()
	defer im.mu.Unlock()
	if im.err == nil {
		im.err = err
	}
	im.changed.Broadcast()
}

// allow raises the limit.
func (im *wordImport) allow(limit int) {
	im.mu.Lock()
	defer im.mu.Unlock()
	im.limit = limit
	im.changed.Broadcast()
}

// waitAcked waits until n words are acknowledged and returns the current number.
func (im *wordImport) waitAcked(n int) (int, error) {
	im.mu.Lock()
	defer im.mu.Unlock()
	for im.err == nil && im.acked < n {
		im.changed.Wait()
	}
	return im.acked, im.err
}

// TestImportWords imports the word list while the leader of each shard is killed. Every word must
// then be readable from leaders and followers, and again after all nodes were killed at once.
func TestImportWords(t *testing.T) {
	words := readWords(t)
	c := startCluster(t, 3, 3)
	ctx := within(t, time.Duration(size(3, 20))*time.Minute)
	importer, err := client.New(client.Config{
		Endpoints:      c.Endpoints(),
		Timeout:        2 * time.Minute,
		AttemptTimeout: 5 * time.Second,
	})
	check(t, err)
	defer importer.Close()

	start := time.Now()
	im := startImport(ctx, importer, words)
	quarter := len(words) / 4
	for shard := range c.Shards() {
		end := quarter * int(shard+1)
		im.allow(end)
		_, err := im.waitAcked(end - quarter/2)
		check(t, err)
		im.allow(end + quarter/2) // requests continue while the shard has no leader
		before, after := killAndRestartLeader(ctx, t, c, shard, im)
		if before == 0 || after == len(words) {
			t.Fatalf("the kill of shard %d's leader lies outside of the import: %d and %d of %d acknowledged",
				shard, before, after, len(words))
		}
	}
	im.allow(len(words))
	acked, err := im.waitAcked(len(words))
	check(t, err)
	im.done.Wait()
	t.Logf("%d words acknowledged in %s, each shard's leader killed and restarted in between",
		acked, time.Since(start).Round(time.Millisecond))

	readBackEverywhere(ctx, t, c, words)
	start = time.Now()
	killAll(t, c)
	check(t, c.Start(ctx))
	t.Logf("all nodes killed; ready again after %s", time.Since(start).Round(time.Millisecond))
	readBackEverywhere(ctx, t, c, words)
}

// killAndRestartLeader returns the number of acknowledged words when the leader was killed and when
// it was ready again.
func killAndRestartLeader(
	ctx context.Context, t *testing.T, c *cluster.Cluster, shard wire.Shard, im *wordImport,
) (before, after int) {
	t.Helper()
	leader, err := c.Leader(ctx, shard)
	check(t, err)
	before, err = im.waitAcked(0)
	check(t, err)
	start := time.Now()
	check(t, leader.Kill())
	next, err := c.Leader(ctx, shard)
	check(t, err)
	elected := time.Since(start)
	check(t, leader.Start())
	check(t, leader.WaitReady(ctx))
	after, err = im.waitAcked(0)
	check(t, err)
	t.Logf("shard %d: leader %s killed at acknowledgement %d, %s leads after %s, %s ready again after %s at "+
		"acknowledgement %d",
		shard, leader.Name, before, next.Name, elected.Round(time.Millisecond), leader.Name,
		time.Since(start).Round(time.Millisecond), after)
	return before, after
}

// killAll kills every process before it restarts any of them.
func killAll(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	check(t, await.AllJoined(c.Nodes, (*cluster.Node).Kill))
}

// readBackEverywhere reads every word from the leader of its shard and from a follower, and lists
// the whole store.
func readBackEverywhere(ctx context.Context, t *testing.T, c *cluster.Cluster, words []word) {
	t.Helper()
	start := time.Now()
	readBackAs(ctx, t, c, words, "leader")
	fromLeaders := time.Since(start)
	readBackAs(ctx, t, c, words, "follower")
	fromFollowers := time.Since(start) - fromLeaders
	list, err := client.New(client.Config{Endpoints: c.Endpoints()[:1]})
	check(t, err)
	defer list.Close()
	want := make(map[string]string, len(words))
	for _, w := range words {
		want[w.key] = w.value
	}
	for item, err := range list.List(ctx, client.ListOptions{PageSize: 20_000}) {
		check(t, err)
		if want[item.Key] != string(item.Value) {
			t.Fatalf("the listing gives %q = %q, want %q", item.Key, item.Value, want[item.Key])
		}
		delete(want, item.Key)
	}
	if len(want) != 0 {
		t.Fatalf("the listing lacks %d words", len(want))
	}
	t.Logf("%d words right from leaders (%s), from followers (%s) and as a listing (%s)",
		len(words), fromLeaders.Round(time.Millisecond),
		fromFollowers.Round(time.Millisecond),
		(time.Since(start) - fromLeaders - fromFollowers).Round(time.Millisecond))
}

// errOtherRole: the value was right, but the receipt names another node or role.
var errOtherRole = errors.New("answered in another role")

// readBackAs reads every word from a node with this role in its shard. The cluster moves leaders by
// itself, above all after a restart. Then it begins again.
func readBackAs(ctx context.Context, t *testing.T, c *cluster.Cluster, words []word, role string) {
	t.Helper()
	for tries := 1; ; tries++ {
		nodes := make([]*cluster.Node, c.Shards())
		for shard := range c.Shards() {
			leader, err := c.Leader(ctx, shard)
			check(t, err)
			if nodes[shard] = leader; role == "follower" {
				nodes[shard] = c.Others(leader)[0]
			}
		}
		if err := readBack(ctx, words, nodes, "linearizable; "+role); !errors.Is(err, errOtherRole) || tries == 10 {
			check(t, err)
			return
		}
	}
}

// readBack reads each word from the node of its shard. The receipt must name this node and the
// consistency.
func readBack(ctx context.Context, words []word, nodes []*cluster.Node, consistency string) error {
	work := make(chan word)
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var reading sync.WaitGroup
	for range readers {
		reading.Go(func() {
			for w := range work {
				if err := readWord(ctx, w, nodes, consistency); err != nil {
					cancel(err)
				}
			}
		})
	}
feed:
	for _, w := range words {
		select {
		case work <- w:
		case <-ctx.Done():
			break feed
		}
	}
	close(work)
	reading.Wait()
	return context.Cause(ctx)
}

func readWord(ctx context.Context, w word, nodes []*cluster.Node, consistency string) error {
	node := nodes[int(w.key[len(w.key)-1])%len(nodes)]
	reply, err := node.Get(ctx, w.key)
	if err != nil {
		return fmt.Errorf("read %q at %s: %w", w.key, node.Name, err)
	}
	by, how := reply.Header.Get(wire.HeaderNode), reply.Header.Get(wire.HeaderConsistency)
	if reply.Status != 200 || string(reply.Body) != w.value {
		return fmt.Errorf("read %q at %s: %s; want %q", w.key, node.Name, reply, w.value)
	}
	if by != node.Name || how != consistency {
		return fmt.Errorf("read %q at %s: %w: by %s, %s; want %s", w.key, node.Name, errOtherRole, by, how, consistency)
	}
	return nil
}
