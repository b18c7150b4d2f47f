import json
from collections.abc import Sequence
from dataclasses import KW_ONLY, dataclass
from datetime import datetime
from typing import ClassVar

from ._data import (
    OMITTED,
    Data,
    Item,
    Json,
    encode_field,
    if_given,
    milliseconds,
    parse_item,
    read_json,
    timestamp,
)
from ._transport import Request, Transport


@dataclass(frozen=True)
class Compare:
    """A key and exactly one test. For `greater` and `less` an absent key counts as 0."""

    key: Data
    _: KW_ONLY
    absent: bool | None = None
    present: bool | None = None
    revision: int | None = None
    value: Data | None = None
    greater: int | None = None
    less: int | None = None


@dataclass(frozen=True)
class Operation:
    """A step of a transaction. Fields mean the same as in the methods of Client."""

    _op: ClassVar[str]
    key: Data


@dataclass(frozen=True, kw_only=True)
class _Expiring(Operation):
    ttl: float | None = None
    expires_at: datetime | None = None


class Get(Operation):
    """Read a key."""

    _op = "get"


class Delete(Operation):
    """Delete a key, if it is there."""

    _op = "delete"


@dataclass(frozen=True, kw_only=True)
class Expire(Operation):
    """Set or remove the expiry of a key, if it is there."""

    _op = "expiry"
    ttl: float = OMITTED
    expires_at: datetime = OMITTED


@dataclass(frozen=True)
class Put(_Expiring):
    """Store a value."""

    _op = "put"
    value: Data


@dataclass(frozen=True)
class Increment(_Expiring):
    """Add to a counter.

    If the sum is below `min` or above `max`, the whole transaction is refused.
    """

    _op = "increment"
    by: int = 1
    _: KW_ONLY
    min: int = OMITTED
    max: int = OMITTED


@dataclass(frozen=True)
class TransactionResult:
    """`succeeded` says whether all comparisons held.

    `results` has one element for each executed operation: an Item, or None if the key was not
    found. `results` itself is None if the transaction contains writes and the client had to retry
    it after a lost reply, because nodes do not store the results.
    """

    succeeded: bool
    results: list[Item | None] | None


def transact(
    transport: Transport,
    compare: Sequence[Compare],
    then: Sequence[Operation],
    otherwise: Sequence[Operation] = (),
    idempotency_key: str = OMITTED,
    timeout: float | None = None,
) -> TransactionResult:
    then, otherwise = list(then), list(otherwise)  # a generator can be read only once
    lists = {
        "compare": [_encode(step) for step in compare],
        "then": [_encode(step) for step in then],
        "else": [_encode(step) for step in otherwise],
    }
    request = Request(
        "POST",
        "/v1/txn",
        body=json.dumps(lists, ensure_ascii=False).encode(),
        write=any(step["op"] != "get" for step in lists["then"] + lists["else"]),
        idempotency_key=if_given("idempotency_key", idempotency_key),
        timeout=timeout,
    )
    reply = transport.call(request, read_json)
    if reply.get("replayed"):
        return TransactionResult(reply["succeeded"], None)
    results = [
        None if result["status"] == 404 else parse_item(result | encode_field("key", step.key))
        for step, result in zip(then if reply["succeeded"] else otherwise, reply["results"])
    ]
    return TransactionResult(reply["succeeded"], results)


def _encode(step: Compare | Operation) -> Json:
    fields: Json = {"op": step._op} if isinstance(step, Operation) else {}
    for name, value in vars(step).items():
        if name in ("by", "min", "max") or isinstance(step, Expire):
            value = if_given(name, value)
        if value is None:
            continue
        if name in ("key", "value"):
            fields |= encode_field(name, value)
        elif name == "ttl":
            fields["ttl_ms"] = milliseconds(value)
        else:
            fields[name] = timestamp(value) if name == "expires_at" else value
    return fields
