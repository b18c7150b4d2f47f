// Package lock has locks that free themselves when their holder dies.
//
// A lock is a key with a time to live (TTL). It is created only if it is absent, and its holder
// renews it every third of the TTL. If the holder dies or cannot reach the cluster, the key expires
// and another one gets the lock.
//
// The key is the name with "lock:" inserted after its last ":" or "/". So the lock backup has the
// key lock:backup, and app:backup has app:lock:backup, which a token for app: may write.
//
// The rules:
//
//   - Each creation and each renewal counts from the moment before its request was sent. The
//     servers count from a later moment, so they keep the key longer than the holder believes.
//   - Lost closes when nine tenths of the TTL are over since the last successful renewal was begun.
//     The last tenth is for stopping the work, and for clocks that run at slightly different
//     speeds.
//   - A renewal never creates a key. It needs the revision that the holder knows. If that has
//     changed, the holder reads the key: the value has a random id of this one creation. With the
//     same id it was a renewal of its own whose reply was lost. Otherwise the lock is lost for
//     good.
//   - A creation without a reply is recognized by the same id.
//
// Waiters get the lock in order of arrival. Their queue follows Lamport's bakery algorithm (A New
// Solution of Dijkstra's Concurrent Programming Problem, 1974):
//
//   - A ticket is a key KEY/queue/NUMBER-ID that expires. KEY is that of the lock, NUMBER has 12
//     digits, and ID is random. The order of the keys is the order of the waiters.
//   - A caller lists the tickets before each creation of the lock. It tries only if there is no
//     ticket before its own. Without a ticket it is behind all others.
//   - To wait, it stores a ticket with the next number after those that it has listed. It has
//     arrived when this is done. The write has no condition, so faster callers cannot make it fail.
//   - It stores the same ticket again every third of the ticket's TTL, which is 5 s at most. It
//     deletes the ticket when it has the lock or gives up.
//   - It watches the ticket before its own. Only the first waiter watches the lock.
//   - If the tickets cannot be listed for 2 s, it tries as if it were the first. That there is only
//     one holder never depends on the queue.
//
// A process can stop at any moment, for example for garbage collection, or because its virtual
// machine is paused. When it goes on, another one may have the lock, and Lost may close only after
// the next write was sent. No lock can prevent this, but late writes can be refused:
//
//   - Writes to kvorum: by a transaction with Lock.Condition.
//   - Others: send Lock.Token with each write, and let the receiver refuse a token that is lower
//     than the highest one it has seen. A token is higher than those of all earlier holders of the
//     same lock.
package lock
