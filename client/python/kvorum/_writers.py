"""Write ids, with which a shard recognizes a repeated write. docs/http-api.md of the repository describes them."""

import os

from ._identity import Identity
from ._limiter import Limiter
from ._runtime import Runtime, Stop


class Writer:
    """The source of the ids of a sequence of writes. At most one of these writes is in flight."""

    def __init__(self) -> None:
        self._name = f"{int.from_bytes(os.urandom(8)) or 1:016x}"
        self._number = 0

    def next_id(self) -> Identity:
        self._number += 1
        # The nonce comes directly from the system, because the clone of a virtual machine would share any buffer.
        return Identity(write_id=f"{self._name}-{self._number}-{os.urandom(4).hex()}")


class Writers:
    """A pool of writers. It is a stack, so that few writers are used, because each takes memory in the shards."""

    def __init__(self, runtime: Runtime, capacity: int) -> None:
        self._limiter = Limiter(runtime, capacity)
        self._idle: list[Writer] = []

    async def take(self, count: int, deadline: float, stop: Stop) -> list[Writer] | None:
        """Return `count` writers, or None if the deadline or the stop came first."""
        if not await self._limiter.acquire(deadline, stop, count):
            return None
        return [self._idle.pop() if self._idle else Writer() for _ in range(count)]

    def put_back(self, writer: Writer, is_reusable: bool) -> None:
        """End the use of a writer. It is reusable only if the outcome of its last write is known."""
        if is_reusable:
            self._idle.append(writer)
        self._limiter.release()

    def drop_idle(self) -> None:
        """Call this when a clone of the process has used a writer, because the clone has the idle writers, too."""
        self._idle.clear()
