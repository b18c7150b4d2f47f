package shardrouter

import (
	"testing"

	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// TestPageDecidesWhichChangesAreSent: the page has returned the keys after "b" up to "d". The view
// of "c" has revision 20, and the view of the other keys has revision 10.
func TestPageDecidesWhichChangesAreSent(t *testing.T) {
	bucket := store.BucketOf([]byte("c"))
	ofC := store.BucketRange(bucket, bucket)
	page := watchPage{after: []byte("b"), last: []byte("d"), views: []kv.ScanHeader{
		{Buckets: store.AllBuckets().Without(ofC), Revision: 10},
		{Buckets: ofC, Revision: 20},
	}}
	for _, test := range []struct {
		key         string
		revision    store.Revision
		final, want bool
	}{
		{key: "b", revision: 9, want: true},
		{key: "c", revision: 20, want: false},
		{key: "c", revision: 21, want: true},
		{key: "d", revision: 10, want: false},
		{key: "d", revision: 11, want: true},
		{key: "e", revision: 11, want: false},
		{key: "e", revision: 10, final: true, want: false},
		{key: "e", revision: 11, final: true, want: true},
	} {
		page.final = test.final
		change := &kv.KeyChange{Key: []byte(test.key), At: store.ShardRevision{Revision: test.revision}}
		if got := page.lacks(change); got != test.want {
			t.Errorf("%+v: got %t", test, got)
		}
	}
}
