class KvorumError(Exception):
    """Base of all errors of this package.

    `code` is an error code of the HTTP API, "no-reply", "bad-certificate", "lock-held" or
    "lock-lost". After several attempts it is the last reason that a node gave.
    """

    def __init__(self, code: str, detail: str) -> None:
        super().__init__(code, detail)
        self.code = code
        self.detail = detail

    def __str__(self) -> str:
        return f"{self.code}: {self.detail}"


class NotApplied(KvorumError):
    """The call had no effect and never will have. If `temporary`, it may succeed later."""

    def __init__(self, code: str, detail: str, temporary: bool = False) -> None:
        super().__init__(code, detail)
        self.temporary = temporary


class UnknownOutcome(KvorumError):
    """The write may have taken effect, or may still do so.

    To find out, repeat the call and pass this error's `idempotency_key`. The repeated call must
    finish within two minutes of the start of the first call. After that, the write may run twice.
    """

    def __init__(self, code: str, detail: str, idempotency_key: str = "") -> None:
        super().__init__(code, detail)
        self.idempotency_key = idempotency_key


class ConditionFailed(NotApplied):
    """The condition of a write did not hold.

    `revision` is the key's revision, or 0 if it is absent.
    """

    def __init__(self, code: str, detail: str, revision: int = 0) -> None:
        super().__init__(code, detail)
        self.revision = revision


class LockHeld(NotApplied):
    """Somebody else has the lock, or is the next to get it."""


class LockLost(KvorumError):
    """The lock was lost before its block ended. What the block did is not undone."""
