//go:build integration

package main

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
)

const beforeRunbook = `$ export KVORUM_MEMORY_QUOTA=256MiB KVORUM_LOG_LEVEL=error KVORUM_ENDPOINT=127.0.0.1:8081
$ kvorum secret new kvorum.secret >&2; export KVORUM_SECRET_FILE=kvorum.secret
$ for i in 1 2 3; do kvorum serve --name n$i --data n$i --listen 127.0.0.1:808$i --peer-listen 127.0.0.1:708$i --join 127.0.0.1:7081,127.0.0.1:7082,127.0.0.1:7083 & done
$ until kvorum cluster init; do sleep 0.1; done >&2
$ until kvorum health; do sleep 0.1; done >&2
$ token=$(kvorum token create app --write app:)
$ for key in a b c; do kvorum put app:$key $key; done >&2; kvorum list >&2
$ kill -9 $(jobs -p); wait; rm -r n2 n3; unset KVORUM_SECRET_FILE KVORUM_ENDPOINT`

const afterRunbook = `$ curl -s -u :$token http://127.0.0.1:8081/v1/kv/app:{a,b,c}
abc
$ curl -s -u :$token http://127.0.0.1:8081/v1/kv/other | grep -o problem:not-allowed
problem:not-allowed`

func TestRunbookForLostMajorityWorks(t *testing.T) {
	t.Parallel()
	page := fmt.Sprintf("```console\n%s\n```\n%s```console\n%s\n```",
		beforeRunbook, readPage(t, "../../docs/majority-lost.md"), afterRunbook)
	runExamples(t, t.TempDir(), slices.Concat(examplesOf(withOwnAddress(page))...))
}

var usedAddresses atomic.Int32

// withOwnAddress gives a page a loopback address of its own, so that its ports are free.
func withOwnAddress(page string) string {
	return strings.ReplaceAll(page, "127.0.0.1",
		fmt.Sprintf("127.%d.%d.%d", 1+os.Getpid()>>8&0x7f, os.Getpid()&0xff, usedAddresses.Add(1)))
}
