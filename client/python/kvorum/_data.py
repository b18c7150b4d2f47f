"""Keys, values and times, and their forms in the HTTP API."""

import base64
import json
import math
from datetime import datetime, timedelta
from typing import Any, TypeVar

Data = str | bytes
Duration = timedelta | float  # a number is in seconds
Json = dict[str, Any]
V = TypeVar("V")


class _Omitted:
    def __repr__(self) -> str:
        return "OMITTED"

    def __reduce__(self) -> str:
        return "OMITTED"  # a copy of an operation must have the same object


# The default of arguments that add a check. None cannot be the default, because None is also what a failed lookup
# returns, and passing that would silently remove the check.
OMITTED: Any = _Omitted()


def if_given(name: str, value: V, advice: str = "") -> V | None:
    """Return an argument, or None if it was omitted. Raise ValueError if it is None or ""."""
    if value is None or value == "":
        raise ValueError(f"{name} is {value!r}: give it a value, or leave it out{advice}")
    return None if value is OMITTED else value


def to_bytes(data: Data) -> bytes:
    if isinstance(data, str):
        return data.encode()
    if isinstance(data, bytes):
        return data
    raise TypeError(f"keys and values are str or bytes, not {type(data).__name__}")


def seconds(duration: Duration) -> float:
    if isinstance(duration, timedelta):
        return duration.total_seconds()
    if isinstance(duration, (int, float)):
        return duration
    raise TypeError(f"a duration is a timedelta or a number of seconds, not {type(duration).__name__}")


def milliseconds(duration: Duration) -> float:
    return round(seconds(duration) * 1000, 6)  # without the rounding, 1.1 s would be slightly more than 1100 ms


def ttl_milliseconds(ttl: Duration) -> int:
    if seconds(ttl) <= 0:
        raise ValueError("ttl must be above 0")
    return max(math.ceil(milliseconds(ttl)), 1)  # round up, because a key must not expire early


def consistency(max_stale: Duration | None) -> dict[str, str]:
    """Return the query parameters of a read."""
    if max_stale is None:
        return {}
    if seconds(max_stale) <= 0:
        raise ValueError("max_stale must be above 0: leave it out for a linearizable read")
    limit = math.floor(milliseconds(max_stale))
    return {"consistency": "bounded", "max_stale": f"{limit}ms"} if limit else {}


def timestamp(moment: datetime) -> str:
    if moment.tzinfo is None:
        raise ValueError("expires_at has no time zone: use datetime.now(timezone.utc)")
    return moment.isoformat()


def encode_field(name: str, data: Data) -> Json:
    raw = to_bytes(data)
    try:
        return {name: raw.decode()}
    except UnicodeDecodeError:
        return {name + "_base64": base64.b64encode(raw).decode()}


def decode_field(entry: Json, name: str) -> bytes:
    if name in entry:
        return to_bytes(entry[name])
    return base64.b64decode(entry.get(name + "_base64", ""))


_ENCODER = json.JSONEncoder(ensure_ascii=False, separators=(",", ":"))


def encode_json(fields: Json) -> bytes:
    return _ENCODER.encode(fields).encode()


def decode_lines(body: bytes) -> list[Json]:
    """Return the objects of a reply that has one on each line. Raise ValueError if a line is cut."""
    if not body.endswith(b"\n"):
        raise ValueError("the last line is incomplete")
    # One array is parsed several times faster than its lines one by one.
    lines: list[Json] = json.loads(b"[" + body[:-1].replace(b"\n", b",") + b"]")
    return lines
