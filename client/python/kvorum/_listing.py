import json
from collections.abc import Iterator

import httpx

from ._data import Item, Json, parse_item, read_lines
from ._errors import NotApplied
from ._transport import Failure, Query, Request, Transport

PAGE_SIZE = 1000
MAX_SNAPSHOT = 100_000


def scan(
    transport: Transport,
    query: Query,
    limit: int | None = None,
    page_size: int = PAGE_SIZE,
    timeout: float | None = None,
) -> Iterator[Item]:
    snapshot, cursor = query.get("snapshot"), None
    size = MAX_SNAPSHOT if snapshot else page_size
    while limit != 0:
        page: Query = {**query, "cursor": cursor, "limit": min(limit or size, size)}
        entries, end = fetch_page(transport, page, timeout)
        cursor = end.get("cursor")
        if limit is not None:
            limit -= len(entries)
        if snapshot and cursor and limit != 0:
            raise NotApplied("invalid-request", f"a snapshot has at most {size} keys: list fewer")
        yield from map(parse_item, entries)
        if not cursor:
            return


def fetch_page(
    transport: Transport, query: Query, timeout: float | None = None
) -> tuple[list[Json], Json]:
    """Return the entries of one page and its last line.

    The whole page is read before it is returned, so that a retry never yields a key twice.
    """

    def read(response: httpx.Response) -> tuple[list[Json], Json]:
        *entries, end = map(json.loads, read_lines(response))
        can_continue = entries and end.get("cursor") and not query.get("snapshot")
        if not end["complete"] and not can_continue:
            problem = end["problem"]
            raise Failure(problem["code"], problem.get("detail", ""), status=problem["status"])
        return entries, end

    return transport.call(Request("GET", "/v1/kv", query, timeout=timeout), read)
