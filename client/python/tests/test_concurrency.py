"""Many calls at once."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timezone
from unittest import mock

import kvorum
from kvorum._call import Purpose
from kvorum._sender import MAX_REQUESTS_OF_LANE
from support import PATIENCE, Case, connect, recorded_requests, settle, transport_of, with_loop


class Concurrency(Case):
    @with_loop
    async def test_10000_calls_at_once_share_few_requests_and_connections(self):
        proxy = self.proxy()
        keys = [f"{self.prefix}{number}" for number in range(5000)]
        async with connect(kvorum.AsyncClient, [proxy.url], timeout=100) as kv:
            with recorded_requests() as requests:
                results = await asyncio.gather(*(kv.increment(key) for key in keys * 2))
        self.assertEqual([sorted(pair) for pair in zip(results, results[5000:])], [[1, 2]] * 5000)
        self.assertLess(len(requests), 1000)
        self.assertLess(len(proxy.links), 200)
        self.kv.delete_prefix(self.prefix)

    @with_loop
    async def test_a_call_has_the_same_result_in_an_auto_batch_as_alone(self):
        end = datetime(2200, 1, 1, tzinfo=timezone.utc)

        async def story(key):
            revision = await kv.put(key, b"\xff\n", if_absent=True, expires_at=end)
            self.assertEqual(await kv.get(key), kvorum.Item(key.encode(), b"\xff\n", revision, expires_at=end))
            with self.assertRaises(kvorum.ConditionFailed) as failed:
                await kv.put(key, "", if_absent=True)
            self.assertEqual(failed.exception.revision, revision)
            self.assertGreater(await kv.expire(key, ttl=3600, if_revision=revision), revision)
            self.assertEqual(round((await kv.get(key)).ttl / 600), 6)
            await kv.expire(key)
            self.assertIsNone((await kv.get(key)).ttl)
            self.assertEqual([await kv.delete(key), await kv.delete(key), await kv.get(key)], [True, False, None])
            await kv.put(key, "x" * 20_000)  # too large for an auto-batch
            self.assertEqual((await kv.get(key)).text, "x" * 20_000)

        async with connect(kvorum.AsyncClient) as kv:
            with recorded_requests() as requests:
                await asyncio.gather(*(story(f"{self.prefix}{number}a") for number in range(30)))
        batches = b"".join(request.body for _, request in requests if request.target == "/v1/batch?auto=true")
        for op in b"get", b"put", b"expiry", b"delete":
            self.assertIn(b'"op":"%s"' % op, batches)
        self.assertNotIn(b"x" * 20_000, batches)

    @with_loop
    async def test_calls_that_cannot_be_batched_share_few_connections(self):
        proxy = self.proxy()
        async with connect(kvorum.AsyncClient, [proxy.url]) as kv:
            await asyncio.gather(*(kv.count(self.prefix) for _ in range(300)))
        self.assertLessEqual(len(proxy.links), 2 * MAX_REQUESTS_OF_LANE)

    def test_threads_share_requests(self):
        settle(self.kv)
        with recorded_requests() as requests, ThreadPoolExecutor(64) as threads:
            sums = list(threads.map(self.kv.increment, [self.prefix] * 1000))
        self.assertEqual(sorted(sums), list(range(1, 1001)))
        self.assertLess(len(requests), 1000)

    def test_locks_work_while_calls_have_all_connections_and_writers(self):
        settle(self.kv)
        transport = transport_of(self.kv)
        transport.sender._purposes[Purpose.APPLICATION]._free = 0
        for shard in range(256):
            transport._writers[Purpose.APPLICATION, ("write", shard)]._limiter._free = 0
        with self.kv.lock(self.prefix + "a", ttl=3600), mock.patch.object(transport, "timeout", 0.05):
            self.assertRaises(kvorum.NotApplied, self.kv.get, self.prefix)
            self.assertRaises(kvorum.NotApplied, self.kv.put, self.prefix, "")
        self.assertEqual(self.client().count(self.prefix), 0)

    def test_a_shard_that_has_all_its_connections_and_writers_delays_no_other(self):
        settle(self.kv)
        transport = transport_of(self.kv)
        stuck, other = (self.prefix + name for name in "ab")
        shard = transport.discovery.shard_of(stuck.encode())
        transport.sender._lanes[Purpose.APPLICATION, ("read", shard)]._free = 0
        transport._writers[Purpose.APPLICATION, ("write", shard)]._limiter._free = 0
        with mock.patch.object(transport, "timeout", 0.05):
            self.assertRaises(kvorum.NotApplied, self.kv.get, stuck)
            self.assertRaises(kvorum.NotApplied, self.kv.put, stuck, "")
        self.assertIsNone(self.kv.get(other))
        self.assertEqual(self.kv.increment(other), 1)

    def test_a_slow_generator_does_not_block_other_threads(self):
        def operations():
            threads.submit(self.kv.get, self.prefix).result(PATIENCE)
            yield kvorum.Get(self.prefix)

        with ThreadPoolExecutor() as threads:
            self.kv.batch(operations())
            self.kv.transact(then=operations())

    @with_loop
    async def test_waiters_of_one_client_get_a_lock_in_order_over_few_connections(self):
        proxy = self.proxy()
        turns = []

        async def request(number):
            async with kv.lock(self.prefix + "a"):
                turns.append(number)
                await kv.increment(self.prefix + "done")
                self.assertEqual(turns[-1], number)
                self.assertLess(len(proxy.open_links()), 15)

        async with connect(kvorum.AsyncClient, [proxy.url]) as kv:
            await asyncio.gather(*map(request, range(40)))
        self.assertEqual(turns, list(range(40)))
