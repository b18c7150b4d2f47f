"""The runtime of the blocking client.

A call runs its coroutine in the calling thread, without an event loop. Handing each call to a loop in another thread
would more than double the CPU time of a get. When a coroutine has to wait, it yields a blocking function, which
ThreadRuntime.run calls without holding the session's mutex.
"""

import os
import socket
import ssl
import sys
import threading
import types
from collections.abc import Callable, Coroutine, Generator
from contextlib import suppress
from typing import Any, TypeVar

from ._runtime import Callback, Runtime, Signal, Stream, Task

T = TypeVar("T")

RECEIVE_BYTES = 64 << 10


@types.coroutine
def _block(function: Callable[..., T], *arguments: object) -> Generator[object, T, T]:
    return (yield function, arguments)


def current_owner() -> tuple[int, bool]:
    """Return a value that changes when all other threads vanish: at a fork, and when the interpreter exits.

    One of those threads may have held the mutex of a runtime, so that runtime must not be used afterwards.
    """
    return os.getpid(), sys.is_finalizing()


class ThreadRuntime(Runtime):
    def __init__(self) -> None:
        super().__init__()
        self._owner = current_owner()
        # The mutex is reentrant, because a finalizer may interrupt the thread that holds it.
        self._mutex = threading.RLock()

    def run(self, coroutine: Coroutine[Any, Any, T]) -> T:
        """Run a coroutine to its end in this thread. A KeyboardInterrupt is raised inside the coroutine."""
        if not self._release_if_held():
            return self._drive(coroutine)
        # A signal handler has interrupted a step of another call, and may close the client. If this thread kept the
        # mutex, the handler would wait for ever for the background tasks.
        try:
            return self.run(coroutine)
        finally:
            self._mutex.acquire()

    def _release_if_held(self) -> bool:
        try:
            self._mutex.release()
        except RuntimeError:
            return False
        return True

    def _drive(self, coroutine: Coroutine[Any, Any, T]) -> T:
        resume: Callable[[Any], Any] = coroutine.send
        value: object = None
        while True:
            try:
                with self._mutex:
                    function, arguments = resume(value)
                value = function(*arguments)
                resume = coroutine.send
            except StopIteration as end:
                result: T = end.value
                return result
            except BaseException as error:
                if coroutine.cr_frame is None:  # the coroutine itself has raised the error
                    value = None  # the error refers to this frame, so this frame must not refer to the error
                    raise
                value = error
                resume = coroutine.throw

    def signal(self) -> Signal:
        return ThreadSignal()

    def stream(self) -> Stream:
        return SocketStream()

    def call_from_outside(self, callback: Callback) -> None:
        if self.is_usable():
            with self._mutex:
                callback()

    def is_usable(self) -> bool:
        return self._owner == current_owner()

    def is_cancelling(self) -> bool:
        return False

    def _start(self, task: Task, on_end: Callback) -> None:
        def work() -> None:
            try:
                self.run(task)
            finally:
                self.call_from_outside(on_end)

        try:
            if sys.is_finalizing():  # Python 3.11 would wait for ever for the new thread
                raise RuntimeError("no thread can be started while the interpreter exits")
            threading.Thread(target=work, name="kvorum", daemon=True).start()
        except RuntimeError:  # the system has no more threads, or the interpreter is exiting
            task.close()
            on_end()
            raise


class ThreadSignal(Signal):
    def __init__(self) -> None:
        self._event = threading.Event()

    def set(self) -> None:
        self._event.set()

    def is_set(self) -> bool:
        return self._event.is_set()

    async def wait(self, timeout: float) -> bool:
        return await _block(self._event.wait, None if timeout > threading.TIMEOUT_MAX else timeout)


class SocketStream(Stream):
    def __init__(self) -> None:
        self._process = os.getpid()
        self._socket: socket.socket | None = None
        self._is_closed = False
        self._is_busy = False

    async def connect(self, host: str, port: int, tls: ssl.SSLContext | None, timeout: float) -> None:
        addresses = await _block(socket.getaddrinfo, host, port, 0, socket.SOCK_STREAM)
        for number, (family, kind, protocol, _, address) in enumerate(addresses, start=1):
            try:
                self._socket = socket.socket(family, kind, protocol)
                await self._use(self._socket.connect, address, timeout / len(addresses))
                break
            except OSError:
                if self._socket:
                    self._socket.close()
                if number == len(addresses):
                    raise
        connected = self._open_socket()
        connected.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self._socket = tls.wrap_socket(connected, server_hostname=host, do_handshake_on_connect=False)
            await self._use(self._socket.do_handshake, False, timeout)

    async def send(self, data: bytes, timeout: float) -> None:
        await self._use(self._open_socket().sendall, data, timeout)

    async def receive(self, timeout: float) -> bytes:
        return await self._use(self._open_socket().recv, RECEIVE_BYTES, timeout)

    def is_quiet(self) -> bool:
        try:
            connected = self._open_socket()
            connected.settimeout(0)
            connected.recv(1)
        except OSError as error:
            return isinstance(error, (BlockingIOError, ssl.SSLWantReadError))
        return False

    def close(self) -> None:
        self._is_closed = True
        if self._socket is None:
            return
        if self._process == os.getpid():
            with suppress(OSError):
                # This wakes a thread that waits for the socket. SSLSocket.shutdown would also take the TLS state away
                # from that thread.
                socket.socket.shutdown(self._socket, socket.SHUT_RDWR)
        if not self._is_busy:  # otherwise the waiting thread could use a descriptor that now belongs to another file
            self._socket.close()

    def _open_socket(self) -> socket.socket:
        if self._socket is None or self._is_closed:
            raise ConnectionAbortedError("the connection was closed")
        return self._socket

    async def _use(self, method: Callable[[Any], T], argument: object, timeout: float) -> T:
        used = self._open_socket()
        used.settimeout(timeout)
        self._is_busy = True
        try:
            return await _block(method, argument)
        finally:
            self._is_busy = False
            if self._is_closed:
                used.close()
