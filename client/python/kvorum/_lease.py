import json
import math
import secrets
import time
from contextlib import suppress

from ._call import Call, Purpose
from ._errors import ConditionFailed, KvorumError, NotApplied
from ._operations import Checked, Delete, Expire, Operation, Put
from ._runtime import Stop
from ._single import attempt_alone, outcome_of
from ._transaction import Compare, Transaction
from ._transport import Transport


class Lease:
    """The key of a lock with the value of one acquisition. The rules are in the Go package client/lock.

    Renewal and release are transactions that compare the value.
    """

    def __init__(self, transport: Transport, key: str, ttl: float, holder: str) -> None:
        self.token = 0
        self._transport = transport
        self._ttl = ttl
        self._value = json.dumps({"value": holder, "id": secrets.token_hex(16)}).encode()
        self.condition = Compare(key, value=self._value)
        self._renewed = -math.inf  # this is taken before the request, so the key outlives the deadline
        self._is_lost = False
        self._ended = transport.runtime.signal()
        self._may_exist = False

    def time_left(self) -> float:
        return self._renewed + 0.9 * self._ttl - time.monotonic()

    def is_lost(self) -> bool:
        """Any thread may call this. Once it has returned True, it always does."""
        if self.time_left() <= 0 or not self._transport.runtime.is_usable():
            self._is_lost = True
        return self._is_lost

    async def await_loss(self, timeout: float) -> bool:
        deadline = time.monotonic() + timeout
        while not self.is_lost() and time.monotonic() < deadline:
            await self._ended.wait(min(self.time_left(), deadline - time.monotonic()))
        return self.is_lost()

    def give_up(self) -> None:
        self._is_lost = True
        self._ended.set()

    async def create(self, stop: Stop) -> bool:
        """Try to take the lock. Call release afterwards, unless the result is False."""
        put = Checked(Put(self.condition.key, self._value, ttl=self._ttl, if_absent=True))
        call = Call(self._transport.timeout, stop, Purpose.LOCK_WAITER, outcome_of(put))
        call.lane = ("lock", self._transport.discovery.shard_of(put.key))
        self._renewed = time.monotonic()
        self._may_exist = True
        try:
            item = await self._transport.execute(call, lambda: attempt_alone(self._transport.sender, call, put))
        except NotApplied as error:
            self._may_exist = False
            if isinstance(error, ConditionFailed):
                return False
            raise
        self.token = item.revision
        if self.time_left() < self._ttl / 2:  # the reply took so long that the lock needs a renewal before its use
            self._renewed = await self._renew(self._transport.timeout, stop) or -math.inf
        if self.time_left() < self._ttl / 2:
            await self.release(self._ttl)
            return False
        return True

    async def keep(self, stop: Stop) -> None:
        """Renew the lock until it is lost or the stop is set."""
        while True:
            pause = max(self._renewed + self._ttl / 3 - time.monotonic(), self._ttl / 20)
            await stop.wait_for(self._transport.runtime.signal(), pause)
            if stop.is_set or self.is_lost():
                return
            with suppress(KvorumError):  # the loop tries again until the deadline
                renewed = await self._renew(self._ttl / 4, stop)
                if renewed is None or self.is_lost():
                    self.give_up()
                    return
                self._renewed = renewed

    async def release(self, timeout: float) -> bool:
        """Free the lock. Return False if it is known to have been lost before."""
        was_held = not self.is_lost()
        self.give_up()
        if not self._may_exist:
            return False
        self._may_exist = False
        with suppress(KvorumError):  # if the deletion fails, the key expires
            is_deleted = await self._if_held(Delete(self.condition.key), min(timeout, self._ttl), Stop())
            # A missing key means that the lock was lost, unless the deadline has passed by now: then the key may simply
            # have expired during this call.
            return was_held and (is_deleted or self.time_left() <= 0)
        return was_held

    async def _renew(self, timeout: float, stop: Stop) -> float | None:
        """Return when the renewal began, or None if the key is gone."""
        begun = time.monotonic()
        return begun if await self._if_held(Expire(self.condition.key, ttl=self._ttl), timeout, stop) else None

    async def _if_held(self, operation: Operation, timeout: float, stop: Stop) -> bool:
        transaction = Transaction([self.condition], [operation])
        call = Call(min(timeout, self._transport.timeout), stop, Purpose.LOCK_HOLDER, transaction.outcome)
        return (await transaction.run(self._transport, call)).succeeded
