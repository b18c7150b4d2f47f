"""The state of one call across its attempts, and the rules for retries."""

import enum
import random
import time

from ._config import Endpoint
from ._outcome import Outcome
from ._runtime import Stop

# Times are in seconds.
FIRST_ATTEMPT_TIMEOUT = 2.0
MAX_SILENCE = 15.0  # a node answers, or sends a heartbeat, within 10 s
MIN_TIMEOUT = 0.001  # for a socket, a timeout of 0 has another meaning


class Purpose(enum.IntEnum):
    """Each purpose has its own connections and writers, so that no amount of calls can delay a lock's renewal."""

    APPLICATION = enum.auto()
    LOCK_WAITER = enum.auto()
    LOCK_HOLDER = enum.auto()
    DISCOVERY = enum.auto()


class Call:
    def __init__(self, timeout: float, stop: Stop, purpose: Purpose, outcome: Outcome) -> None:
        self.deadline = time.monotonic() + timeout
        self.stop = stop
        self.purpose = purpose
        self.outcome = outcome
        # The requests of one lane share a limited number of connections; see Sender.
        self.lane: tuple[str, int | None] = ("", None)
        self.endpoint: Endpoint | None = None  # of the next attempt; None: the endpoint that all calls prefer
        self.may_retry = True
        self.timeouts = 0  # the number of attempts that have timed out

    def time_left(self) -> float:
        return self.deadline - time.monotonic()

    def attempt_timeout(self, endpoints: int) -> float:
        """Return how long the next attempt may be without progress."""
        first = FIRST_ATTEMPT_TIMEOUT if endpoints > 1 else MAX_SILENCE
        return max(min(first * 2.0**self.timeouts, self.time_left()), MIN_TIMEOUT)

    def pause_before_retry(self, endpoints: int, last_attempt_took: float) -> float | None:
        """Return the time until the next attempt, or None if the call should give up."""
        outcome = self.outcome
        failure = outcome.failures[-1]
        count = len(outcome.failures)
        is_misconfigured = outcome.is_misconfigured()
        if not self.may_retry or not failure.is_temporary or (is_misconfigured and count >= 2 * endpoints):
            return None
        pause = backoff(count)
        if failure.status == 429 or (count >= endpoints and not is_misconfigured):
            pause = max(pause, min(failure.retry_after, self.time_left() / 2))
        # Retry a write only if the time left lets a node refuse it again. If the deadline interrupted the attempt, a
        # write that is now known to be not applied would get an unknown outcome.
        needed = last_attempt_took + 0.1 if outcome.is_write and outcome.is_not_applied() else 0
        return pause if pause + needed < self.time_left() else None


def backoff(failures: int) -> float:
    return min(0.0125 * 2.0 ** min(failures, 7), 1.0) * random.uniform(0.5, 1)
