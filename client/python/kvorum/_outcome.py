import time

from ._config import MAX_TIMEOUT
from ._errors import ConditionFailed, KvorumError, NotApplied, UnknownOutcome
from ._failure import INVALID_STATUSES, Failure
from ._identity import NO_IDENTITY, Identity

# Nodes record these refusals of a write of one key, and repeat them to later attempts. So they cover all attempts.
RECORDED = {"precondition-failed", "not-found", "not-a-number", "number-out-of-range"}
# If all endpoints fail with these codes, waiting does not help.
MISCONFIGURED = {"wrong-cluster", "bad-certificate"}


class Outcome:
    """Collects the failed attempts of one operation, and decides whether it is certainly not applied."""

    def __init__(self, is_write: bool = False, given: Identity = NO_IDENTITY, is_recorded: bool = False) -> None:
        """`given` comes from the caller. `is_recorded` says whether RECORDED applies to the operation."""
        self.is_write = is_write
        self.identity = given  # without one from the caller, a write gets a write id before its first attempt
        self.has_own_id = bool(given)
        self.needs_writer = is_write and not given
        self.failures: list[Failure] = []
        self._is_recorded = is_recorded
        self._may_be_applied = False
        self._has_dropped_id = False
        # This uses the wall clock, because the monotonic clock may stop while the machine is suspended.
        self._forgotten_at = time.time() + MAX_TIMEOUT

    def add(self, failure: Failure) -> None:
        self.failures.append(failure)
        if failure.code == "write-id-reused" and self.is_remembered():
            self._may_be_applied = False  # another request has the number of this write, so no attempt had it
        else:
            self._may_be_applied |= failure.may_be_applied

    def is_remembered(self) -> bool:
        """Report whether the nodes would still recognize the repetition of an attempt that was applied."""
        return time.time() < self._forgotten_at and not (self._has_dropped_id and self._may_be_applied)

    def is_refused_for_its_writer(self) -> bool:
        """Report whether the shard has no memory for a new writer, and no attempt was applied."""
        return self.needs_writer and self.failures[-1].code == "too-many-writers" and self.is_not_applied()

    def drop_id(self) -> None:
        """Send further attempts without an id. The write then ends after an attempt that may have been applied."""
        self.identity = NO_IDENTITY
        self.needs_writer = False
        self._has_dropped_id = True
        self.failures.clear()  # the refusal would not explain a later error

    def is_not_applied(self) -> bool:
        if not self.is_write:
            return True
        last = self.failures[-1]
        if self._is_recorded and last.code in RECORDED and self.is_remembered():
            return True
        if self.has_own_id and last.status not in INVALID_STATUSES:
            return False  # an earlier call may have sent the same write
        return not self._may_be_applied

    def is_misconfigured(self) -> bool:
        return all(failure.code in MISCONFIGURED for failure in self.failures)

    def error(self) -> KvorumError:
        """Return the error for the caller. It has the last reason that a node gave."""
        explained = (failure for failure in reversed(self.failures) if failure.status or failure.code == "closed")
        reason = next(explained, self.failures[-1])
        if not self.is_not_applied():
            return UnknownOutcome(
                reason.code, f"the write may or may not take effect: {reason.detail}", self.identity.write_id
            )
        if reason.code == "precondition-failed":
            return ConditionFailed(reason.code, reason.detail, reason.revision)
        is_temporary = reason.is_temporary or (reason.needs_new_writer and self.needs_writer)
        return NotApplied(reason.code, reason.detail, is_temporary and not self.is_misconfigured())
