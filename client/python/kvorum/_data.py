"""Keys, values and times, and their forms in the HTTP API."""

import base64
import json
import math
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime
from typing import Any, TypeVar
from urllib.parse import quote

import httpx

Data = str | bytes
Json = dict[str, Any]
V = TypeVar("V")


class _Omitted:
    def __repr__(self) -> str:
        return "OMITTED"


# The default of arguments that add a check. None cannot be the default, because None is also what
# a failed lookup returns, and passing that would silently remove the check.
OMITTED: Any = _Omitted()


def if_given(name: str, value: V, advice: str = "") -> V | None:
    """Return an argument, or None if it was omitted. Raise ValueError if it is None or ""."""
    if value is None or value == "":
        raise ValueError(f"{name} is {value!r}: give it a value, or leave it out{advice}")
    return None if value is OMITTED else value


@dataclass(frozen=True)
class Item:
    """A key with its value. If the reply has no value or revision, they are b"" and 0."""

    key_bytes: bytes
    value: bytes = b""
    revision: int = 0
    ttl: float | None = None  # seconds left, if it was stored with a ttl
    expires_at: datetime | None = None
    # True if, in a listing with a delimiter, the key is the common prefix of a group.
    is_prefix: bool = False

    @property
    def key(self) -> str:
        """The key as text. Raises UnicodeDecodeError unless it is UTF-8."""
        return self.key_bytes.decode()

    @property
    def text(self) -> str:
        """The value as text. Raises UnicodeDecodeError unless it is UTF-8."""
        return self.value.decode()


def to_bytes(data: Data) -> bytes:
    if not isinstance(data, (str, bytes)):
        raise TypeError(f"keys and values are str or bytes, not {type(data).__name__}")
    return data.encode() if isinstance(data, str) else data


def key_path(key: Data) -> str:
    # Escape dots, because the keys "." and ".." would otherwise be treated as directories.
    return "/v1/kv/" + quote(to_bytes(key), safe="").replace(".", "%2E")


def milliseconds(seconds: float) -> int:
    return math.ceil(seconds * 1000)  # round up, because a key must not expire early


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
    return to_bytes(entry.get(name, "")) or base64.b64decode(entry.get(name + "_base64", ""))


def parse_item(entry: Json) -> Item:
    if prefix := decode_field(entry, "prefix"):
        return Item(prefix, is_prefix=True)
    return Item(
        decode_field(entry, "key"),
        decode_field(entry, "value"),
        entry.get("revision", 0),
        entry["ttl_ms"] / 1000 if "ttl_ms" in entry else None,
        datetime.fromisoformat(entry["expires_at"]) if "expires_at" in entry else None,
    )


def read_json(response: httpx.Response) -> Json:
    return dict(json.loads(response.read()))


def read_revision(response: httpx.Response) -> int:
    response.read()  # drain the body so that the connection can be reused
    return int(response.headers["ETag"].strip('W/"'))


def read_item(key: Data, response: httpx.Response) -> Item:
    left, at = (response.headers.get("Kvorum-Expires-" + name) for name in ("In", "At"))
    return Item(
        to_bytes(key),
        response.read(),
        read_revision(response),
        float(left) if left and not at else None,
        datetime.fromisoformat(at) if at else None,
    )


def read_lines(response: httpx.Response) -> Iterator[str]:
    """Yield only complete lines.

    httpx's iter_lines is unsuitable: it also yields a truncated last line, and splits at U+0085.
    """
    rest = b""
    for chunk in response.iter_bytes():
        *lines, rest = (rest + chunk).split(b"\n")
        yield from (line.decode() for line in lines)
