class KvorumError(Exception):
    """Base of all errors of this package.

    `code` is an error code of the HTTP API, "no-reply", "bad-certificate", "closed", "lock-held" or "lock-lost".
    After several attempts it is the last reason that a node gave.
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

    To find out, repeat the call and pass this error's `write_id`. The repeated call must finish within two minutes of
    the start of the first call. After that, the write may run twice. `write_id` is None if the call had an
    `idempotency_key`, which serves the same purpose, and after `delete_prefix`. It is also None if the shard had no
    memory for a new writer, and the write then cannot be repeated safely.
    """

    def __init__(self, code: str, detail: str, write_id: str | None = None) -> None:
        super().__init__(code, detail)
        self.write_id = write_id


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


class ValueNotKept(KvorumError):
    """The value of a Get in a transaction is not available, although the key existed and the transaction is applied.

    The first reply to the transaction was lost, and nodes do not keep the values that a transaction has read.
    """
