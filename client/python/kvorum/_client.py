import math
import os
import ssl
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager
from datetime import datetime

import httpx

from ._data import (
    OMITTED,
    Data,
    Item,
    Json,
    if_given,
    key_path,
    milliseconds,
    read_item,
    read_revision,
    timestamp,
    to_bytes,
)
from ._errors import NotApplied
from ._listing import PAGE_SIZE, fetch_page, scan
from ._lock import Lock, hold
from ._transaction import Compare, Operation, TransactionResult, transact
from ._transport import Query, Request, T, Transport
from ._watch import Watch


class Client:
    """A client of one cluster. Threads and forked processes can share it.

    Reads are linearizable.
    Keys have 1 to 1024 bytes, values by default at most 1 MiB. A str is stored as UTF-8.
    Durations are in seconds. Each call may raise NotApplied, and each write UnknownOutcome.
    Each write runs at most once, because it has an idempotency key. The client generates a
    random one unless you pass `idempotency_key`.

    `endpoints` are URLs such as "https://kv1:8080", in a list or separated by commas.
    `token` is not sent over plain HTTP, except to this machine.
    `ca_cert` is a PEM file with the certificate authorities to trust instead of the system's.
    `timeout` is how long a call keeps retrying, at most 100 seconds.
    """

    def __init__(
        self,
        endpoints: str | Sequence[str] = "http://127.0.0.1:8080",
        *,
        token: str | None = None,
        ca_cert: str | os.PathLike[str] | None = None,
        timeout: float = 30,
    ) -> None:
        urls = endpoints.split(",") if isinstance(endpoints, str) else endpoints
        tls = ssl.create_default_context(cafile=ca_cert)
        self._transport = Transport(urls, token, tls, timeout)

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Close the connections. Close all watches and release all locks before calling this."""
        self._transport.close()

    def get(self, key: Data) -> Item | None:
        """Read a key. Return None if it is absent."""
        return self._if_found(Request("GET", key_path(key)), lambda reply: read_item(key, reply))

    def put(
        self,
        key: Data,
        value: Data,
        *,
        ttl: float | None = None,
        expires_at: datetime | None = None,
        if_absent: bool = False,
        if_present: bool = False,
        if_revision: int | None = OMITTED,
        idempotency_key: str = OMITTED,
    ) -> int:
        """Store a value and return its revision. A condition may raise ConditionFailed.

        Without `ttl` or `expires_at` the key does not expire, even if it did before.
        To compare and set a key that may be absent, pass both
        `if_absent=item is None` and `if_revision=item and item.revision`.
        """
        query, headers = _expiry(ttl, expires_at), _condition(if_revision, if_absent, if_present)
        request = Request("PUT", key_path(key), query, headers, to_bytes(value))
        return self._transport.call(request.as_write(idempotency_key), read_revision)

    def delete(
        self, key: Data, *, if_revision: int = OMITTED, idempotency_key: str = OMITTED
    ) -> bool:
        """Delete a key and say whether it was there. A condition may raise ConditionFailed."""
        request = Request("DELETE", key_path(key), headers=_condition(if_revision))
        return self._if_found(request.as_write(idempotency_key), httpx.Response.read) is not None

    def expire(
        self,
        key: Data,
        *,
        ttl: float = OMITTED,
        expires_at: datetime = OMITTED,
        if_revision: int = OMITTED,
        idempotency_key: str = OMITTED,
    ) -> int | None:
        """Set when a key expires. Without `ttl` or `expires_at`, remove its expiry.

        Return the key's new revision, or None if the key is absent.
        """
        expiry = _expiry(if_given("ttl", ttl), if_given("expires_at", expires_at))
        query = expiry or {"ttl": "none"}
        request = Request("POST", key_path(key) + "/expiry", query, _condition(if_revision))
        return self._if_found(request.as_write(idempotency_key), read_revision)

    def increment(
        self,
        key: Data,
        by: int = 1,
        *,
        min: int = OMITTED,
        max: int = OMITTED,
        ttl: float | None = None,
        expires_at: datetime | None = None,
        idempotency_key: str = OMITTED,
    ) -> int:
        """Add to a signed 64-bit counter and return the sum.

        An absent key counts as 0. `ttl` and `expires_at` apply only if the key is created. A sum
        below `min` or above `max` raises NotApplied with the code "number-out-of-range".
        """
        bounds = {"min": if_given("min", min), "max": if_given("max", max)}
        query = {"by": if_given("by", by), **bounds, **_expiry(ttl, expires_at)}
        request = Request("POST", key_path(key) + "/increment", query).as_write(idempotency_key)
        return self._transport.call(request, lambda response: int(response.read()))

    def transact(
        self,
        *,
        compare: Sequence[Compare] = (),
        then: Sequence[Operation] = (),
        otherwise: Sequence[Operation] = (),
        idempotency_key: str = OMITTED,
    ) -> TransactionResult:
        """Execute `then` if all comparisons hold, else `otherwise`, as one atomic step.

        A transaction may have at most 128 comparisons and operations in total, and 4 MiB. A key
        may appear at most once in `then` and at most once in `otherwise`.
        """
        return transact(self._transport, compare, then, otherwise, idempotency_key)

    def list(
        self,
        prefix: Data = "",
        *,
        start: Data = "",
        end: Data = "",
        reverse: bool = False,
        keys_only: bool = False,
        delimiter: Data = "",
        snapshot: bool = False,
        limit: int | None = None,
        page_size: int = PAGE_SIZE,
    ) -> Iterator[Item]:
        """Yield the keys with a prefix in the order of their bytes, with start <= key < end.

        Keys that contain `delimiter` after the prefix are grouped like directories; see
        Item.is_prefix. The client holds `page_size` keys in memory at a time. With `snapshot`, all
        keys are read at the same moment, in one page. NotApplied is raised if that page would have
        more than 100,000 keys.
        """
        keys: Query = {**_range(prefix, start, end), "delimiter": delimiter}
        query: Query = {**keys, "reverse": reverse, "keys_only": keys_only, "snapshot": snapshot}
        return scan(self._transport, query, limit, page_size)

    def count(
        self, prefix: Data = "", *, start: Data = "", end: Data = "", snapshot: bool = False
    ) -> int:
        """Count the keys that `list` would yield, without fetching them."""
        query: Query = {**_range(prefix, start, end), "snapshot": snapshot}
        _, last_line = fetch_page(self._transport, {**query, "count": True})
        return int(last_line["count"])

    def watch(
        self,
        *,
        key: Data | None = None,
        prefix: Data | None = None,
        from_now: bool = False,
        after: str = "",
        previous: bool = False,
    ) -> Watch:
        """Watch a key or a prefix. Yield the existing keys, "ready", and then each change in order.

        The watch connects when the iteration begins, and from then on resumes after any outage.
        `previous` adds the previous value to each event. `from_now` leaves out the existing keys.
        `after` resumes after the event with that Event.id.

        A watch that has missed changes yields the event "reset". With `from_now` or `after`, it
        raises NotApplied with the code "watch-gap" instead.
        """
        if after is None:  # the watch would start over, and miss deletions
            raise ValueError("after is None: give it a value, or leave it out")
        start = "now" if from_now else None
        query: Query = {"key": key, "prefix": prefix, "from": start, "previous": previous}
        return Watch(self._transport, query, after)

    def lock(
        self, name: str, *, ttl: float = 15, wait: float = math.inf, holder: str = ""
    ) -> AbstractContextManager[Lock]:
        """Hold a lock during a `with` block. It is not reentrant. Waiters get it in order.

        If the holder dies or fails to release the lock, the lock becomes free after `ttl` seconds.
        `holder` tells other processes who has the lock. Entering the block raises LockHeld if the
        lock is not acquired within `wait` seconds. Leaving it raises LockLost if the lock was lost.
        """
        return hold(self._transport, name, ttl, wait, holder)

    def _if_found(self, request: Request, read: Callable[[httpx.Response], T]) -> T | None:
        try:
            return self._transport.call(request, read)
        except NotApplied as error:
            if error.code != "not-found":
                raise
            return None


def _expiry(ttl: float | None, expires_at: datetime | None) -> Json:
    query = {} if ttl is None else {"ttl": f"{milliseconds(ttl)}ms"}
    return query if expires_at is None else {**query, "expires_at": timestamp(expires_at)}


def _range(prefix: Data, start: Data, end: Data) -> Query:
    # to_bytes refuses None, which would otherwise select all keys.
    return {"prefix": to_bytes(prefix), "start": to_bytes(start), "end": to_bytes(end)}


def _condition(revision: int | None, absent: bool = False, present: bool = False) -> dict[str, str]:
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
        return {"If-None-Match": "*"}
    if revision is not None:
        return {"If-Match": f'"{revision}"'}
    return {"If-Match": "*"} if present else {}
