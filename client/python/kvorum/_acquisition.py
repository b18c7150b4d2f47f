"""The life of one lock, from the wait in its queue to its release."""

import math
import time

from ._errors import LockHeld, NotApplied
from ._lease import Lease
from ._limiter import Limiter
from ._lock_queue import Waiter
from ._runtime import Signal, Stop
from ._transport import Transport

# Seconds. After a cancellation, this limits the wait for a creation that is in flight, and then the release.
CLEANUP_TIMEOUT = 2.0
MAX_WATCHES = 64  # of all waiters of a session


class Locks:
    """What the locks of one session share."""

    def __init__(self, transport: Transport) -> None:
        self.transport = transport
        self.watches = Limiter(transport.runtime, MAX_WATCHES)
        # The callers for one lock wait here in order. Only the first of them has a ticket and a watch.
        self._lines: dict[str, Limiter] = {}

    async def enter_line(self, key: str, deadline: float) -> bool:
        line = self._lines.setdefault(key, Limiter(self.transport.runtime, 1))
        try:
            return await line.acquire(deadline, self.transport.stop)
        finally:
            self._forget_if_unused(key)

    def leave_line(self, key: str) -> None:
        self._lines[key].release()
        self._forget_if_unused(key)

    def _forget_if_unused(self, key: str) -> None:
        if key in self._lines and self._lines[key].is_unused():
            del self._lines[key]


class Acquisition:
    """Acquires, renews and releases a lock in one background task.

    The application only starts and stops this task. So a cancellation cannot interrupt the cleanup, and closing the
    client releases the lock in the same way as the end of its block does.
    """

    def __init__(self, locks: Locks, name: str, ttl: float, holder: str) -> None:
        self.runtime = locks.transport.runtime
        self._locks = locks
        self._transport = locks.transport
        split = max(name.rfind(":"), name.rfind("/")) + 1
        self._key = name[:split] + "lock:" + name[split:]
        self._ttl = ttl
        self._holder = holder
        self._stop = Stop()
        self._waiter = Waiter(self._transport, locks.watches, self._key.encode(), self._stop)
        self._lease: Lease | None = None
        self._is_in_line = False
        self._is_acquired = False
        self._was_held = False  # until the release
        self._error: Exception = NotApplied("closed", "the client was closed, or its tasks were cancelled")
        self._decided = self.runtime.signal()  # the lock is acquired, or the task has ended
        self._ended: Signal | None = None

    async def acquire(self, wait: float) -> Lease:
        deadline = time.monotonic() + wait
        self._is_in_line = await self._locks.enter_line(self._key, deadline)
        if not self._is_in_line:
            raise self._error if self._transport.stop.is_set else self._held_error()
        self._transport.stop.add(self._abandon)
        try:
            self._ended = self.runtime.spawn(self._run(deadline), self._end)
            await self._decided.wait(math.inf)
        except BaseException:
            await self._stop_task()
            raise
        if not self._is_acquired or not self._lease:
            raise self._error
        return self._lease

    async def release(self) -> bool:
        """Return False if the lock was lost before."""
        await self._stop_task()
        return self._was_held

    def _held_error(self) -> LockHeld:
        return LockHeld("lock-held", "somebody else has the lock, or is the next to get it", True)

    def _abandon(self) -> None:
        if self._lease and self._is_acquired:
            self._lease.give_up()
        self._stop.set()

    async def _stop_task(self) -> None:
        self._stop.set()
        if self._ended:
            await self._ended.wait(math.inf)

    def _end(self) -> None:
        self._transport.stop.remove(self._abandon)
        self._leave_line()
        self._decided.set()

    def _leave_line(self) -> None:
        if self._is_in_line:
            self._is_in_line = False
            self._locks.leave_line(self._key)

    async def _run(self, deadline: float) -> None:
        try:
            lease = await self._await_lease(deadline)
            if lease:
                await self._hold(lease)
        except Exception as error:
            self._error = error
        finally:
            if not self._is_acquired:
                if self._lease:
                    await self._lease.release(CLEANUP_TIMEOUT)
                await self._waiter.leave()

    async def _await_lease(self, deadline: float) -> Lease | None:
        """Return None if the stop came first."""
        while True:
            await self._waiter.look()
            if not self._waiter.ahead and not self._stop.is_set:
                self._lease = Lease(self._transport, self._key, self._ttl, self._holder)
                if await self._create(self._lease) and not self._stop.is_set:
                    return self._lease
            if self._stop.is_set:
                return None
            if time.monotonic() >= deadline:
                raise self._held_error()
            await self._waiter.await_removal(self._waiter.ahead or self._key.encode(), deadline)

    async def _create(self, lease: Lease) -> bool:
        """Let a creation end even after the stop. If it were abandoned, it could take effect after the release."""
        abort = Stop()
        has_ended = self.runtime.signal()

        async def abort_later() -> None:
            await has_ended.wait(CLEANUP_TIMEOUT)
            abort.set()

        def on_stop() -> None:
            self.runtime.spawn(abort_later())

        self._stop.add(on_stop)
        try:
            return await lease.create(abort)
        finally:
            self._stop.remove(on_stop)
            has_ended.set()

    async def _hold(self, lease: Lease) -> None:
        leaving = None
        if self._waiter.ticket:  # its deletion can take longer than the lock's ttl, so it has a task of its own
            leaving = self.runtime.spawn(self._waiter.leave(), self._leave_line)
        else:
            self._leave_line()
        self._is_acquired = True
        self._decided.set()
        try:
            await lease.keep(self._stop)
            if not self._stop.is_set:
                # The key is not deleted yet, because the application has the rest of the ttl to stop its work.
                lease.give_up()
                await self._stop.wait_for(self.runtime.signal(), math.inf)
        finally:
            was_stopped = self._stop.is_set  # otherwise asyncio has cancelled this task
            self._was_held = await lease.release(math.inf) and was_stopped
            if leaving:
                await leaving.wait(math.inf)
