"""Calls on a range of keys."""

import json
from collections import deque
from collections.abc import AsyncIterator, Callable

from ._call import Call
from ._data import Json, decode_lines
from ._errors import KvorumError, NotApplied, UnknownOutcome
from ._failure import from_problem
from ._http import Query, Request, Response, target
from ._item import Item, parse_item
from ._outcome import Outcome
from ._transport import Transport

PAGE_SIZE = 1000
MAX_SNAPSHOT = 100_000


class Listing(AsyncIterator[Item]):
    """Fetches one page after the other. It holds no connection in between, so it needs no closing."""

    def __init__(self, transport: Callable[[], Transport], query: Query, limit: int | None, page_size: int) -> None:
        self._transport = transport
        self._query = query
        self._remaining = limit
        self._page_size = MAX_SNAPSHOT if query.get("snapshot") else page_size
        self._items: deque[Item] = deque()
        self._cursor: str | None = None
        self._has_more = limit != 0

    async def __anext__(self) -> Item:
        while not self._items and self._has_more:
            await self._fetch()
        if not self._items:
            raise StopAsyncIteration
        return self._items.popleft()

    async def _fetch(self) -> None:
        transport = self._transport()
        limit = min(self._remaining or self._page_size, self._page_size)
        query: Query = {**self._query, "cursor": self._cursor, "limit": limit}
        items, end = await fetch_page(transport, transport.new_call(Outcome()), query)
        remaining = None if self._remaining is None else self._remaining - len(items)
        has_more = bool(end.get("cursor")) and remaining != 0
        if has_more and query.get("snapshot"):
            raise NotApplied("invalid-request", f"a snapshot has at most {MAX_SNAPSHOT} keys: list fewer")
        self._items.extend(items)
        self._cursor = end.get("cursor")
        self._remaining = remaining
        self._has_more = has_more


async def fetch_page(transport: Transport, call: Call, query: Query) -> tuple[list[Item], Json]:
    """Return the items of one page and its last line.

    The whole page is read before it is returned, so that a retry never yields a key twice.
    """

    def read(response: Response) -> tuple[list[Item], Json]:
        *entries, end = decode_lines(response.take_body())
        can_continue = entries and end.get("cursor") and not query.get("snapshot")
        if not end["complete"] and not can_continue:
            raise from_problem(end["problem"], end["problem"]["status"], "not-applied")
        return [parse_item(entry) for entry in entries], end

    call.lane = ("listing", None)
    return await transport.send(call, Request("GET", target("/v1/kv", query)), read)


async def delete_prefix(transport: Transport, prefix: bytes) -> int:
    """Send as many requests as the deletion needs. Each has the whole timeout, because each makes progress."""
    request = Request("DELETE", target("/v1/kv", {"prefix": prefix}))
    deleted = 0
    is_complete = False
    while not is_complete:
        call = transport.new_call(Outcome(is_write=True))
        call.lane = ("prefix", None)
        try:
            count, is_complete = await transport.send(call, request, _read_deletion)
        except KvorumError as error:
            if deleted == 0:
                raise
            raise UnknownOutcome(error.code, f"{deleted} keys were deleted, perhaps not all: {error.detail}") from error
        deleted += count
    return deleted


def _read_deletion(response: Response) -> tuple[int, bool]:
    reply = json.loads(response.take_body())
    return reply["deleted"], reply["complete"]
