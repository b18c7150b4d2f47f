"""Lost replies, clones, dead connections and replaced nodes."""

import copy
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from unittest import mock

import kvorum
from kvorum import Get, Increment
from kvorum._failure import Failure
from kvorum._identity import Identity
from kvorum._sender import Sender
from kvorum._writers import Writer
from support import Case, WithAsyncClient, recorded_requests, settle, transport_of, until, withheld_replies


def idle_writers(client):
    return [writer for pool in transport_of(client)._writers.values() for writer in pool._idle]


@contextmanager
def no_memory_for_writers():
    """Let each write with an id seem refused. A node cannot execute it, because its writer is invalid."""
    from_problem = kvorum._failure.from_problem

    def refuse(problem, status, outcome):
        if problem["code"] == "invalid-request":
            return from_problem({"code": "too-many-writers"}, 429, "unknown")
        return from_problem(problem, status, outcome)

    with (
        mock.patch.object(Writer, "next_id", lambda _: Identity(write_id="0000000000000000-1-00000000")),
        mock.patch("kvorum._failure.from_problem", refuse),
        mock.patch("kvorum._batch.from_problem", refuse),
    ):
        yield


def without_fallbacks():
    return mock.patch("kvorum._discovery.MAX_PROBED_NODES", 0)


class Failures(Case):
    def lose_first_reply(self, call):
        """Return a client, and the future of a call that it has made."""
        proxy = self.proxy()
        kv = self.client([proxy.url])
        settle(kv)
        with ThreadPoolExecutor() as threads, withheld_replies(proxy) as await_reply:
            future = threads.submit(call, kv)
            await_reply()
            for link in proxy.open_links():
                link.cut()
        return kv, future

    def test_a_repeated_transaction_has_its_sums_but_no_values(self):
        counter, present, absent = (self.prefix + name for name in "abc")
        self.kv.put(present, "v")
        _, future = self.lose_first_reply(lambda kv: kv.transact(then=[Increment(counter), Get(present), Get(absent)]))
        self.assertTrue(future.result().replayed)
        increment, found, not_found = future.result().results
        self.assertEqual((increment.text, not_found), ("1", None))
        self.assertRaises(kvorum.ValueNotKept, lambda: found.text)
        self.assertIn("not kept", repr(found))

    def test_a_batch_is_repeated_and_counts_once(self):
        _, future = self.lose_first_reply(lambda kv: kv.batch(Increment(self.prefix + name) for name in "abc"))
        self.assertEqual([result.item.text for result in future.result()], ["1"] * 3)

    def test_a_batch_with_one_key_twice_is_not_repeated_and_its_writers_are_dropped(self):
        kv, future = self.lose_first_reply(lambda kv: kv.batch([Increment(self.prefix)] * 2))
        self.assertEqual([result.outcome for result in future.result()], ["unknown"] * 2)
        self.assertEqual(idle_writers(kv), [])
        repeated = [kv.increment(self.prefix, write_id=result.error.write_id) for result in future.result()]
        self.assertEqual(repeated, [1, 2])

    def test_sequential_writes_use_one_writer_until_an_outcome_is_unknown(self):
        proxy = self.proxy()
        kv = self.client([proxy.url])
        settle(kv)
        kv.put(self.prefix, "")
        self.assertRaises(kvorum.ConditionFailed, kv.put, self.prefix, "", if_absent=True)
        self.assertEqual([writer._number for writer in idle_writers(kv)], [2])
        with withheld_replies(proxy), mock.patch.object(transport_of(kv), "timeout", 0.3):
            self.assertRaises(kvorum.UnknownOutcome, kv.put, self.prefix, "")
        self.assertEqual(idle_writers(kv), [])

    def test_the_writes_of_a_clone_all_count(self):
        kv = self.client()
        settle(kv)
        single = kv.increment
        in_batch = lambda key: int(kv.batch([Increment(key)])[0].item.text)
        for increment in single, in_batch:
            total = increment(self.prefix)
            for writes_of_original in 1, 2:  # the clone's number is then reused, or passed
                clones = {pool: copy.deepcopy(pool._idle) for pool in transport_of(kv)._writers.values()}
                for _ in range(writes_of_original):
                    increment(self.prefix)
                for pool, clone in clones.items():
                    pool._idle = clone
                total += writes_of_original + 1
                self.assertEqual(increment(self.prefix), total)

    def test_without_memory_for_its_writer_a_write_is_sent_without_an_id_and_is_not_repeated(self):
        single = lambda kv: kv.increment(self.prefix)

        def in_batch(kv):
            (result,) = kv.batch([Increment(self.prefix)])
            if result.error:
                raise result.error
            return int(result.item.text)

        def lose_reply_without_id(sender, call, connection, read):
            result = interpret(sender, call, connection, read)
            if b"write_id" not in requests[-1][1].body and requests[-1][1].method == "POST":
                raise Failure("no-reply", "the reply was lost")
            return result

        interpret = Sender._interpret
        kv = self.client()
        settle(kv)
        for total, increment in (1, single), (3, in_batch):
            with no_memory_for_writers(), recorded_requests() as requests:
                self.assertEqual(increment(kv), total)
                with mock.patch.object(Sender, "_interpret", lose_reply_without_id):
                    self.assertRaises(kvorum.UnknownOutcome, increment, kv)
            self.assertEqual(kv.get(self.prefix).text, str(total + 1))

    def test_one_dead_connection_discredits_the_others(self):
        proxy = self.proxy()
        kv = self.client([proxy.url])
        with ThreadPoolExecutor(8) as threads:
            until(lambda: list(threads.map(kv.count, [self.prefix] * 8)) and len(proxy.open_links()) > 3)
        settle(kv)
        dead = proxy.open_links()
        with withheld_replies(proxy), without_fallbacks(), mock.patch("kvorum._call.MAX_SILENCE", 0.5):
            self.assertIsNone(kv.get(self.prefix))
            self.assertEqual(sum(link.withheld_reply.is_set() for link in dead), 1)

    def test_the_client_uses_learnt_nodes_until_its_endpoint_is_back(self):
        proxy = self.proxy()
        kv = self.client([proxy.url])
        settle(kv)
        proxy.stop()
        self.assertEqual(kv.increment(self.prefix), 1)
        proxy.start()

        def is_back():
            with recorded_requests() as requests:
                kv.get(self.prefix)
            return [url for url, request in requests if request.target.startswith("/v1/kv/")] == [proxy.url]

        with mock.patch("kvorum._discovery.MAX_INTERVAL_WITH_FALLBACKS", 1):
            until(is_back)

    def test_a_token_does_not_go_to_a_learnt_node_over_plain_http(self):
        kv = kvorum.Client("http://127.0.0.1:2", token="secret")
        transport = kv._sessions.current().transport
        transport.sender.cluster = "0123456789abcdef"
        transport.discovery.table = mock.Mock(addresses=["10.0.0.1:8080", "127.0.0.1:3"])
        self.assertEqual(list(map(str, transport.discovery._learnt_endpoints())), ["http://127.0.0.1:3"])

    def test_a_watch_reports_an_outage_and_its_end(self):
        proxy = self.proxy()
        with without_fallbacks(), self.client([proxy.url]).watch(key=self.prefix) as watch:
            self.assertEqual(next(watch).kind, "ready")
            proxy.stop()
            stale = next(watch)
            self.assertEqual((stale.kind, stale.cause.code), ("stale", "no-reply"))
            self.kv.put(self.prefix, "missed")
            with ThreadPoolExecutor() as threads, mock.patch("kvorum._call.backoff", return_value=0.01) as backoff:
                events = threads.submit(lambda: [next(watch).kind, next(watch).kind])
                until(lambda: backoff.call_count > 3 or events.done())
                proxy.start()
                self.assertEqual(events.result(), ["put", "ready"])

    def test_a_lock_is_lost_at_its_deadline_although_no_timer_has_run(self):
        with self.assertRaises(kvorum.LockLost), self.client().lock(self.prefix + "a", ttl=3600) as lock:
            self.assertFalse(lock.wait_lost(0.01))
            with mock.patch("kvorum._lease.time", monotonic=lambda: time.monotonic() + 0.9 * 3600):
                self.assertTrue(lock.lost)
            self.assertTrue(lock.wait_lost())

    def test_a_waiter_watches_instead_of_polling(self):
        def wait():
            with self.client().lock(self.prefix + "a"):
                pass

        def count(path):
            return sum(request.target.startswith(path) for _, request in requests)

        with ThreadPoolExecutor() as threads, self.kv.lock(self.prefix + "a"), recorded_requests() as requests:
            waiter = threads.submit(wait)
            until(lambda: count("/v1/kv/" + self.prefix.replace(":", "%3A") + "lock%3Aa%2Fqueue") >= 2)  # a renewal
            self.assertGreater(count("/v1/watch"), 0)
            self.assertLess(count("/v1/kv?prefix="), 4)
        waiter.result()


class AsyncFailures(WithAsyncClient, Failures):
    pass
