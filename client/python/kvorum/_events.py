"""The events of a watch, and their form in the HTTP API."""

from dataclasses import dataclass
from typing import Literal

from ._data import Json
from ._errors import KvorumError
from ._item import Item


@dataclass(frozen=True)
class Event:
    """An event of a watch. Only "put", "deleted" and "expired" have an item that is not empty.

    "ready": your copy of the keys is current. This event follows the keys that existed at the start of the watch, and
    comes again after each "stale" or "reset".
    "stale": the watch has lost the cluster, so your copy may be out of date. `cause` says why. The watch keeps trying.
    "reset": changes were missed. Discard your copy of the keys. The current keys follow, then "ready".
    """

    kind: Literal["put", "deleted", "expired", "ready", "stale", "reset"]
    item: Item = Item(b"")
    previous: Item | None = None
    id: str = ""  # pass it as `after` to resume a watch; it may be empty before "ready"
    cause: KvorumError | None = None

    def to_dict(self) -> Json:
        """Return the event for json.dumps, without its empty fields."""
        fields: Json = {
            "kind": self.kind,
            "item": self.item.to_dict() if self.item.key_bytes else None,
            "previous": self.previous and self.previous.to_dict(),
            "id": self.id,
            "cause": self.cause and str(self.cause),
        }
        return {name: value for name, value in fields.items() if value}


class MessageReader:
    """Splits a stream of server-sent events into messages."""

    def __init__(self) -> None:
        self._unfinished_line = bytearray()
        self._fields: dict[str, str] = {}

    def feed(self, data: bytes) -> list[dict[str, str]]:
        """Return the fields of each message that the data completes."""
        finished, newline, rest = data.rpartition(b"\n")
        if not newline:
            self._unfinished_line += rest
            return []
        lines = (self._unfinished_line + finished).decode().split("\n")
        self._unfinished_line = bytearray(rest)
        messages = []
        for line in lines:
            if line:
                name, _, value = line.partition(": ")
                self._fields[name] = value
            else:
                messages.append(self._fields)
                self._fields = {}
        return messages
