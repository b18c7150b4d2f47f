"""Batches: many independent operations in one request."""

from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from typing import Literal

from ._call import Call
from ._data import Json, decode_lines, encode_json
from ._errors import KvorumError, NotApplied, UnknownOutcome
from ._failure import Failure, from_problem
from ._http import Request, Response
from ._item import Item, parse_item
from ._operations import Checked, Operation
from ._outcome import Outcome
from ._sender import not_sent
from ._single import outcome_of
from ._transport import Transport
from ._writers import Writer

MAX_OPERATIONS = 10_000


@dataclass(frozen=True)
class BatchResult:
    """The result of one operation of a batch.

    `item` has the revision, and the value of a Get or the sum of an Increment. It is None after an error, and for a
    Get of an absent key. A Delete or Expire of an absent key is not applied, and its error has the code "not-found".
    """

    outcome: Literal["applied", "not-applied", "unknown"]
    item: Item | None = None
    error: KvorumError | None = None


class Entry:
    """One operation of a batch, and what its attempts have shown."""

    def __init__(self, operation: Operation) -> None:
        self.operation = Checked(operation)
        self.outcome = outcome_of(self.operation)
        self.item: Item | None = None

    def has_clone(self) -> bool:
        """Report whether the last attempt has shown that a clone of this process uses the same writer."""
        return self.item is None and self.outcome.needs_writer and self.outcome.failures[-1].needs_new_writer

    def is_refused_for_its_writer(self) -> bool:
        return self.item is None and self.outcome.is_refused_for_its_writer()

    def result(self) -> BatchResult:
        if self.item:
            return BatchResult("applied", self.item)
        error = self.outcome.error()
        if isinstance(error, UnknownOutcome):
            return BatchResult("unknown", error=error)
        if error.code == "not-found" and not self.operation.is_write:
            return BatchResult("applied")
        return BatchResult("not-applied", error=error)


async def run_batch(transport: Transport, operations: Iterable[Operation]) -> list[BatchResult]:
    entries = [Entry(operation) for operation in operations]
    if len(entries) > MAX_OPERATIONS:
        raise NotApplied("value-too-large", f"{len(entries)} operations, at most {MAX_OPERATIONS} are allowed")
    if not entries:
        return []
    is_write = any(entry.operation.is_write for entry in entries)
    call = transport.new_call(Outcome(is_write))
    call.lane = ("batch", None)
    # If a key occurs twice, a repetition could execute the first operation on that key after the second.
    is_repeatable = not is_write or len({entry.operation.key for entry in entries}) == len(entries)
    try:
        await _send(transport, call, entries, is_repeatable)
    except KvorumError:
        if all(entry.outcome.is_not_applied() for entry in entries):
            raise
    while is_repeatable and call.time_left() > 0:
        again = [entry for entry in entries if entry.has_clone() and entry.outcome.is_not_applied()]
        for entry in filter(Entry.is_refused_for_its_writer, entries):
            entry.outcome.drop_id()
            again.append(entry)
        if not again:
            break
        with suppress(KvorumError):  # the entries have the error, and the results of the others must not be lost
            await _send(transport, call, again, is_repeatable)
    return [entry.result() for entry in entries]


async def _send(transport: Transport, call: Call, entries: list[Entry], is_repeatable: bool) -> None:
    """Give each write a writer, and send the entries until a complete reply arrives."""
    pool = transport.writers_of(call)
    writes = [entry for entry in entries if entry.outcome.needs_writer]
    taken = await pool.take(len(writes), call.deadline, call.stop) if writes else []
    if taken is None:
        for outcome in call.outcome, *(entry.outcome for entry in entries):
            outcome.add(not_sent(call))
        raise call.outcome.error()
    writers: dict[Entry, Writer] = dict(zip(writes, taken))
    is_answered = False
    try:
        for entry, writer in writers.items():
            entry.outcome.identity = writer.next_id()
        lines = [encode_json(entry.operation.fields(entry.outcome.identity)) for entry in entries]
        request = batch_request(lines, is_auto=False)
        results = await transport.retry(call, lambda: _attempt(transport, call, request, entries, is_repeatable))
        _note_results(transport, call, entries, results)
        is_answered = True
    except NotApplied:
        is_answered = True
        raise
    finally:
        for entry, writer in writers.items():
            is_known = is_answered and (entry.item is not None or entry.outcome.is_not_applied())
            pool.put_back(writer, is_reusable=is_known and not entry.is_refused_for_its_writer())
        if is_answered and any(entry.has_clone() for entry in writers):
            pool.drop_idle()


async def _attempt(
    transport: Transport, call: Call, request: Request, entries: list[Entry], is_repeatable: bool
) -> list[Item | Failure]:
    def read(response: Response) -> list[Item | Failure]:
        results = read_results(response, len(entries))
        return [parse_result(result, entry.operation.key, response) for entry, result in zip(entries, results)]

    try:
        return await transport.sender.exchange(call, request, read)
    except Failure as failure:
        for entry in entries:
            entry.outcome.add(failure)
        are_remembered = all(entry.outcome.is_remembered() for entry in entries)
        call.may_retry = (is_repeatable and are_remembered) or not failure.may_be_applied
        raise


def _note_results(transport: Transport, call: Call, entries: list[Entry], results: list[Item | Failure]) -> None:
    for entry, result in zip(entries, results):
        if isinstance(result, Item):
            entry.item = result
        else:
            entry.outcome.add(result)
            transport.note_failure(call, result)


def batch_request(lines: list[bytes], is_auto: bool) -> Request:
    target = "/v1/batch?auto=true" if is_auto else "/v1/batch"
    return Request("POST", target, "Content-Type: application/x-ndjson\r\n", b"\n".join(lines) + b"\n")


def read_results(response: Response, count: int) -> list[Json]:
    """Return the result of each operation, in order. Raise KeyError if one is missing."""
    results = {line["index"]: line for line in decode_lines(response.take_body()) if "index" in line}
    return [results[index] for index in range(count)]


def parse_result(result: Json, key: bytes, response: Response) -> Item | Failure:
    if "problem" not in result and result["outcome"] == "applied":
        return parse_item(result, key)
    failure = from_problem(result["problem"], result["status"], result["outcome"])
    failure.endpoint = response.endpoint
    failure.retry_after = 1 if failure.status in (429, 503) else 0  # a line has no Retry-After header
    return failure
