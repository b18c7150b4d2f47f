"""Locks. They use the same keys, values and queue as the Go package client/lock."""

import json
import os
import re
import threading
import time
import uuid
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from ._data import key_path, milliseconds, read_revision
from ._errors import ConditionFailed, KvorumError, LockHeld, LockLost
from ._listing import scan
from ._transaction import Compare, Delete, Expire, Get, Put, transact
from ._transport import Query, Request, Transport, backoff

# Times are in seconds.
MIN_TTL = 0.1
TICKET_TTL = 5.0
# Listing the queue needs all shards, but a lock must keep working as long as its own shard works.
QUEUE_TIMEOUT = 2.0
MAX_POLL_INTERVAL = 0.25
CLEANUP_TIMEOUT = 2.0  # to delete the key after an acquisition has failed


class LostEvent(threading.Event):
    """An event that is always set in a forked child, where no thread watches the lock."""

    def __init__(self) -> None:
        super().__init__()
        self._process = os.getpid()

    def is_inherited(self) -> bool:
        return os.getpid() != self._process

    def is_set(self) -> bool:
        return self.is_inherited() or super().is_set()

    def wait(self, timeout: float | None = None) -> bool:
        return self.is_inherited() or super().wait(timeout)


class Lock:
    """A lock that was acquired by Client.lock.

    `token` is a fencing token: it is higher than those of all earlier holders.
    `condition` is a comparison for transactions. It holds as long as nobody else can have the lock.
    `lost` is an event that is set when the lock is gone, or when renewals have failed for so long
    that only a tenth of the ttl is left.
    """

    def __init__(self, transport: Transport, condition: Compare, ttl: float) -> None:
        self.token = 0
        self.condition = condition
        self.lost = LostEvent()
        self._transport = transport
        self._ttl = ttl
        # The time is taken before the request, so the key outlives our deadline.
        self._renewed = time.monotonic()

    def _time_left(self) -> float:
        return self._renewed + 0.9 * self._ttl - time.monotonic()

    def _renew(self, timeout: float | None = None) -> bool:
        begun = time.monotonic()
        renewal = Expire(self.condition.key, ttl=self._ttl)
        if not transact(self._transport, [self.condition], [renewal], timeout=timeout).succeeded:
            return False
        self._renewed = begun
        return True

    def _keep_renewing(self) -> None:
        ttl = self._ttl
        while not self.lost.wait(max(self._renewed + ttl / 3 - time.monotonic(), ttl / 20)):
            with suppress(KvorumError):  # the loop retries until the lock's deadline
                if not self._renew(ttl / 4):
                    self.lost.set()

    def _await_deadline(self) -> None:
        while self._time_left() > 0 and not self.lost.wait(self._time_left()):
            pass
        self.lost.set()

    def _release(self, timeout: float = 30) -> bool:
        """Free the lock. Return False if it is known to have been lost before."""
        if self.lost.is_inherited():
            return False  # the parent still holds the lock
        was_held = not self.lost.is_set() and self._time_left() > 0
        self.lost.set()
        with suppress(KvorumError):  # if the deletion fails, the key expires
            deletion, timeout = Delete(self.condition.key), min(self._ttl, timeout)
            reply = transact(self._transport, [self.condition], [deletion], timeout=timeout)
            # A missing key means that the lock was lost, unless the deadline has passed by now:
            # then the key may simply have expired during this call.
            return was_held and (reply.succeeded or self._time_left() <= 0)
        return was_held


class Waiter:
    """One caller in the queue of a lock.

    The queue only decides who tries to take the lock next, so its errors are ignored.
    """

    def __init__(self, transport: Transport, key: str) -> None:
        self._transport = transport
        self._key = key.encode()
        self._ticket = b""
        self._next_number = 0  # the number for a new ticket; 0 until the queue has been listed
        self._store_at = 0.0

    def has_turn(self) -> bool:
        """Say whether the lock seems free, and nobody is ahead."""
        prefix = self._key + b"/queue/"
        query: Query = {"prefix": prefix, "keys_only": True}
        numbers = []
        with suppress(KvorumError):
            for item in scan(self._transport, query, timeout=QUEUE_TIMEOUT):
                match = re.match(rb"(\d{12})-", item.key_bytes[len(prefix) :])
                if match and item.ttl and (not self._ticket or item.key_bytes < self._ticket):
                    numbers.append(int(match[1]))
            self._next_number = max(numbers, default=0) + 1
        if numbers or not self._ticket:
            return not numbers
        # Poll with a read, because a failed write would add an entry to the Raft log.
        return transact(self._transport, [], [Get(self._key)]).results == [None]

    def keep_place(self) -> None:
        if not self._ticket and self._next_number:
            self._ticket = self._key + f"/queue/{self._next_number:012}-{uuid.uuid4().hex}".encode()
        if self._ticket and time.monotonic() >= self._store_at:
            self._store_at = time.monotonic() + TICKET_TTL / 3
            self._write(Put(self._ticket, "", ttl=TICKET_TTL))

    def leave(self) -> None:
        if self._ticket:
            self._write(Delete(self._ticket))

    def _write(self, operation: Put | Delete) -> None:
        with suppress(KvorumError):
            transact(self._transport, [], [operation], timeout=QUEUE_TIMEOUT)


@contextmanager
def hold(transport: Transport, name: str, ttl: float, wait: float, holder: str) -> Iterator[Lock]:
    if ttl < MIN_TTL:
        raise ValueError(f"the ttl of a lock must be at least {MIN_TTL} seconds")
    split = max(name.rfind(":"), name.rfind("/")) + 1
    key = name[:split] + "lock:" + name[split:]
    waiter, deadline, polls = Waiter(transport, key), time.monotonic() + wait, 0
    try:
        while not (lock := try_lock(transport, key, ttl, holder) if waiter.has_turn() else None):
            if time.monotonic() >= deadline:
                raise LockHeld("lock-held", f"somebody else has the lock {name!r}", True)
            waiter.keep_place()
            polls += 1
            time.sleep(min(backoff(polls), MAX_POLL_INTERVAL))
    except BaseException:
        waiter.leave()
        raise
    # Each task has its own thread, so that a hanging request delays neither the block nor `lost`.
    tasks = waiter.leave, lock._keep_renewing, lock._await_deadline
    threads = [threading.Thread(target=task, daemon=True) for task in tasks]
    try:
        for thread in threads:
            thread.start()
        yield lock
    finally:
        was_held = lock._release()
        for thread in filter(threading.Thread.is_alive, threads):
            thread.join()
    if not was_held:
        raise LockLost("lock-lost", f"the lock {name!r} was lost before its block ended")


def try_lock(transport: Transport, key: str, ttl: float, holder: str) -> Lock | None:
    value = json.dumps({"value": holder, "id": uuid.uuid4().hex}).encode()
    query = {"ttl": f"{milliseconds(ttl)}ms"}
    request = Request("PUT", key_path(key), query, {"If-None-Match": "*"}, value, write=True)
    lock = Lock(transport, Compare(key, value=value), ttl)
    try:
        lock.token = transport.call(request, read_revision)
        if lock._time_left() < ttl / 2:  # the reply took so long that the lock needs a renewal
            lock._renew()
    except ConditionFailed:
        return None
    except BaseException:  # the key may have been created, even if Ctrl-C interrupted the call
        lock._release(CLEANUP_TIMEOUT)
        raise
    if lock._time_left() < ttl / 2:
        lock._release()
        return None
    return lock
