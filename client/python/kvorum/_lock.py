"""The locks that the application sees."""

import math
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager, AbstractContextManager
from types import TracebackType

from ._acquisition import Acquisition, Locks
from ._data import Duration, seconds
from ._errors import LockLost
from ._lease import Lease
from ._threads import ThreadRuntime
from ._transaction import Compare

MIN_TTL = 0.1  # seconds


class _HeldLock:
    def __init__(self, lease: Lease) -> None:
        self._lease = lease

    @property
    def token(self) -> int:
        """A fencing token: it is higher than those of all earlier holders."""
        return self._lease.token

    @property
    def condition(self) -> Compare:
        """A comparison for transactions. It holds as long as nobody else can have the lock."""
        return self._lease.condition

    @property
    def lost(self) -> bool:
        """True if the lock is gone, or if renewals have failed for so long that only a tenth of the ttl is left.

        It is also True after the block, after the client was closed, and in a forked child.
        """
        return self._lease.is_lost()


class AsyncLock(_HeldLock):
    """A lock that was acquired by AsyncClient.lock."""

    async def wait_lost(self, timeout: Duration = math.inf) -> bool:
        """Wait until `lost` is True or the timeout has passed, and return `lost`."""
        return await self._lease.await_loss(seconds(timeout))


class Lock(_HeldLock):
    """A lock that was acquired by Client.lock."""

    def __init__(self, lease: Lease, runtime: ThreadRuntime) -> None:
        super().__init__(lease)
        self._runtime = runtime

    def wait_lost(self, timeout: Duration = math.inf) -> bool:
        """Wait until `lost` is True or the timeout has passed, and return `lost`."""
        return self.lost or self._runtime.run(self._lease.await_loss(seconds(timeout)))


class AsyncLockBlock(AbstractAsyncContextManager[AsyncLock]):
    """Holds a lock during one `async with` block."""

    def __init__(self, locks: Callable[[], Locks], name: str, ttl: Duration, wait: Duration, holder: str) -> None:
        if seconds(ttl) < MIN_TTL:
            raise ValueError(f"the ttl of a lock must be at least {MIN_TTL} seconds")
        self._locks = locks
        self._name = name
        self._ttl = seconds(ttl)
        self._wait = seconds(wait)
        self._holder = holder
        self._acquisition: Acquisition | None = None

    async def __aenter__(self) -> AsyncLock:
        return AsyncLock(await self._acquire())

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        await self._release(has_failed=kind is not None)

    async def _acquire(self) -> Lease:
        if self._acquisition:
            raise RuntimeError("call lock() once for each block")
        self._acquisition = Acquisition(self._locks(), self._name, self._ttl, self._holder)
        return await self._acquisition.acquire(self._wait)

    def _is_inherited(self) -> bool:
        """Report whether this is a forked child, which leaves the lock to its parent."""
        return self._acquisition is None or not self._acquisition.runtime.is_usable()

    async def _release(self, has_failed: bool) -> None:
        was_held = self._acquisition and not self._is_inherited() and await self._acquisition.release()
        if not was_held and not has_failed:  # the error of the block says more
            raise LockLost("lock-lost", "the lock was lost before its block ended")


class LockBlock(AbstractContextManager[Lock]):
    """Holds a lock during one `with` block."""

    def __init__(self, block: AsyncLockBlock, runtime: Callable[[], ThreadRuntime]) -> None:
        self._block = block
        self._current_runtime = runtime

    def __enter__(self) -> Lock:
        self._runtime = self._current_runtime()
        return Lock(self._runtime.run(self._block._acquire()), self._runtime)

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        # At the time of a fork, another thread may have held the mutex of the parent's runtime.
        runtime = self._runtime if self._runtime.is_usable() else ThreadRuntime()
        runtime.run(self._block._release(has_failed=kind is not None))
