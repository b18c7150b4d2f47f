"""An operation on one key as a request of its own."""

from datetime import datetime
from urllib.parse import quote_from_bytes

from ._call import Call
from ._http import Query, Request, Response, target
from ._item import Item
from ._operations import Checked
from ._outcome import Outcome
from ._sender import Sender

# The method of each operation, and what follows the key in its path.
ROUTES = {
    "get": ("GET", ""),
    "put": ("PUT", ""),
    "delete": ("DELETE", ""),
    "expiry": ("POST", "/expiry"),
    "increment": ("POST", "/increment"),
}


def outcome_of(operation: Checked) -> Outcome:
    return Outcome(operation.is_write, operation.identity, is_recorded=True)


async def attempt_alone(sender: Sender, call: Call, operation: Checked, consistency: Query | None = None) -> Item:
    """Make one attempt. The value of the result is the value that was read, or the sum of an increment."""
    method, suffix = ROUTES[operation.op]
    # Escape dots, because the keys "." and ".." would otherwise be treated as directories.
    path = "/v1/kv/" + quote_from_bytes(operation.key, safe="").replace(".", "%2E") + suffix
    if operation.is_write:
        headers = _condition_header(operation) + call.outcome.identity.header()
        request = Request(method, target(path, _query(operation)), headers, operation.value)
    else:
        request = Request(method, target(path, consistency) if consistency else path)
    return await sender.exchange(call, request, lambda response: _read(operation, response))


def _query(operation: Checked) -> Query:
    options = operation.options
    query = {name: options.get(name) for name in ("by", "min", "max", "expires_at")}
    if "ttl_ms" in options:
        query["ttl"] = f"{options['ttl_ms']}ms"
    elif operation.op == "expiry" and "expires_at" not in options:
        query["ttl"] = "none"
    return query


def _condition_header(operation: Checked) -> str:
    options = operation.options
    if "if_absent" in options:
        return "If-None-Match: *\r\n"
    if "if_revision" in options:
        return f'If-Match: "{options["if_revision"]}"\r\n'
    return "If-Match: *\r\n" if "if_present" in options else ""


def _read(operation: Checked, response: Response) -> Item:
    body = response.take_body()
    if operation.op == "delete":
        return Item(operation.key)
    if operation.op == "increment":
        return Item(operation.key, b"%d" % int(body))
    revision = int(response.header(b"etag").strip('W/"'))
    if expires_at := response.header(b"kvorum-expires-at"):
        return Item(operation.key, body, revision, expires_at=datetime.fromisoformat(expires_at))
    expires_in = response.header(b"kvorum-expires-in")
    return Item(operation.key, body, revision, float(expires_in) if expires_in else None)
