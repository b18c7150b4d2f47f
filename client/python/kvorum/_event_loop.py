"""The runtime of the asynchronous client."""

import asyncio
import math
import os
import ssl
from contextlib import suppress
from typing import cast

from ._runtime import Callback, Runtime, Signal, Stream, Task

# A stream stops reading at this size, so that a watch with a slow reader does not fill the memory.
MAX_UNREAD_BYTES = 256 << 10


class LoopRuntime(Runtime):
    def __init__(self) -> None:
        super().__init__()
        self._process = os.getpid()
        self._loop = asyncio.get_running_loop()
        self._running: set[asyncio.Task[None]] = set()  # the loop itself has only weak references to tasks

    def signal(self) -> Signal:
        return LoopSignal(self._loop)

    def stream(self) -> Stream:
        return LoopStream(self._loop)

    def call_from_outside(self, callback: Callback) -> None:
        if self.is_usable():
            with suppress(RuntimeError):  # another thread has just closed the loop
                self._loop.call_soon_threadsafe(callback)

    def is_usable(self) -> bool:
        return self._process == os.getpid() and not self._loop.is_closed()

    def is_cancelling(self) -> bool:
        task = asyncio.current_task()
        return task is not None and task.cancelling() > 0

    async def join(self) -> None:
        await super().join()
        await asyncio.sleep(0)  # a transport closes its socket in the next iteration of the loop

    def _start(self, task: Task, on_end: Callback) -> None:
        running = self._loop.create_task(task, name="kvorum")
        self._running.add(running)
        running.add_done_callback(self._running.discard)
        running.add_done_callback(lambda _: on_end())


class LoopSignal(Signal):
    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._is_set = False
        self._waiters: dict[asyncio.Future[None], None] = {}  # a set that keeps the order

    def set(self) -> None:
        self._is_set = True
        for waiter in self._waiters:
            _wake(waiter)

    def is_set(self) -> bool:
        return self._is_set

    async def wait(self, timeout: float) -> bool:
        if self._is_set:
            return True
        waiter = self._loop.create_future()
        self._waiters[waiter] = None
        timer = None if timeout == math.inf else self._loop.call_later(timeout, _wake, waiter)
        try:
            await waiter
        finally:
            del self._waiters[waiter]
            if timer:
                timer.cancel()
        return self._is_set


def _wake(waiter: asyncio.Future[None]) -> None:
    if not waiter.done():
        waiter.set_result(None)


class LoopStream(Stream, asyncio.Protocol):
    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._process = os.getpid()
        self._loop = loop
        self._transport: asyncio.Transport | None = None
        self._connecting: asyncio.Timeout | None = None
        self._unread = bytearray()
        self._may_write = True
        self._has_ended = False
        self._changed = LoopSignal(loop)

    async def connect(self, host: str, port: int, tls: ssl.SSLContext | None, timeout: float) -> None:
        if self._has_ended:
            raise ConnectionAbortedError("the connection was closed")
        try:
            async with asyncio.timeout(timeout) as self._connecting:
                await self._loop.create_connection(lambda: self, host, port, ssl=tls)
        finally:
            self._connecting = None

    async def send(self, data: bytes, timeout: float) -> None:
        while not self._may_write and not self._has_ended:
            await self._await_change(timeout)
        if self._has_ended or self._transport is None:
            raise ConnectionResetError("the connection was closed")
        self._transport.write(data)

    async def receive(self, timeout: float) -> bytes:
        while not self._unread and not self._has_ended:
            await self._await_change(timeout)
        data = bytes(self._unread)
        self._unread.clear()
        if len(data) >= MAX_UNREAD_BYTES and self._transport and not self._has_ended:
            self._transport.resume_reading()
        return data

    def is_quiet(self) -> bool:
        return not self._has_ended and not self._unread

    def close(self) -> None:
        if self._process != os.getpid() or self._loop.is_closed():
            return  # a forked child shares the loop's epoll instance with its parent
        if self._connecting and not self._connecting.expired():
            self._connecting.reschedule(0)
        if self._transport and not self._has_ended:
            self._transport.abort()
        self._has_ended = True
        self._changed.set()

    async def _await_change(self, timeout: float) -> None:
        self._changed = LoopSignal(self._loop)
        if not await self._changed.wait(timeout):
            raise TimeoutError("timed out")

    # The event loop calls the remaining methods.

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        if self._has_ended:
            self._transport.abort()

    def data_received(self, data: bytes) -> None:
        was_reading = len(self._unread) < MAX_UNREAD_BYTES
        self._unread += data
        if was_reading and len(self._unread) >= MAX_UNREAD_BYTES and self._transport:
            self._transport.pause_reading()
        self._changed.set()

    def connection_lost(self, error: Exception | None) -> None:
        self._has_ended = True
        self._changed.set()

    def pause_writing(self) -> None:
        self._may_write = False

    def resume_writing(self) -> None:
        self._may_write = True
        self._changed.set()
