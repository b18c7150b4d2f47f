"""Operations on one key. Single calls, batches and transactions all consist of these."""

import operator
from dataclasses import KW_ONLY, dataclass
from datetime import datetime
from typing import ClassVar

from ._data import OMITTED, Data, Duration, Json, encode_field, if_given, timestamp, to_bytes, ttl_milliseconds
from ._identity import NO_IDENTITY, Identity, given_identity


@dataclass(frozen=True)
class Operation:
    """A step of a transaction or a batch. Fields mean the same as in the methods of the client.

    In a transaction, an operation has no condition, idempotency key or write id of its own.
    """

    _op: ClassVar[str]
    key: Data

    def _options(self) -> Json:
        """Check the expiry, the condition and the numbers, and return them as in a line of a batch."""
        return {}


@dataclass(frozen=True, kw_only=True)
class _Write(Operation):
    idempotency_key: str = OMITTED
    write_id: str | None = OMITTED


class Get(Operation):
    """Read a key."""

    _op = "get"


@dataclass(frozen=True)
class Put(_Write):
    """Store a value."""

    _op = "put"
    value: Data
    _: KW_ONLY
    ttl: Duration | None = None
    expires_at: datetime | None = None
    if_absent: bool = False
    if_present: bool = False
    if_revision: int | None = OMITTED

    def _options(self) -> Json:
        condition = _condition(self.if_revision, self.if_absent, self.if_present)
        return _expiry(self.ttl, self.expires_at) | condition


@dataclass(frozen=True, kw_only=True)
class Delete(_Write):
    """Delete a key, if it is there."""

    _op = "delete"
    if_revision: int = OMITTED

    def _options(self) -> Json:
        return _condition(self.if_revision)


@dataclass(frozen=True, kw_only=True)
class Expire(_Write):
    """Set or remove the expiry of a key, if it is there."""

    _op = "expiry"
    ttl: Duration = OMITTED
    expires_at: datetime = OMITTED
    if_revision: int = OMITTED

    def _options(self) -> Json:
        expiry = _expiry(if_given("ttl", self.ttl), if_given("expires_at", self.expires_at))
        return expiry | _condition(self.if_revision)


@dataclass(frozen=True)
class Increment(_Write):
    """Add to a counter. In a transaction, a sum below `min` or above `max` makes the whole transaction fail."""

    _op = "increment"
    by: int = 1
    _: KW_ONLY
    min: int = OMITTED
    max: int = OMITTED
    ttl: Duration | None = None
    expires_at: datetime | None = None

    def _options(self) -> Json:
        options = _expiry(self.ttl, self.expires_at)
        for name, number in ("by", self.by), ("min", self.min), ("max", self.max):
            if if_given(name, number) is not None:
                options[name] = operator.index(number)
        return options


class Checked:
    """An operation whose fields have been checked and converted for the HTTP API."""

    def __init__(self, operation: Operation) -> None:
        if not isinstance(operation, Operation):
            raise TypeError(f"an operation is a Get, Put, Delete, Expire or Increment, not {type(operation).__name__}")
        self.op = operation._op
        self.key = to_bytes(operation.key)
        self.value = to_bytes(operation.value) if isinstance(operation, Put) else b""
        self.options = operation._options()
        self.is_write = False
        self.identity = NO_IDENTITY
        if isinstance(operation, _Write):
            self.is_write = True
            self.identity = given_identity(operation.write_id, operation.idempotency_key)

    def fields(self, identity: Identity) -> Json:
        """Return the operation as a line of a batch or a step of a transaction."""
        fields = {"op": self.op, **encode_field("key", self.key), **self.options, **identity.fields()}
        if self.op == "put":
            fields |= encode_field("value", self.value)
        return fields


def _expiry(ttl: Duration | None, expires_at: datetime | None) -> Json:
    options: Json = {}
    if ttl is not None:
        options["ttl_ms"] = ttl_milliseconds(ttl)
    if expires_at is not None:
        options["expires_at"] = timestamp(expires_at)
    return options


def _condition(revision: int | None, absent: bool = False, present: bool = False) -> Json:
    if if_given("if_absent", absent) and revision is None:
        revision = OMITTED  # the caller has read the key, and found it absent
    advice = "; only put takes if_absent, for a key that must not exist"
    revision = if_given("if_revision", revision, advice)
    if revision == 0:
        raise ValueError(f"if_revision is 0, which no key has{advice}")
    if_given("if_present", present)
    if absent and (present or revision is not None):
        raise ValueError("if_absent excludes if_present and if_revision: give only one condition")
    if absent:
        return {"if_absent": True}
    if revision is not None:
        return {"if_revision": operator.index(revision)}
    return {"if_present": True} if present else {}
