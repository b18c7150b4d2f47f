"""The queue of a lock. It has the same tickets as that of the Go package client/lock, which describes the rules."""

import math
import re
import secrets
import time
from contextlib import suppress

from ._call import Call, Purpose
from ._errors import KvorumError
from ._http import Query
from ._limiter import Limiter
from ._listing import fetch_page
from ._operations import Checked, Delete, Operation, Put
from ._outcome import Outcome
from ._runtime import Stop
from ._single import attempt_alone, outcome_of
from ._transport import Transport
from ._watch_stream import WatchStream

# Times are in seconds.
TICKET_TTL = 5.0
# Listing the queue needs all shards, but a lock must keep working as long as its own shard works.
QUEUE_TIMEOUT = 2.0
# A waiter lists the queue again after this time, because the shard of the ticket that it watches may have failed.
RECHECK_INTERVAL = 10.0
RETRY_PAUSE = 0.25


class Waiter:
    """One caller in the queue of a lock. The queue only decides who tries next, so its errors are ignored."""

    def __init__(self, transport: Transport, watches: Limiter, key: bytes, stop: Stop) -> None:
        self.ahead = b""  # the ticket directly before this waiter in the last listing
        self.ticket = b""
        self._transport = transport
        self._watches = watches
        self._prefix = key + b"/queue/"
        self._stop = stop
        self._next_number = 0  # the number for a new ticket; 0 until the queue has been listed
        self._store_at = 0.0

    async def look(self) -> None:
        """List the queue. If that fails, nobody counts as ahead."""
        self.ahead = b""
        with suppress(KvorumError):
            earlier = [ticket for ticket in await self._list() if not self.ticket or ticket < self.ticket]
            self.ahead = max(earlier, default=b"")
            self._next_number = int(self.ahead[len(self._prefix) :][:12] or 0) + 1

    async def _list(self) -> list[bytes]:
        tickets = []
        cursor = None
        deadline = time.monotonic() + QUEUE_TIMEOUT
        while True:
            call = Call(deadline - time.monotonic(), self._stop, Purpose.LOCK_WAITER, Outcome())
            query: Query = {"prefix": self._prefix, "keys_only": True, "cursor": cursor}
            items, end = await fetch_page(self._transport, call, query)
            for item in items:
                if item.ttl and re.match(rb"\d{12}-", item.key_bytes[len(self._prefix) :]):
                    tickets.append(item.key_bytes)
            cursor = end.get("cursor")
            if not cursor:
                return tickets

    async def await_removal(self, key: bytes, deadline: float) -> None:
        """Join the queue, and wait until a key is absent. This may return early, so the caller must look again."""
        deadline = min(deadline, time.monotonic() + RECHECK_INTERVAL)
        await self._keep_place()
        # A waiter that gets no watch returns after the pause, and so polls.
        if not await self._watches.acquire(min(deadline, time.monotonic() + RETRY_PAUSE), self._stop):
            return
        watch = WatchStream(self._transport, {"key": key}, "", self._stop, QUEUE_TIMEOUT)
        try:
            await self._follow(watch, deadline)
        except KvorumError:
            await self._stop.wait_for(self._transport.runtime.signal(), min(RETRY_PAUSE, deadline - time.monotonic()))
        finally:
            watch.close()
            self._watches.release()

    async def _follow(self, watch: WatchStream, deadline: float) -> None:
        is_present = False
        while not self._stop.is_set and time.monotonic() < deadline:
            event = await watch.next_event(min(deadline, self._store_at if self.ticket else math.inf))
            if event is None:
                await self._keep_place()
            elif event.kind == "put":
                is_present = True
            elif event.kind != "ready" or not is_present:
                return

    async def _keep_place(self) -> None:
        if not self.ticket and self._next_number:
            self.ticket = self._prefix + f"{self._next_number:012}-{secrets.token_hex(16)}".encode()
        if self.ticket and time.monotonic() >= self._store_at and not self._stop.is_set:
            self._store_at = time.monotonic() + TICKET_TTL / 3
            await self._write(Put(self.ticket, "", ttl=TICKET_TTL))

    async def leave(self) -> None:
        if self.ticket:
            await self._write(Delete(self.ticket))

    async def _write(self, operation: Operation) -> None:
        checked = Checked(operation)
        # The waiter's stop must not end this call. An abandoned put could store the ticket after its deletion.
        call = Call(QUEUE_TIMEOUT, Stop(), Purpose.LOCK_WAITER, outcome_of(checked))
        call.lane = ("ticket", self._transport.discovery.shard_of(checked.key))
        with suppress(KvorumError):
            await self._transport.execute(call, lambda: attempt_alone(self._transport.sender, call, checked))
