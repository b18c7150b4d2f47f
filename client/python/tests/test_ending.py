"""Cancelling and closing release locks, tickets, watches and connections."""

import asyncio
import signal
import subprocess
import sys
import textwrap
import warnings
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

import kvorum
from kvorum._sender import MAX_REQUESTS_OF_LANE
from support import (
    PATIENCE,
    Case,
    WithAsyncClient,
    connect,
    eventually,
    settle,
    transport_of,
    until,
    with_loop,
    withheld_replies,
)

HOUR = 3600


class Closing(Case):
    def test_close_ends_everything(self):
        proxy = self.proxy()
        kv = self.client([proxy.url])

        def hold(name):
            with kv.lock(self.prefix + name, ttl=HOUR) as lock:
                lock.wait_lost()

        watch = kv.watch(key=self.prefix)
        next(watch)
        with ThreadPoolExecutor(4) as threads, self.kv.lock(self.prefix + "taken"):
            holder, *waiters = (threads.submit(hold, name) for name in ("free", "taken", "taken"))
            events = threads.submit(list, watch)
            until(lambda: self.kv.count(self.prefix) == 3)  # two locks and a ticket
            kv.close()
            self.assertEqual([item.key for item in self.kv.list(self.prefix)], [self.prefix + "lock:taken"])
            self.assertIsInstance(holder.exception(), (kvorum.LockLost, kvorum.NotApplied))
            self.assertEqual([waiter.exception().code for waiter in waiters], ["closed", "closed"])
            self.assertEqual(events.result(), [])
        until(lambda: not proxy.open_links())
        self.assertRaises(RuntimeError, kv.get, self.prefix)

    def test_a_write_in_flight_has_an_unknown_outcome_after_close(self):
        proxy = self.proxy()
        kv = self.client([proxy.url])
        settle(kv)
        with ThreadPoolExecutor() as threads, withheld_replies(proxy) as await_reply:
            write = threads.submit(kv.put, self.prefix, "")
            await_reply()
            kv.close()
            self.assertIsInstance(write.exception(), kvorum.UnknownOutcome)
            self.assertEqual(write.exception().code, "closed")

    def test_leaving_the_loop_closes_a_watch(self):
        proxy = self.proxy()
        kv = self.client([proxy.url])
        for _ in kv.watch(key=self.prefix):
            link = proxy.links[0]
            break
        until(lambda: not link.is_open)


class Interrupting(Case):
    def test_ctrl_c_is_not_swallowed_by_the_parser(self):
        settle(self.kv)
        with mock.patch("kvorum._http.Response.on_header", side_effect=KeyboardInterrupt):
            self.assertRaises(KeyboardInterrupt, self.kv.get, self.prefix)

    def test_interrupted_calls_do_not_use_up_the_connections(self):
        settle(self.kv)
        with mock.patch("kvorum._limiter.Limiter.release", side_effect=KeyboardInterrupt), warnings.catch_warnings():
            warnings.simplefilter("ignore", ResourceWarning)  # the garbage collector closes these connections
            for _ in range(MAX_REQUESTS_OF_LANE):
                self.assertRaises(KeyboardInterrupt, self.kv.count, self.prefix)
        self.assertEqual(self.kv.count(self.prefix), 0)


class AsyncClosing(WithAsyncClient, Closing):
    pass


class Cancelling(Case):
    async def hold(self, kv):
        async with kv.lock(self.prefix + "a", ttl=HOUR):
            await asyncio.Event().wait()

    async def cancel(self, task):
        task.cancel()
        with self.assertRaises(asyncio.CancelledError):
            await task

    @with_loop
    async def test_cancelled_waiters_and_holders_leave_no_keys(self):
        async with connect(kvorum.AsyncClient) as kv:
            tasks = [asyncio.create_task(self.hold(kv)) for _ in range(3)]
            await eventually(lambda: self.kv.count(self.prefix) == 2)  # the lock and a ticket
            for task in reversed(tasks):
                await self.cancel(task)
            self.assertEqual(self.kv.count(self.prefix), 0)
            self.assertEqual(kv._sessions.current().locks._lines, {})

    @with_loop
    async def test_a_lock_is_released_if_its_creation_was_in_flight(self):
        async with connect(kvorum.AsyncClient) as kv:
            transport = kv._transport()
            execute = transport.execute

            async def cancel_twice_then_execute(*arguments):
                transport.execute = execute
                for _ in range(2):
                    task.cancel()
                    await asyncio.sleep(0)
                return await execute(*arguments)

            transport.execute = cancel_twice_then_execute
            with self.kv.watch(prefix=self.prefix) as watch:
                next(watch)
                task = asyncio.create_task(self.hold(kv))
                await asyncio.wait([task])
                kinds = await asyncio.to_thread(lambda: [next(watch).kind, next(watch).kind])
        self.assertEqual(kinds, ["put", "deleted"])

    @with_loop
    async def test_a_call_that_is_cancelled_before_its_batch_is_sent_has_no_effect(self):
        async with connect(kvorum.AsyncClient) as kv:
            await kv.get(self.prefix)
            await eventually(lambda: transport_of(kv).discovery.table)
            calls = [asyncio.create_task(kv.increment(self.prefix, by)) for by in (1, 1, 1, 100, 1)]
            await asyncio.sleep(0)
            await self.cancel(calls.pop(3))
            self.assertEqual(max(await asyncio.gather(*calls)), 4)

    @with_loop
    async def test_a_watch_resumes_after_a_cancelled_wait(self):
        proxy = self.proxy()
        async with connect(kvorum.AsyncClient, [proxy.url]) as kv, kv.watch(key=self.prefix) as watch:
            await anext(watch)
            with self.assertRaises(TimeoutError):
                await asyncio.wait_for(anext(watch), 0.01)
            await eventually(lambda: not proxy.links[0].is_open)
            await kv.put(self.prefix, "new")
            self.assertEqual((await anext(event async for event in watch if event.kind == "put")).item.text, "new")

    @with_loop
    async def test_a_short_timeout_of_the_application_still_leaves_a_dead_connection(self):
        proxy = self.proxy()
        async with connect(kvorum.AsyncClient, [proxy.url]) as kv:
            await asyncio.gather(*(kv.count(self.prefix) for _ in range(8)))
            await eventually(lambda: not transport_of(kv).runtime._tasks)
            dead = proxy.open_links()
            with withheld_replies(proxy):
                with self.assertRaises(TimeoutError):
                    await asyncio.wait_for(kv.get(self.prefix), 0.6)
                await eventually(lambda: sum(link.is_open for link in dead) <= 1)


