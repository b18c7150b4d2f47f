"""The watches that the application sees."""

from collections.abc import AsyncIterator, Callable, Iterator

from ._events import Event
from ._http import Query
from ._runtime import Runtime
from ._threads import ThreadRuntime
from ._transport import Transport
from ._watch_stream import WatchStream


class AsyncWatch(AsyncIterator[Event]):
    """An iterator of events, and a context manager that closes it. See AsyncClient.watch.

    Dropping the last reference closes it, too. Cancelling the wait for an event closes the connection, and the next
    wait resumes the watch.
    """

    def __init__(self, transport: Callable[[], Transport], query: Query, after: str) -> None:
        self._transport = transport
        self._query = query
        self._after = after
        # Nothing in the session points back to this object, so that dropping it calls __del__.
        self._started: tuple[Runtime, WatchStream] | None = None
        self._is_closed = False
        self._is_waiting = False

    async def __anext__(self) -> Event:
        event = await self._next_event()
        if event is None:
            raise StopAsyncIteration
        return event

    async def __aenter__(self) -> "AsyncWatch":
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    async def aclose(self) -> None:
        """End the iteration, also from another task."""
        self._is_closed = True
        if self._started and self._started[0].is_usable():
            self._started[1].close()

    def __del__(self) -> None:
        self._close_from_outside()

    def _close_from_outside(self) -> None:
        self._is_closed = True
        if self._started:
            runtime, stream = self._started
            runtime.call_from_outside(stream.close)

    def _runtime(self) -> Runtime:
        runtime = self._started[0] if self._started else self._transport().runtime
        if not runtime.is_usable():
            raise RuntimeError("this watch was started before a fork or on another event loop: start a new watch")
        return runtime

    async def _next_event(self) -> Event | None:
        if self._is_closed:
            return None
        runtime = self._runtime()
        if self._is_waiting:
            raise RuntimeError("another caller is waiting for the next event of this watch")
        if not self._started:
            transport = self._transport()
            self._started = runtime, WatchStream(transport, self._query, self._after, transport.stop, transport.timeout)
            if self._is_closed:  # another thread has closed the watch, and did not see the stream yet
                self._started[1].close()
        self._is_waiting = True
        try:
            return await self._started[1].next_event()
        finally:
            self._is_waiting = False


class Watch(Iterator[Event]):
    """An iterator of events, and a context manager that closes it. See Client.watch.

    Dropping the last reference closes it, too.
    """

    def __init__(self, watch: AsyncWatch) -> None:
        self._watch = watch

    def __next__(self) -> Event:
        if self._watch._is_closed:
            raise StopIteration
        runtime = self._watch._runtime()
        assert isinstance(runtime, ThreadRuntime)
        event = runtime.run(self._watch._next_event())
        if event is None:
            raise StopIteration
        return event

    def __enter__(self) -> "Watch":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """End the iteration, also from another thread."""
        self._watch._close_from_outside()
