import json
import math
import time
from collections import deque
from typing import Any

from ._call import MAX_SILENCE, MIN_TIMEOUT, Call, Purpose, backoff
from ._config import check_header_value
from ._errors import KvorumError, NotApplied
from ._events import Event, MessageReader
from ._failure import MALFORMED, Failure, from_problem, malformed
from ._http import Connection, Query, Request, target
from ._item import parse_item
from ._outcome import MISCONFIGURED, Outcome
from ._runtime import Stop
from ._transport import Transport

# Seconds. A watch that resumes within this time at its first attempt does not report the interruption.
STALE_AFTER = 2.0


class WatchStream:
    """The events of one watch, across its successive connections. It works only while next_event is called."""

    def __init__(self, transport: Transport, query: Query, after: str, parent: Stop, timeout: float) -> None:
        """`timeout` limits the attempts to get the first connection. `parent` closes the watch."""
        self._transport = transport
        self._target = target("/v1/watch", query)
        self._timeout = timeout
        self._id = after
        self._may_reset = not after and not query.get("from")
        self._events: deque[Event] = deque()
        self._error: KvorumError | None = None  # it ends the watch after the events
        self._has_events = False  # since the last reset
        self._is_ready = False  # the last of the events "ready", "stale" and "reset" was "ready"
        self._is_stale = False  # "stale" was reported, and no "ready" since
        self._stale_at = math.inf  # when to report the present interruption
        self._cause: KvorumError | None = None  # of the present interruption
        self._connection: Connection | None = None
        self._reader = MessageReader()
        self._was_connected = False
        self._failures = 0  # since the last progress
        self._silent_at = math.inf
        self._stop = Stop()
        self._parent = parent
        parent.add(self.close)

    def close(self) -> None:
        self._parent.remove(self.close)
        self._stop.set()
        self._disconnect()

    async def next_event(self, deadline: float = math.inf) -> Event | None:
        """Return the next event, or None if the watch is closed or the deadline has passed."""
        while not self._stop.is_set:
            if self._events:
                return self._events.popleft()
            if self._error:
                self.close()
                raise self._error
            if time.monotonic() >= self._stale_at:
                self._report_stale()
                continue
            if time.monotonic() >= deadline:
                break
            try:
                if self._connection:
                    await self._receive(self._connection, min(deadline, self._stale_at))
                else:
                    await self._connect(deadline)
            except NotApplied as error:
                self._disconnect()
                self._recover_from(error)
            except BaseException:  # the call was cancelled; a later call would resume the watch
                if self._connection:
                    self._disconnect()
                    self._interrupt(NotApplied("no-reply", "the wait for an event was cancelled", True))
                raise
        return None

    async def _connect(self, deadline: float) -> None:
        if self._failures > 1:
            await self._stop.wait_for(self._transport.runtime.signal(), backoff(self._failures))
        timeout = min(self._timeout, min(deadline, self._stale_at) - time.monotonic())
        call = Call(timeout, self._stop, Purpose.APPLICATION, Outcome())
        call.may_retry = self._stale_at == math.inf  # the first failure to resume is reported at once
        headers = f"Last-Event-ID: {self._id}\r\n" if self._id else ""
        request = Request("GET", self._target, headers)
        connection = await self._transport.retry(call, lambda: self._transport.sender.open_stream(call, request))
        self._connection = connection
        self._reader = MessageReader()
        self._was_connected = True
        self._silent_at = time.monotonic() + MAX_SILENCE
        if self._stop.is_set:
            self._disconnect()

    def _disconnect(self) -> None:
        if self._connection:
            self._connection.stream.close()
            self._connection = None

    async def _receive(self, connection: Connection, deadline: float) -> None:
        try:
            await self._read_messages(connection, deadline)
        except Failure as failure:
            if self._stop.is_set:
                return
            if failure.code != "watch-too-slow":  # that is not the fault of the node
                failure.endpoint = connection.endpoint
                self._transport.note_failure(self._transport.new_call(Outcome()), failure)
            # The watch was accepted, so another connection may succeed whatever has ended this one.
            raise NotApplied(failure.code, failure.detail, temporary=failure.code != "watch-gap") from None

    async def _read_messages(self, connection: Connection, deadline: float) -> None:
        if data := connection.response.take_body():
            self._silent_at = time.monotonic() + MAX_SILENCE
            self._transport.discovery.note_reply()
            try:
                for message in self._reader.feed(data):
                    self._handle(message)
            except MALFORMED as error:
                raise malformed(error) from None
            return
        if connection.response.is_complete:
            raise Failure("no-reply", f"{connection.endpoint}: the stream has ended")
        try:
            await connection.receive(max(min(deadline, self._silent_at) - time.monotonic(), MIN_TIMEOUT))
        except OSError as error:
            is_deadline = isinstance(error, TimeoutError) and time.monotonic() < self._silent_at
            if not is_deadline and not self._stop.is_set:
                raise self._transport.sender.note_broken(connection.endpoint, error, is_sent=True) from None

    def _handle(self, message: dict[str, str]) -> None:
        kind: Any = message.get("event")
        data = json.loads(message.get("data", "{}"))
        position = check_header_value("id", message["id"]) if message.get("id") else message.get("id", self._id)
        if kind in ("put", "deleted", "expired"):
            item = parse_item(data)
            previous = parse_item(data["previous"], item.key_bytes) if data.get("previous") else None
            self._events.append(Event(kind, item, previous, position))
            self._has_events = True
            if position != self._id:
                self._failures = 0  # a reader that is catching up must not lose time in the backoff
        self._id = position
        if kind == "ready":
            self._handle_ready()
        elif kind == "end":
            status = 410 if data["code"] == "watch-gap" else data.get("status", 503)
            raise from_problem(data, status, "not-applied")

    def _handle_ready(self) -> None:
        if not self._is_ready:
            self._events.append(Event("ready", id=self._id))
        self._has_events = True
        self._is_ready = True
        self._is_stale = False
        self._stale_at = math.inf
        self._failures = 0

    def _recover_from(self, error: NotApplied) -> None:
        """Prepare the next connection, unless the watch cannot go on."""
        if self._stop.is_set:
            return
        self._failures += 1
        if error.code == "watch-gap" and self._may_reset:
            self._id = ""
            self._stale_at = math.inf  # "reset" says more than "stale" would
            self._reset_if_needed()
        elif error.temporary and self._was_connected:
            self._interrupt(error)
        elif error.code in MISCONFIGURED and self._stale_at < math.inf:
            self._interrupt(error)  # the first attempt to resume has tried only one endpoint
        else:
            self._error = error

    def _interrupt(self, cause: KvorumError) -> None:
        self._cause = cause
        self._reset_if_needed()
        if self._stale_at < math.inf:
            self._report_stale()  # the first attempt to resume has failed
        elif not self._is_stale:
            self._stale_at = time.monotonic() + STALE_AFTER

    def _reset_if_needed(self) -> None:
        """Without a position, the next connection begins with the existing keys again."""
        if self._has_events and not self._id:
            self._has_events = False
            self._is_ready = False
            self._events.append(Event("reset"))

    def _report_stale(self) -> None:
        self._events.append(Event("stale", id=self._id, cause=self._cause))
        self._is_ready = False
        self._is_stale = True
        self._stale_at = math.inf
