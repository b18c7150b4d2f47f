"""Combines concurrent calls into batches. The rules are under "Auto-batches" in client/DESIGN.md of the repository."""

import time
from collections import defaultdict
from dataclasses import dataclass, replace

from ._batch import batch_request, parse_result, read_results
from ._call import Call, Purpose
from ._config import Endpoint
from ._data import Json, encode_json
from ._failure import Failure
from ._http import Request, Response
from ._item import Item
from ._operations import Checked
from ._outcome import Outcome
from ._runtime import Stop
from ._sender import not_sent
from ._single import attempt_alone
from ._transport import Transport

QUEUE_DEPTH = 2  # with this many requests of a queue in flight, further calls join a batch
MAX_WAIT = 0.01  # seconds that a batch waits for the end of one of these requests
FULL_BATCH_CALLS = 512
FULL_BATCH_BYTES = 256 << 10
MAX_VALUE_BYTES = 16 << 10  # a larger value would delay the other calls of its batch
REFUSAL_PAUSE = 10.0  # seconds without batches after a proxy has refused one


class Queue:
    """The reads or the writes for one shard at one endpoint."""

    def __init__(self) -> None:
        self.in_flight = 0
        self.open_batch: AutoBatch | None = None

    def end_request(self) -> None:
        self.in_flight -= 1
        if self.open_batch:
            self.open_batch.due.set()


class AutoBatcher:
    def __init__(self, transport: Transport) -> None:
        self._transport = transport
        self._queues: dict[tuple[Endpoint | None, int | None, bool], Queue] = defaultdict(Queue)
        self._paused_until = 0.0

    def reset_queues(self) -> None:
        """Give later calls new queues. Calls that have begun keep using the old queues."""
        self._queues.clear()

    async def attempt(self, call: Call, operation: Checked) -> Item:
        """Make one attempt, alone or in a batch. Raise Failure if it fails."""
        transport = self._transport
        shard = transport.discovery.shard_of(operation.key)
        queue = self._queues[call.endpoint, shard, operation.is_write]
        if shard is None and queue.in_flight >= QUEUE_DEPTH:
            # Without this wait, a burst at the start of a program would be sent as single requests.
            await transport.discovery.await_first_table(call.time_left() / 2)
            shard = transport.discovery.shard_of(operation.key)
            queue = self._queues[call.endpoint, shard, operation.is_write]
        call.lane = ("write" if operation.is_write else "read", shard)
        if queue.in_flight < QUEUE_DEPTH and not queue.open_batch:
            queue.in_flight += 1
            try:
                return await attempt_alone(transport.sender, call, operation)
            finally:
                queue.end_request()
        if shard is not None and len(operation.value) <= MAX_VALUE_BYTES and time.monotonic() >= self._paused_until:
            if item := await self._attempt_in_batch(queue, call, operation):
                return item
        call.lane = ("alone", shard)  # these requests may be slow, and must not keep the batches from being sent
        return await attempt_alone(transport.sender, call, operation)

    async def _attempt_in_batch(self, queue: Queue, call: Call, operation: Checked) -> Item | None:
        """Return None if the operation was not executed, and must be sent alone."""
        batch = queue.open_batch or AutoBatch(self._transport, queue, call)
        try:
            return await batch.attempt(call, operation)
        except Failure as failure:
            if failure.code == "send-alone" and not failure.may_be_applied:
                return None
            if not batch.is_refused():
                raise
            # A proxy may restrict paths or sizes, and still accept single requests.
            self._paused_until = time.monotonic() + REFUSAL_PAUSE
            if failure.may_be_applied:
                call.outcome.add(failure)
            return None


@dataclass(eq=False, slots=True)
class Member:
    """The attempt of one call in a batch."""

    call: Call
    key: bytes
    line: bytes
    is_sent: bool = False
    result: Item | Failure | None = None


class AutoBatch:
    """One request with one attempt of each of several calls. Each call decides on its own about another attempt."""

    def __init__(self, transport: Transport, queue: Queue, first: Call) -> None:
        self.due = transport.runtime.signal()
        self._transport = transport
        self._queue = queue
        self._members: dict[Member, None] = {}  # those whose callers still wait, in order
        self._sent: list[Member] = []
        self._bytes = 0
        self._failure: Failure | None = None  # of the whole request
        self._stop = Stop()
        self._call = Call(transport.timeout, self._stop, Purpose.APPLICATION, Outcome())
        self._call.lane = first.lane
        self._call.endpoint = first.endpoint
        self._ended = transport.runtime.spawn(self._send(), self._end)
        queue.open_batch = self
        transport.stop.add(self._stop.set)

    def is_refused(self) -> bool:
        return self._failure is not None and 400 <= self._failure.status < 500 and self._failure.status != 429

    async def attempt(self, call: Call, operation: Checked) -> Item:
        member = Member(call, operation.key, encode_json(operation.fields(call.outcome.identity)))
        self._members[member] = None
        self._bytes += len(member.line)
        self._call.deadline = max(self._call.deadline, call.deadline)
        self._call.timeouts = max(self._call.timeouts, call.timeouts)
        if len(self._members) >= FULL_BATCH_CALLS or self._bytes >= FULL_BATCH_BYTES:
            self._leave_queue()
        try:
            await self._ended.wait(call.time_left())
        finally:
            del self._members[member]
            if not self._members:
                self._leave_queue()
                self._stop.set()
        if isinstance(member.result, Item):
            return member.result
        if member.result:
            raise member.result
        if self._failure:
            raise replace(self._failure, may_be_applied=member.is_sent and self._failure.may_be_applied)
        raise Failure("no-reply", "timed out") if member.is_sent else not_sent(call)

    def _leave_queue(self) -> None:
        """Take no more calls. So each call begins before its request is sent, which keeps reads linearizable."""
        self.due.set()
        if self._queue.open_batch is self:
            self._queue.open_batch = None

    def _end(self) -> None:
        self._leave_queue()
        self._transport.stop.remove(self._stop.set)

    async def _send(self) -> None:
        await self.due.wait(MAX_WAIT)
        self._queue.in_flight += 1
        try:
            await self._transport.sender.exchange(self._call, self._build_request, self._read)
        except Failure as failure:
            self._failure = failure
        finally:
            self._leave_queue()
            self._queue.end_request()

    def _build_request(self) -> Request:
        """This runs when the connection is ready. A call that has ended until then is certainly not applied."""
        self._leave_queue()
        self._sent = [member for member in self._members if member.call.outcome.is_remembered()]
        for member in self._sent:
            member.is_sent = True
        return batch_request([member.line for member in self._sent], is_auto=True)

    def _read(self, response: Response) -> None:
        results = read_results(response, len(self._sent))
        parsed = [parse_result(result, member.key, response) for member, result in zip(self._sent, results)]
        for member, result in zip(self._sent, parsed):
            member.result = result
        self._transport.sender.note_epoch(_epoch(results))


def _epoch(results: list[Json]) -> int:
    return int(results[0].get("receipt", {}).get("epoch", 0)) if results else 0
