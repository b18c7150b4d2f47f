"""Batches, prefixes, durations, items and secrets."""

import json
import logging
import pickle
from datetime import timedelta

import kvorum
from kvorum import Delete, Get, Increment, Item, Put
from kvorum._table import Table
from support import Case, WithAsyncClient, recorded_requests


class Calls(Case):
    def test_each_operation_of_a_batch_has_its_own_outcome(self):
        a, b, c = (self.prefix + name for name in "abc")
        kv = self.client()
        operations = [Put(a, b"\xff"), Put(a, "2", if_absent=True), Get(a), Increment(b, 5), Get(c), Delete(c)]
        put, refused, read, increment, absent, not_deleted = kv.batch(operations)
        self.assertEqual((put.outcome, read.item), ("applied", Item(a.encode(), b"\xff", put.item.revision)))
        self.assertEqual((refused.outcome, refused.error.revision), ("not-applied", put.item.revision))
        self.assertEqual(increment.item.text, "5")
        self.assertEqual(absent, kvorum.BatchResult("applied"))
        self.assertEqual((not_deleted.outcome, not_deleted.error.code), ("not-applied", "not-found"))
        self.assertEqual(kv.batch([]), [])
        self.assertRaises(kvorum.NotApplied, self.client(["http://127.0.0.1:2"], timeout=0.1).batch, operations)

    def test_delete_prefix(self):
        kv = self.client()
        kv.batch(Put(self.prefix + name, "") for name in ("a/1", "a/2", "b"))
        self.assertEqual(kv.delete_prefix(self.prefix + "a/"), 2)
        self.assertEqual([item.key for item in kv.list(self.prefix)], [self.prefix + "b"])
        self.assertRaises(ValueError, kv.delete_prefix, "")

    def test_bounded_reads(self):
        kv = self.client()
        with recorded_requests() as requests:
            self.assertIsNone(kv.get(self.prefix, max_stale=timedelta(milliseconds=1100)))
            self.assertEqual(list(kv.list(self.prefix, max_stale=1.1)), [])
            self.assertEqual(kv.count(self.prefix, max_stale=1.1), 0)
        bounded = {
            request.target for _, request in requests if "consistency=bounded&max_stale=1100ms" in request.target
        }
        self.assertEqual(len(bounded), 3)

    def test_durations_may_be_timedeltas(self):
        hour = timedelta(hours=1)
        kv = self.client(timeout=timedelta(seconds=30))
        kv.put(self.prefix + "a", "", ttl=hour)
        kv.increment(self.prefix + "b", ttl=hour)
        kv.transact(then=[Put(self.prefix + "c", "", ttl=hour), Put(self.prefix + "d", "")])
        kv.expire(self.prefix + "d", ttl=hour)
        with kv.lock(self.prefix + "e", ttl=hour, wait=hour):
            self.assertEqual([round(item.ttl / 600) for item in kv.list(self.prefix)], [6] * 5)
        self.assertRaises(ValueError, kv.batch, [Put(self.prefix, "", ttl=timedelta())])  # a line would never expire

    def test_nothing_is_logged(self):
        proxy = self.proxy()
        kv = self.client([proxy.url], timeout=5)
        with self.assertLogs(level=logging.DEBUG) as logs:
            logging.debug("the test has begun")
            kv.put(self.prefix + "5ec2e7", "5ec2e7")
            proxy.stop()
            with self.assertRaises(kvorum.NotApplied) as failed:
                self.client([proxy.url], timeout=0.1).get(self.prefix + "5ec2e7")
        self.assertNotIn("5ec2e7", str(logs.output) + str(failed.exception))


class AsyncCalls(WithAsyncClient, Calls):
    pass


class Values(Case):
    def test_a_token_is_not_shown(self):
        for kind in kvorum.Client, kvorum.AsyncClient:
            self.assertEqual(repr(kind("https://kv1:8080", token="5ec2e7")), f"{kind.__name__}('https://kv1:8080')")
            for arguments in {"token": "5ec2e7\r\nX: y"}, {"endpoints": "https://:5ec2e7@kv1"}:
                with self.assertRaises(ValueError) as refused:
                    kind(**arguments)
                self.assertNotIn("5ec2e7", str(refused.exception))

    def test_arguments_cannot_add_headers(self):
        self.assertRaises(ValueError, self.kv.put, self.prefix, "", idempotency_key="a\r\nIf-Match: *")
        self.assertRaises(ValueError, self.kv.watch, key=self.prefix, after="a\r\nX: y")

    def test_items_print_and_serialize_readably(self):
        item = Item("é".encode(), b"\xff", 7, ttl=1.5)
        self.assertEqual(str(item), r"Item(key='é', value=b'\xff', revision=7, ttl=1.5)")
        expected = {"key": "é", "value_base64": "/w==", "revision": 7, "ttl_ms": 1500}
        self.assertEqual(json.loads(json.dumps(item.to_dict())), expected)
        self.assertEqual(kvorum.Event("put", item).to_dict(), {"kind": "put", "item": expected})
        self.assertEqual(pickle.loads(pickle.dumps(item)), item)

    def test_the_shard_in_a_divided_slot_depends_on_the_crc32c(self):
        # The CRC-32C of "123456789" is 0xE3069283.
        parts = [{"first_bucket": bucket, "shard": shard} for shard, bucket in enumerate([0, 0x83, 0x84])]
        table = Table({"epoch": 1, "version": 1, "slots": [7] * 256, "divisions": [{"slots": [57], "parts": parts}]})
        self.assertEqual((table.shard_of(b"123456789"), table.shard_of(b"12345678")), (1, 7))

    def test_both_clients_have_the_same_calls(self):
        def calls(kind):
            return {name for name in dir(kind) if not name.startswith("_")}

        self.assertEqual(calls(kvorum.Client) ^ calls(kvorum.AsyncClient), {"close", "aclose"})
