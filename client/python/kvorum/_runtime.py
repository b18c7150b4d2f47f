"""What the shared code needs from threads or from asyncio.

All logic of this package is written once, as coroutines that wait only through a Runtime. AsyncClient runs them on an
event loop (_event_loop.py), and Client runs them in the calling thread (_threads.py). In both cases only one coroutine
of a session runs at a time, and others can run only at an `await`. So the shared code needs no locks.

Times are in seconds. A deadline is a value of time.monotonic.
"""

import ssl
from abc import ABC, abstractmethod
from collections.abc import Callable, Coroutine
from typing import Any

Callback = Callable[[], object]
Task = Coroutine[Any, Any, None]


class Signal(ABC):
    """A flag that is set once, and for which coroutines can wait."""

    @abstractmethod
    def set(self) -> None:
        """Set the flag, and wake all waiters."""

    @abstractmethod
    def is_set(self) -> bool:
        """Report whether the flag is set."""

    @abstractmethod
    async def wait(self, timeout: float) -> bool:
        """Wait for the flag, and report whether it is set. The timeout may be negative or infinite."""


class Stream(ABC):
    """A TCP connection, with or without TLS. Its coroutines raise OSError, which includes TimeoutError."""

    @abstractmethod
    async def connect(self, host: str, port: int, tls: ssl.SSLContext | None, timeout: float) -> None:
        """Establish the connection."""

    @abstractmethod
    async def send(self, data: bytes, timeout: float) -> None:
        """Send all of the data."""

    @abstractmethod
    async def receive(self, timeout: float) -> bytes:
        """Return the next bytes, or b"" at the end. The stream remains usable after a TimeoutError."""

    @abstractmethod
    def is_quiet(self) -> bool:
        """Report whether the connection is open and has no unread bytes. Close the stream if it is not."""

    @abstractmethod
    def close(self) -> None:
        """Close the connection, and end the call that waits for it. In a forked child, leave it to the parent."""


class Runtime(ABC):
    """Creates signals, streams and background tasks."""

    def __init__(self) -> None:
        self._tasks: set[Signal] = set()

    @abstractmethod
    def signal(self) -> Signal:
        """Return a signal that is not set."""

    @abstractmethod
    def stream(self) -> Stream:
        """Return a stream that is not connected yet."""

    @abstractmethod
    def call_from_outside(self, callback: Callback) -> None:
        """Run a callback between the steps of the coroutines. Any thread and any finalizer may call this."""

    @abstractmethod
    def is_usable(self) -> bool:
        """Report whether coroutines can still run, which they cannot in a forked child or on a closed event loop."""

    @abstractmethod
    def is_cancelling(self) -> bool:
        """Report whether the caller is being cancelled. The program may then end before a new task has run."""

    @abstractmethod
    def _start(self, task: Task, on_end: Callback) -> None:
        """Run a task in the background, and call on_end afterwards."""

    def spawn(self, task: Task, on_end: Callback | None = None) -> Signal:
        """Run a task in the background, and return a signal that is set when the task has ended.

        Unlike a `finally` in the task, on_end also runs if asyncio cancels the task before its first step.
        """
        ended = self.signal()

        def end() -> None:
            self._tasks.discard(ended)
            ended.set()
            if on_end:
                on_end()

        self._start(task, end)
        self._tasks.add(ended)
        return ended

    async def join(self) -> None:
        """Wait until all background tasks have ended."""
        while self._tasks:
            await next(iter(self._tasks)).wait(float("inf"))


class Stop:
    """A request to end some work, like the cancellation of a context in Go.

    asyncio's cancellation cannot serve for this, because threads do not have it, and because closing a client must
    not cancel the tasks of the application.
    """

    def __init__(self) -> None:
        self.is_set = False
        self._callbacks: set[Callback] = set()

    def set(self) -> None:
        self.is_set = True
        while self._callbacks:
            self._callbacks.pop()()

    def add(self, callback: Callback) -> None:
        """Call the callback when the stop is set, or at once if it is set already."""
        if self.is_set:
            callback()
        else:
            self._callbacks.add(callback)

    def remove(self, callback: Callback) -> None:
        self._callbacks.discard(callback)

    async def wait_for(self, signal: Signal, timeout: float) -> None:
        """Wait for a signal. The stop ends the wait by setting the signal, so nobody else may wait for that signal."""
        self.add(signal.set)
        try:
            await signal.wait(timeout)
        finally:
            self.remove(signal.set)
