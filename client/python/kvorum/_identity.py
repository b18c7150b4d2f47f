from dataclasses import dataclass

from ._config import check_header_value
from ._data import Json, if_given


@dataclass(frozen=True, slots=True)
class Identity:
    """That by which a node recognizes the repetition of a write. At most one of the fields is set."""

    write_id: str | None = None
    idempotency_key: str | None = None

    def __bool__(self) -> bool:
        return bool(self.write_id or self.idempotency_key)

    def header(self) -> str:
        if self.idempotency_key:
            return f'Idempotency-Key: "{self.idempotency_key}"\r\n'
        return f"Kvorum-Write-Id: {self.write_id}\r\n" if self.write_id else ""

    def fields(self) -> Json:
        """Return the identity as in a line of a batch."""
        if self.idempotency_key:
            return {"idempotency_key": self.idempotency_key}
        return {"write_id": self.write_id} if self.write_id else {}


NO_IDENTITY = Identity()


def given_identity(write_id: str | None, idempotency_key: str) -> Identity:
    """Check the arguments of a call."""
    identity = Identity(_check("write_id", write_id), _check("idempotency_key", idempotency_key))
    if identity.write_id and identity.idempotency_key:
        raise ValueError("write_id and idempotency_key exclude each other: give one")
    return identity


def _check(name: str, value: str | None) -> str | None:
    given = if_given(name, value)
    return None if given is None else check_header_value(name, given)
