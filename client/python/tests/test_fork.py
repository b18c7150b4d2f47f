"""A forked child has its own connections and writers. Locks and running watches stay with the parent."""

import asyncio
import gc
import os
import signal
import threading
import traceback
from contextlib import contextmanager

import kvorum
from support import PATIENCE, Case, connect, settle, transport_of


def start_child(work, *args):
    if pid := os.fork():
        return pid
    try:
        signal.alarm(PATIENCE)
        work(*args)
    except BaseException:
        traceback.print_exc()
        os._exit(1)
    os._exit(0)


@contextmanager
def in_the_middle_of_a_call(kv):
    """Let another thread hold the mutex of the client."""
    is_held = threading.Event()
    may_go_on = threading.Event()

    def hold():
        is_held.set()
        may_go_on.wait()

    thread = threading.Thread(target=transport_of(kv).runtime.call_from_outside, args=[hold])
    thread.start()
    is_held.wait()
    try:
        yield
    finally:
        may_go_on.set()
        thread.join()


class Fork(Case):
    def await_child(self, pid):
        self.assertEqual(os.waitpid(pid, 0)[1], 0, "a child has failed")

    def test_children_use_their_own_connections_and_writers(self):
        proxy = self.proxy()
        kv = self.client([proxy.url])

        def work(name):
            for count in range(1, 21):
                self.assertEqual(kv.increment(self.prefix + name), count)
                self.assertEqual(kv.get(self.prefix + name).text, str(count))
            kv.close()

        kv.put(self.prefix, "parent")
        settle(kv)
        parents = proxy.open_links()
        for link in parents:
            link.passes_replies.clear()
        with in_the_middle_of_a_call(kv):
            children = [start_child(work, name) for name in "abc"]
        for pid in children:
            self.await_child(pid)
        for link in parents:
            self.assertTrue(link.is_open and not link.withheld_reply.is_set())
            link.thaw()
        self.assertEqual(kv.get(self.prefix).text, "parent")

    def test_a_watch_stays_with_the_parent(self):
        proxy = self.proxy()
        kv = self.client([proxy.url])
        watches = [kv.watch(key=self.prefix)]

        def work():
            self.assertRaises(RuntimeError, next, watches[0])
            watches[0].close()
            watches.clear()
            kv.close()

        self.assertEqual(next(watches[0]).kind, "ready")
        self.kv.put(self.prefix, "new")
        with in_the_middle_of_a_call(kv):
            pid = start_child(work)
        self.await_child(pid)
        self.assertEqual(next(watches[0]).item.text, "new")
        self.assertTrue(proxy.links[0].is_open)

    def test_a_lock_stays_with_the_parent(self):
        block = self.kv.lock(self.prefix + "a")

        def work():
            self.assertTrue(lock.lost and lock.wait_lost())
            self.assertRaises(kvorum.LockLost, block.__exit__, None, None, None)
            self.kv.close()

        with block as lock:
            with in_the_middle_of_a_call(self.kv):
                pid = start_child(work)
            self.await_child(pid)
            self.assertTrue(self.kv.transact(compare=[lock.condition], then=[kvorum.Get(self.prefix)]).succeeded)

    def test_a_child_leaves_the_event_loop_of_its_parent_alone(self):
        kv = connect(kvorum.AsyncClient)

        async def in_child(watch):
            await kv.put(self.prefix, "child")
            with self.assertRaisesRegex(RuntimeError, "before a fork"):
                await anext(watch)
            await watch.aclose()
            await kv.aclose()
            gc.collect()

        async def in_parent():
            async with kv, kv.lock(self.prefix + "a"), kv.watch(key=self.prefix) as watch:
                await anext(watch)
                self.await_child(start_child(lambda: asyncio.run(in_child(watch))))
                self.assertEqual((await anext(watch)).item.text, "child")

        asyncio.run(in_parent())
