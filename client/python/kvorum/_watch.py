import json
import os
import socket
import threading
from collections.abc import Generator, Iterator
from contextlib import closing, suppress
from dataclasses import dataclass, replace
from typing import Any, Literal

import httpx

from ._data import Item, parse_item, read_lines
from ._errors import NotApplied
from ._transport import Query, Request, Transport, backoff


@dataclass(frozen=True)
class Event:
    """An event of a watch. The item of "ready" and "reset" is empty.

    "ready": all keys that existed at the start of the watch have been delivered.
    "reset": changes were missed. Discard your copy of the keys. The current keys follow, then
    "ready".
    """

    kind: Literal["put", "deleted", "expired", "ready", "reset"]
    item: Item = Item(b"")
    previous: Item | None = None
    id: str = ""  # pass it as `after` to resume a watch; it may be empty before "ready"


class Watch(Iterator[Event]):
    """An iterator of events, and a context manager that closes it. See Client.watch."""

    def __init__(self, transport: Transport, query: Query, after: str) -> None:
        # Nothing points back to this object, so dropping it closes the connection at once.
        self._stream = Stream(transport, query, after)
        self._events = self._stream.events()

    def __next__(self) -> Event:
        if self._stream.is_inherited():
            raise RuntimeError("this watch was started before a fork: start a new watch")
        event = None if self._stream.closed.is_set() else next(self._events)
        if event is None or self._stream.closed.is_set():
            self._events.close()
            raise StopIteration
        return event

    def __enter__(self) -> "Watch":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """End the iteration, also from another thread."""
        if self._stream.is_inherited():
            return  # the connection belongs to the parent
        self._stream.close()
        with suppress(ValueError):  # another thread is iterating, and will notice the close
            self._events.close()


class Stream:
    """The events of one watch, across its successive connections."""

    def __init__(self, transport: Transport, query: Query, after: str) -> None:
        self._transport = transport
        self._query = query
        self._id = after
        self._may_reset = not after and not query["from"]
        self._has_events = self._is_ready = False  # since the last reset
        self.closed = threading.Event()
        self._socket: socket.socket | None = None
        self._process: int | None = None  # the process in which the iteration began

    def is_inherited(self) -> bool:
        """Say whether this process is a forked child, which would take its parent's events."""
        return self._process not in (None, os.getpid())

    def close(self) -> None:
        self.closed.set()
        if connection := self._socket:
            with suppress(OSError):  # it is closed already
                connection.shutdown(socket.SHUT_RDWR)

    def events(self) -> Generator[Event, None, None]:
        self._process = os.getpid()
        failures, was_connected = 0, False
        while not self.closed.is_set():
            try:
                with closing(self._connect()) as response:
                    was_connected = True
                    for event in self._read(response):
                        failures, self._has_events = 0, True
                        yield event
                if not self.closed.is_set():
                    self._transport.leave(response.url)
            except NotApplied as error:
                if error.code == "watch-gap" and self._may_reset:
                    self._id = ""
                elif not (was_connected and error.temporary or self.closed.is_set()):
                    raise
            if self._has_events and not self._id:
                self._has_events = self._is_ready = False
                yield Event("reset")
            failures += 1
            self.closed.wait(backoff(failures))

    def _connect(self) -> httpx.Response:
        # Keep this connection out of the pool, because close() shuts its socket down.
        headers = {"Connection": "close"} | ({"Last-Event-ID": self._id} if self._id else {})
        request = Request("GET", "/v1/watch", self._query, headers, stream=True, stop=self.closed)
        response = self._transport.call(request, lambda response: response)
        self._socket = response.extensions["network_stream"].get_extra_info("socket")
        return response

    def _read(self, response: httpx.Response) -> Iterator[Event]:
        for fields in read_messages(response):
            self._id = fields.get("id", self._id)
            kind, data = fields.get("event"), json.loads(fields.get("data", "{}"))
            if kind == "end" and data["code"] == "watch-gap":
                raise NotApplied(data["code"], data.get("detail", ""))
            if kind == "end" or self.closed.is_set():
                return
            if kind == "ready" and not self._is_ready:
                self._is_ready = True
                yield Event("ready", id=self._id)
            elif kind in ("put", "deleted", "expired"):
                item, old = parse_item(data), data.get("previous")
                previous = replace(parse_item(old), key_bytes=item.key_bytes) if old else None
                yield Event(fields["event"], item, previous, self._id)


def read_messages(response: httpx.Response) -> Iterator[dict[str, Any]]:
    """Yield the fields of each complete server-sent event, until the connection ends or breaks."""
    fields = {}
    with suppress(httpx.RequestError, OSError, ValueError):
        for line in read_lines(response):
            if line:
                name, _, value = line.partition(": ")
                fields[name] = value
            else:
                yield fields
                fields = {}
