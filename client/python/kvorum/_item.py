from dataclasses import dataclass
from datetime import datetime

from ._data import Data, Json, decode_field, encode_field
from ._errors import ValueNotKept


@dataclass(frozen=True, repr=False)
class Item:
    """A key with its value. If the reply has no value or revision, they are b"" and 0."""

    key_bytes: bytes
    _value: bytes | None = b""  # None: see ValueNotKept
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
    def value(self) -> bytes:
        """The value. In the result of a transaction, this may raise ValueNotKept."""
        if self._value is None:
            detail = "the transaction was applied, but the reply with this value was lost: read the key again"
            raise ValueNotKept("value-not-kept", detail)
        return self._value

    @property
    def text(self) -> str:
        """The value as text. Raises UnicodeDecodeError unless it is UTF-8."""
        return self.value.decode()

    def to_dict(self) -> Json:
        """Return the item for json.dumps, with the field names of the HTTP API.

        A key or value that is not UTF-8 is in `key_base64` or `value_base64`. The result has no value if the value
        was not kept.
        """
        if self.is_prefix:
            return encode_field("prefix", self.key_bytes)
        fields = encode_field("key", self.key_bytes)
        if self._value is not None:
            fields |= encode_field("value", self._value)
        fields["revision"] = self.revision
        if self.ttl is not None:
            fields["ttl_ms"] = round(self.ttl * 1000)
        if self.expires_at is not None:
            fields["expires_at"] = self.expires_at.isoformat()
        return fields

    def __repr__(self) -> str:
        if self.is_prefix:
            return f"Item(prefix={_readable(self.key_bytes)!r})"
        value = "<not kept>" if self._value is None else repr(_readable(self._value))
        text = f"key={_readable(self.key_bytes)!r}, value={value}, revision={self.revision}"
        if self.ttl is not None:
            text += f", ttl={self.ttl}"
        if self.expires_at is not None:
            text += f", expires_at={self.expires_at.isoformat()!r}"
        return f"Item({text})"


def _readable(data: bytes) -> Data:
    try:
        return data.decode()
    except UnicodeDecodeError:
        return data


def parse_item(entry: Json, key: bytes | None = None) -> Item:
    """Read a line of a listing, an event, or the result of an operation. A result does not repeat the key."""
    if "prefix" in entry or "prefix_base64" in entry:
        return Item(decode_field(entry, "prefix"), is_prefix=True)
    expires_at = datetime.fromisoformat(entry["expires_at"]) if "expires_at" in entry else None
    return Item(
        decode_field(entry, "key") if key is None else key,
        decode_field(entry, "value"),
        entry.get("revision", 0),
        entry["ttl_ms"] / 1000 if "ttl_ms" in entry and not expires_at else None,
        expires_at,
    )