class Exiting(Case):
    def run_program(self, program, stop_with=None):
        """Run a program that prints a line when it holds a lock. It must end, and leave no key."""
        text = f"import asyncio, gc, signal, kvorum, support\nname = {self.prefix + 'a'!r}\n" + textwrap.dedent(program)
        text = f"import sys\nsys.path.append({str(Path(__file__).parent)!r})\n" + text
        with subprocess.Popen([sys.executable, "-Buc", text], stdout=subprocess.PIPE, stderr=subprocess.PIPE) as child:
            try:
                self.assertEqual(child.stdout.readline(), b"held\n")
                if stop_with:
                    child.send_signal(stop_with)
                _, errors = child.communicate(timeout=PATIENCE)
            finally:
                child.kill()  # otherwise the end of the block would wait for ever for a child that hangs
        self.assertEqual(self.kv.count(self.prefix), 0)
        return errors.decode()

    def test_ctrl_c_releases_a_lock(self):
        program = """
            signal.signal(signal.SIGINT, signal.default_int_handler)
            kv = support.connect()
            with kv.lock(name, ttl=3600):
                print("held")
                list(kv.watch(key=name))
        """
        self.assertTrue(self.run_program(program, signal.SIGINT).endswith("KeyboardInterrupt\n"))

    def test_a_program_ends_while_a_background_thread_is_in_a_step(self):
        program = """
            import threading, time
            kv = support.connect()
            watch = kv.watch(key=name)
            next(watch)
            is_in_step = threading.Lock()
            is_in_step.acquire()

            async def long_step(release, sleep):
                release()
                sleep(3600)

            # The thread must not refer to this module, because the watch would then never be finalized.
            long_step = type(long_step)(long_step.__code__, {})
            runtime = support.transport_of(kv).runtime
            runtime.spawn(long_step(is_in_step.release, time.sleep))
            is_in_step.acquire()
            print("held")
        """
        self.assertEqual(self.run_program(program), "")

    def test_the_end_of_asyncio_run_releases_a_lock(self):
        program = """
            async def hold(held):
                async with support.connect(kvorum.AsyncClient).lock(name, ttl=3600):
                    kvorum._discovery.MIN_INTERVAL = kvorum._discovery.MAX_INTERVAL = 0  # a round is due at the end
                    held.set()
                    await asyncio.Event().wait()

            async def main():
                held = asyncio.Event()
                task = asyncio.create_task(hold(held))
                await held.wait()
                print("held")

            asyncio.run(main())
            gc.collect()  # asyncio complains here about a task that has not ended
        """
        self.assertEqual(self.run_program(program), "")

    def test_a_signal_handler_can_close_the_client_in_the_middle_of_a_call(self):
        program = """
            kv = support.connect()
            signal.signal(signal.SIGTERM, lambda *_: (kv.close(), sys.exit()))

            class InterruptedGet(kvorum.Get):
                def _options(self):  # this runs in a step of the call
                    signal.raise_signal(signal.SIGTERM)

            kv.lock(name, ttl=3600).__enter__()
            print("held")
            kv.batch([InterruptedGet(name)])
        """
        self.assertEqual(self.run_program(program), "")

    def test_an_async_client_works_on_one_loop_after_another(self):
        program = """
            kv = support.connect(kvorum.AsyncClient)
            asyncio.run(kv.put(name, ""))
            print("held")
            asyncio.run(kv.delete(name))
        """
        self.assertEqual(self.run_program(program), "")
