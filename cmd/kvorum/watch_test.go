package main

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

// TestWatchPrintsEvents until it is interrupted, which is no failure.
func TestWatchPrintsEvents(t *testing.T) {
	t.Parallel()
	url := testcluster.Start(t)
	kv := testcluster.Connect(t, client.Config{Endpoints: []string{url}})
	put := func(value string) {
		t.Helper()
		if _, err := kv.Put(t.Context(), "a\n", []byte(value)); err != nil {
			t.Fatal(err)
		}
	}
	for name, test := range map[string]struct{ args, before, after string }{
		"a key":  {"|a\n", "put\t\"a\\n\"\t1\nready\n", "put\t\"a\\n\"\t2\ndeleted\t\"a\\n\"\n"},
		"quoted": {`|--quoted|"a\n"|--from-now`, "ready\n", "put\t\"a\\n\"\t2\ndeleted\t\"a\\n\"\n"},
		"all, JSON": {
			"|--prefix|--json",
			`{"event":"put","key":"a\n","value":"1","revision":R}` + "\n" + `{"event":"ready"}` + "\n",
			`{"event":"put","key":"a\n","value":"2","revision":R}` + "\n" +
				`{"event":"deleted","key":"a\n","revision":R}` + "\n",
		},
		"previous": {
			"|--prefix=a|--from-now|--previous",
			"ready\n",
			"put\t\"a\\n\"\t2\tbefore: 1\ndeleted\t\"a\\n\"\tbefore: 2\n",
		},
		"both, JSON": {
			"|--prefix=a|--from-now|--previous|--json",
			`{"event":"ready"}` + "\n",
			`{"event":"put","key":"a\n","value":"2","revision":R,"previous":{"value":"1","revision":R}}` + "\n" +
				`{"event":"deleted","key":"a\n","revision":R,"previous":{"value":"2","revision":R}}` + "\n",
		},
	} {
		t.Run(name, func(t *testing.T) {
			put("1")
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			stdout, stderr := &syncBuffer{grew: make(chan struct{}, 1)}, &syncBuffer{grew: make(chan struct{}, 1)}
			ended := make(chan int, 1)
			args := strings.Split("watch|--endpoint="+url+strings.ReplaceAll(test.args, "|--prefix|", "|--prefix=|"),
				"|")
			go func() { ended <- run(ctx, args, strings.NewReader(""), stdout, stderr) }()
			limit := time.After(time.Minute)
			waitFor := func(want string) {
				t.Helper()
				for lines := strings.Count(want, "\n"); strings.Count(stdout.String(), "\n") < lines; {
					select {
					case <-stdout.grew:
					case code := <-ended:
						t.Fatalf("ended with %d: %s", code, stderr)
					case <-limit:
						t.Fatalf("got %s, want %s", stdout, want)
					}
				}
				if got := revisions.ReplaceAllString(stdout.String(), `"revision":R`); got != want {
					t.Fatalf("got %s, want %s", got, want)
				}
			}
			waitFor(test.before)
			put("2")
			if _, err := kv.Delete(t.Context(), "a\n"); err != nil {
				t.Fatal(err)
			}
			waitFor(test.before + test.after)
			cancel()
			if code := <-ended; code != exitOK || stderr.String() != "" {
				t.Errorf("ended with %d: %s", code, stderr)
			}
		})
	}
}

var revisions = regexp.MustCompile(`"revision":[0-9]+`)

func TestWatchPrintsWhyItIsStale(t *testing.T) {
	event := client.Event{Kind: wire.EventStale, Cause: errors.New("no connection")}
	text, inJSON := (&watchCmd{}).line(&program{}, event), eventJSON(event)
	if text != "stale\tno connection" || inJSON != `{"event":"stale","cause":"no connection"}` {
		t.Errorf("got %q and %s", text, inJSON)
	}
}
