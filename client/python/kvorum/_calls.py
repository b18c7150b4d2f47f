"""The calls of both clients."""

import math
from collections.abc import AsyncIterator, Iterable
from datetime import datetime

from ._batch import BatchResult, run_batch
from ._config import check_header_value
from ._data import OMITTED, Data, Duration, consistency, to_bytes
from ._errors import NotApplied
from ._http import Query
from ._identity import given_identity
from ._item import Item
from ._listing import PAGE_SIZE, Listing, delete_prefix, fetch_page
from ._lock import AsyncLockBlock
from ._operations import Checked, Delete, Expire, Get, Increment, Operation, Put
from ._outcome import Outcome
from ._session import Sessions
from ._single import attempt_alone, outcome_of
from ._transaction import Compare, Transaction, TransactionResult
from ._transport import Transport
from ._watch import AsyncWatch

BatchResults = list[BatchResult]  # in the class, `list` is a method


class Calls:
    """AsyncClient inherits these methods, and Client wraps them."""

    def __init__(self, sessions: Sessions) -> None:
        self._sessions = sessions

    async def get(self, key: Data, *, max_stale: Duration | None = None) -> Item | None:
        """Read a key. Return None if it is absent.

        With `max_stale`, a follower may answer without asking its leader. The read then sees at least all writes that
        were acknowledged that long before it began.
        """
        return await self._if_found(Get(key), consistency(max_stale))

    async def put(
        self,
        key: Data,
        value: Data,
        *,
        ttl: Duration | None = None,
        expires_at: datetime | None = None,
        if_absent: bool = False,
        if_present: bool = False,
        if_revision: int | None = OMITTED,
        idempotency_key: str = OMITTED,
        write_id: str | None = OMITTED,
    ) -> int:
        """Store a value and return its revision. A condition may raise ConditionFailed.

        Without `ttl` or `expires_at` the key does not expire, even if it did before. To compare and set a key that may
        be absent, pass both `if_absent=item is None` and `if_revision=item and item.revision`.
        """
        put = Put(
            key,
            value,
            ttl=ttl,
            expires_at=expires_at,
            if_absent=if_absent,
            if_present=if_present,
            if_revision=if_revision,
            idempotency_key=idempotency_key,
            write_id=write_id,
        )
        return (await self._execute(put)).revision

    async def delete(
        self, key: Data, *, if_revision: int = OMITTED, idempotency_key: str = OMITTED, write_id: str | None = OMITTED
    ) -> bool:
        """Delete a key and say whether it was there. A condition may raise ConditionFailed."""
        delete = Delete(key, if_revision=if_revision, idempotency_key=idempotency_key, write_id=write_id)
        return await self._if_found(delete) is not None

    async def expire(
        self,
        key: Data,
        *,
        ttl: Duration = OMITTED,
        expires_at: datetime = OMITTED,
        if_revision: int = OMITTED,
        idempotency_key: str = OMITTED,
        write_id: str | None = OMITTED,
    ) -> int | None:
        """Set when a key expires. Without `ttl` or `expires_at`, remove its expiry.

        Return the key's new revision, or None if the key is absent.
        """
        expire = Expire(
            key,
            ttl=ttl,
            expires_at=expires_at,
            if_revision=if_revision,
            idempotency_key=idempotency_key,
            write_id=write_id,
        )
        item = await self._if_found(expire)
        return item.revision if item else None

    async def increment(
        self,
        key: Data,
        by: int = 1,
        *,
        min: int = OMITTED,
        max: int = OMITTED,
        ttl: Duration | None = None,
        expires_at: datetime | None = None,
        idempotency_key: str = OMITTED,
        write_id: str | None = OMITTED,
    ) -> int:
        """Add to a signed 64-bit counter and return the sum.

        An absent key counts as 0. `ttl` and `expires_at` apply only if the key is created. A sum below `min` or above
        `max` raises NotApplied with the code "number-out-of-range".
        """
        increment = Increment(
            key,
            by,
            min=min,
            max=max,
            ttl=ttl,
            expires_at=expires_at,
            idempotency_key=idempotency_key,
            write_id=write_id,
        )
        return int((await self._execute(increment)).value)

    async def transact(
        self,
        *,
        compare: Iterable[Compare] = (),
        then: Iterable[Operation] = (),
        otherwise: Iterable[Operation] = (),
        idempotency_key: str = OMITTED,
        write_id: str | None = OMITTED,
    ) -> TransactionResult:
        """Execute `then` if all comparisons hold, else `otherwise`, as one atomic step.

        A transaction may have at most 128 comparisons and operations in total, and 4 MiB. A key may appear at most once
        in `then` and at most once in `otherwise`.
        """
        transaction = Transaction(compare, then, otherwise, given_identity(write_id, idempotency_key))
        transport = self._transport()
        return await transaction.run(transport, transport.new_call(transaction.outcome))

    async def batch(self, operations: Iterable[Operation]) -> BatchResults:
        """Send up to 10,000 independent operations, with at most 16 MiB, and return their results in the same order.

        A batch is not atomic. Each result has its own outcome, so check all results. The call raises NotApplied if
        the batch as a whole was refused or could not be sent. Operations on the same key take effect in order, but such
        a batch is not repeated after a lost reply, and its writes then have unknown outcomes.
        """
        return await run_batch(self._transport(), operations)

    async def delete_prefix(self, prefix: Data) -> int:
        """Delete all keys with a prefix, which must not be empty, and return their number.

        The number may be too low if a reply was lost. The deletion is not atomic: keys that are written meanwhile may
        remain. After an error, call it again to delete the remaining keys.
        """
        if not to_bytes(prefix):
            raise ValueError("the prefix is empty: say how the keys begin that are to be deleted")
        return await delete_prefix(self._transport(), to_bytes(prefix))

    def list(
        self,
        prefix: Data = "",
        *,
        start: Data = "",
        end: Data = "",
        reverse: bool = False,
        keys_only: bool = False,
        delimiter: Data = "",
        snapshot: bool = False,
        max_stale: Duration | None = None,
        limit: int | None = None,
        page_size: int = PAGE_SIZE,
    ) -> AsyncIterator[Item]:
        """Yield the keys with a prefix in the order of their bytes, with start <= key < end.

        Keys that contain `delimiter` after the prefix are grouped like directories; see Item.is_prefix. The client
        holds `page_size` keys in memory at a time. With `snapshot`, all keys are read at the same moment, in one page.
        NotApplied is raised if that page would have more than 100,000 keys. `max_stale` is as in `get`.
        """
        form: Query = {"reverse": reverse, "keys_only": keys_only, "delimiter": delimiter, "snapshot": snapshot}
        query: Query = {**_range(prefix, start, end), **form, **consistency(max_stale)}
        return Listing(self._transport, query, limit, page_size)

    async def count(
        self,
        prefix: Data = "",
        *,
        start: Data = "",
        end: Data = "",
        snapshot: bool = False,
        max_stale: Duration | None = None,
    ) -> int:
        """Count the keys that `list` would yield, without fetching them."""
        query: Query = {**_range(prefix, start, end), "snapshot": snapshot, "count": True, **consistency(max_stale)}
        transport = self._transport()
        _, last_line = await fetch_page(transport, transport.new_call(Outcome()), query)
        return int(last_line["count"])

    def watch(
        self,
        *,
        key: Data | None = None,
        prefix: Data | None = None,
        from_now: bool = False,
        after: str = "",
        previous: bool = False,
    ) -> AsyncWatch:
        """Watch a key or a prefix. Yield the existing keys, "ready", and then each change in order.

        The watch connects when the iteration begins, and from then on resumes after any outage, which it reports with
        the events "stale" and "ready". It has a connection of its own. Closing the client ends the iteration.

        `previous` adds the previous value to each event. `from_now` leaves out the existing keys. `after` resumes after
        the event with that Event.id. A watch that has missed changes yields the event "reset". With `from_now` or
        `after`, it raises NotApplied with the code "watch-gap" instead.
        """
        if after is None:  # the watch would start over, and miss deletions
            raise ValueError("after is None: give it a value, or leave it out")
        query: Query = {"key": key, "prefix": prefix, "from": "now" if from_now else None, "previous": previous}
        return AsyncWatch(self._transport, query, after and check_header_value("after", after))

    def lock(self, name: str, *, ttl: Duration = 15, wait: Duration = math.inf, holder: str = "") -> AsyncLockBlock:
        """Hold a lock during a block. It is not reentrant. The waiters of one client get it in order.

        If the holder dies or fails to release the lock, the lock becomes free after `ttl`, which is at least 0.1 s.
        `holder` tells other processes who has the lock. Entering the block raises LockHeld if the lock is not acquired
        within `wait`. Leaving it raises LockLost if the lock was lost.
        """
        return AsyncLockBlock(lambda: self._sessions.current().locks, name, ttl, wait, holder)

    def _transport(self) -> Transport:
        return self._sessions.current().transport

    async def _execute(self, operation: Operation, consistency: Query | None = None) -> Item:
        checked = Checked(operation)
        session = self._sessions.current()
        transport = session.transport
        call = transport.new_call(outcome_of(checked))
        if consistency:  # a batch has only linearizable reads
            call.lane = ("bounded", transport.discovery.shard_of(checked.key))
            return await transport.execute(call, lambda: attempt_alone(transport.sender, call, checked, consistency))
        if checked.is_write:
            call.lane = ("write", transport.discovery.shard_of(checked.key))  # it selects the pool of writers
        return await transport.execute(call, lambda: session.batcher.attempt(call, checked))

    async def _if_found(self, operation: Operation, consistency: Query | None = None) -> Item | None:
        try:
            return await self._execute(operation, consistency)
        except NotApplied as error:
            if error.code != "not-found":
                raise
            return None


def _range(prefix: Data, start: Data, end: Data) -> Query:
    # to_bytes refuses None, which would otherwise select all keys.
    return {"prefix": to_bytes(prefix), "start": to_bytes(start), "end": to_bytes(end)}
