import time
from collections import OrderedDict

from ._runtime import Runtime, Signal, Stop


class Limiter:
    """A semaphore that serves its waiters in the order of their arrival."""

    def __init__(self, runtime: Runtime, capacity: int) -> None:
        self._runtime = runtime
        self._capacity = capacity
        self._free = capacity
        self._waiters: OrderedDict[Signal, int] = OrderedDict()  # each with the number of units that it needs

    def is_unused(self) -> bool:
        return self._free == self._capacity

    async def acquire(self, deadline: float, stop: Stop, count: int = 1) -> bool:
        """Take `count` units at once. Return False, with nothing taken, if the deadline or the stop came first."""
        if count <= self._free and not self._waiters:
            self._free -= count
            return True
        turn = self._runtime.signal()
        self._waiters[turn] = count
        is_acquired = False
        try:
            await stop.wait_for(turn, deadline - time.monotonic())
            is_acquired = turn not in self._waiters and not stop.is_set
        finally:
            if not is_acquired:
                was_served = self._waiters.pop(turn, None) is None
                self.release(count if was_served else 0)
        return is_acquired

    def release(self, count: int = 1) -> None:
        self._free += count
        while self._waiters:
            turn, needed = next(iter(self._waiters.items()))
            if needed > self._free:
                return
            self._free -= needed
            del self._waiters[turn]
            turn.set()
