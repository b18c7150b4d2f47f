// Package lock provides distributed locks that are released automatically when their holder dies.
//
// A lock is a key with a time to live (TTL). A process acquires the lock by creating the key, which
// succeeds only if the key is absent. The holder renews the key every third of the TTL. If the
// holder dies or cannot reach the cluster, the key expires and another process can acquire the
// lock.
//
// The key is the name with "lock:" inserted after its last ":" or "/". So the lock backup has the
// key lock:backup, and app:backup has app:lock:backup, which a token for app: may write.
//
// The holder follows these rules:
//
//   - The holder measures the TTL from the moment before it sent the request that created or
//     renewed the key. The servers measure it from a later moment, so the key lives longer than the
//     holder assumes.
//   - The channel of Lock.Lost is closed when 90% of the TTL has passed since the start of the last
//     successful renewal. The remaining 10% is for stopping the work, and for clock drift.
//     Lock.Lost reads the monotonic clock itself, so it does not depend on a timer having run.
//   - A renewal never creates the key. It is conditional on the last revision that the holder
//     knows. If the revision has changed, the holder reads the key, whose value contains a random
//     id that is unique to one acquisition. If the id is the holder's own, the change was an
//     earlier renewal whose reply was lost. Otherwise the lock is lost permanently.
//   - If the reply to the creation is lost, the same id shows whether the creation succeeded. A
//     caller that gives up waits a moment for that reply, and deletes the key if it has the id.
//
// Waiters get the lock in order of arrival. Their queue follows Lamport's bakery algorithm (A New
// Solution of Dijkstra's Concurrent Programming Problem, 1974):
//
//   - A ticket is an expiring key named KEY/queue/NUMBER-ID, where KEY is the key of the lock,
//     NUMBER has 12 digits, and ID is random. The order of these keys is the order of the waiters.
//   - A caller lists the tickets before each attempt to create the lock. It makes the attempt only
//     if no ticket precedes its own. A caller without a ticket is behind all waiters.
//   - To wait, a caller stores a ticket whose number is one higher than the highest number that it
//     has listed. The caller counts as arrived once the ticket is stored. This write is
//     unconditional, so faster callers cannot make it fail.
//   - A waiter stores its ticket again every third of the ticket's TTL, which is at most 5 s. It
//     deletes the ticket when it acquires the lock or gives up.
//   - A waiter watches the ticket before its own. Only the first waiter watches the lock.
//   - If a caller cannot list the tickets for 2 s, it proceeds as if it were first. This is safe,
//     because mutual exclusion never depends on the queue.
//
// A process can be paused at any moment, for example by garbage collection or because its virtual
// machine is suspended. When it continues, another process may hold the lock, and the paused
// process may send a write before it notices that Lost is closed. No lock can prevent this, but the
// receiver can reject such late writes:
//
//   - For writes to kvorum, use a transaction that includes Lock.Condition.
//   - For writes to other systems, send Lock.Token with each write, and make the receiver reject a
//     token that is lower than the highest token it has seen. Each holder's token is higher than
//     the tokens of all earlier holders of the same lock.
package lock
