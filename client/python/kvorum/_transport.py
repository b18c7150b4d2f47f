"""Endpoints, retries and outcomes. The rules are in client/README.md of the repository."""

import ipaddress
import os
import random
import ssl
import threading
import time
import uuid
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import TypeVar
from urllib.parse import quote, urlencode

import httpx

from ._data import Data, if_given
from ._errors import ConditionFailed, KvorumError, NotApplied, UnknownOutcome

T = TypeVar("T")
Query = Mapping[str, Data | int | None]

# Times are in seconds.
FIRST_ATTEMPT_TIMEOUT = 2.0
MAX_SILENCE = 15.0  # a node answers, or sends a heartbeat, within 10 s
IDEMPOTENCY_LIFETIME = 100.0  # nodes keep an idempotency key for at least 120 s

# Nodes record these refusals of a single write under its idempotency key, so they cover all
# attempts.
RECORDED = {"precondition-failed", "not-found", "not-a-number", "number-out-of-range"}
RETRY_STATUSES = {408, 421, 429, 500, 502, 503, 504}
# Nodes and proxies reject a malformed or unauthorized request with these, before executing it.
INVALID_STATUSES = {400, 401, 403, 405, 413, 414, 422, 431}


@dataclass(frozen=True)
class Request:
    method: str
    path: str
    query: Query = field(default_factory=dict)
    headers: Mapping[str, str] = field(default_factory=dict)
    body: bytes = b""
    write: bool = False
    idempotency_key: str | None = None  # set only if the caller supplied an idempotency key
    timeout: float | None = None  # overrides the client's timeout
    stream: bool = False  # the reply is an endless stream
    stop: threading.Event | None = None  # once it is set, there is no further attempt

    def as_write(self, idempotency_key: str) -> "Request":
        own = if_given("idempotency_key", idempotency_key)
        return replace(self, write=True, idempotency_key=own)

    def target(self) -> str:
        given = {k: v for k, v in self.query.items() if v is not None and v is not False}
        query = urlencode(
            {k: "true" if v is True else v for k, v in given.items()}, quote_via=quote
        )
        return f"{self.path}?{query}" if query else self.path


@dataclass
class Failure(Exception):
    """The failure of one attempt."""

    code: str
    detail: str
    may_be_applied: bool = True
    status: int = 0  # 0: no complete reply
    retry_after: float = 0
    revision: int = 0

    @property
    def temporary(self) -> bool:
        return not self.status or self.status in RETRY_STATUSES or self.is_conflict

    @property
    def is_conflict(self) -> bool:
        return self.code == "transaction-conflict"


class Attempts:
    """Tracks the failed attempts of one call, and decides on retries and on the final outcome."""

    def __init__(self, request: Request, timeout: float, endpoints: int) -> None:
        self.idempotency_key = request.idempotency_key or uuid.uuid4().hex
        self._request = request
        self._endpoints = endpoints
        self._deadline = time.monotonic() + timeout
        # Use the wall clock, because the monotonic clock may stop while this machine is suspended.
        self._repeat_deadline = time.time() + IDEMPOTENCY_LIFETIME
        self._failures: list[Failure] = []
        self._timeouts = 0

    def _time_left(self) -> float:
        return self._deadline - time.monotonic()

    def next_timeout(self) -> float:
        first = FIRST_ATTEMPT_TIMEOUT if self._endpoints > 1 else MAX_SILENCE
        return max(min(first * 2.0**self._timeouts, self._time_left()), 0.001)

    def wait_for_retry(self, failure: Failure, took: float) -> bool:
        """Wait until the next attempt is due. Return False if the call should give up."""
        self._failures.append(failure)
        self._timeouts += isinstance(failure.__cause__, httpx.TimeoutException)
        count = len(self._failures)
        misconfigured = self._is_misconfigured()
        if not failure.temporary or misconfigured and count >= 2 * self._endpoints:
            return False
        pause = backoff(count)
        if failure.status == 429 or count >= self._endpoints and not misconfigured:
            pause = max(pause, min(failure.retry_after, self._time_left() / 2))
        # Retry a write only if the time left lets a node refuse it again. If the deadline
        # interrupted the attempt, a write that is now known to be not applied would get an unknown
        # outcome.
        needed = took + 0.1 if self._request.write and self._is_not_applied() else 0
        if pause + needed >= self._time_left():
            return False
        if (self._request.stop or threading.Event()).wait(pause):
            return False
        return self._time_left() > 0 and time.time() < self._repeat_deadline

    def error(self) -> KvorumError:
        reason = next((f for f in reversed(self._failures) if f.status), self._failures[-1])
        if self._request.write and not self._is_not_applied():
            detail = f"the write may or may not take effect: {reason.detail}"
            return UnknownOutcome(reason.code, detail, self.idempotency_key)
        if reason.code == "precondition-failed":
            return ConditionFailed(reason.code, reason.detail, reason.revision)
        temporary = reason.temporary and not self._is_misconfigured()
        return NotApplied(reason.code, reason.detail, temporary)

    def _is_misconfigured(self) -> bool:
        return all(f.code in ("wrong-cluster", "bad-certificate") for f in self._failures)

    def _is_not_applied(self) -> bool:
        last = self._failures[-1]
        recorded = last.code in RECORDED and self._request.path != "/v1/txn"
        if recorded and time.time() < self._repeat_deadline:
            return True
        if self._request.idempotency_key and last.status not in INVALID_STATUSES:
            return False  # an earlier call may have sent the same write
        return not any(failure.may_be_applied for failure in self._failures)


class Transport:
    """Sends requests to the endpoints of one cluster."""

    def __init__(
        self, endpoints: Sequence[str], token: str | None, tls: ssl.SSLContext, timeout: float
    ) -> None:
        if not endpoints:
            raise ValueError("give at least one endpoint, such as http://127.0.0.1:8080")
        if not 0 < timeout <= IDEMPOTENCY_LIFETIME:
            raise ValueError(f"timeout must be above 0 and at most {IDEMPOTENCY_LIFETIME:g} s")
        urls = (parse_endpoint(text, bool(token)) for text in endpoints)
        self._endpoints = list({url.netloc: url for url in urls}.values())
        self._preferred = 0
        self._timeout = timeout
        # The Kvorum-Cluster header, learned from the first reply.
        self._cluster: dict[str, str] = {}
        self._headers = {"Authorization": f"Bearer {token.strip()}"} if token else None
        self._tls = tls
        self._closed = False
        self._connections = self._new_connections()

    def _new_connections(self) -> tuple[int, httpx.Client]:
        """Return an empty connection pool, with the id of the process that may use it."""
        return os.getpid(), httpx.Client(
            headers=self._headers,
            verify=self._tls,
            limits=httpx.Limits(max_connections=None, keepalive_expiry=60),
            trust_env=False,  # a proxy from the environment could read the token
        )

    def _pool(self) -> httpx.Client:
        """Return the connection pool of this process.

        A forked child inherits its parent's sockets, and two processes on one socket would read
        each other's replies. The child drops the inherited pool without calling it, because a
        thread of the parent may have held the pool's lock at the time of the fork. The check uses
        the process id, because servers that fork in C may skip the hooks of os.register_at_fork.
        """
        if self._closed:
            raise RuntimeError("the client is closed")
        if self._connections[0] != os.getpid():
            self._connections = self._new_connections()
        return self._connections[1]

    def close(self) -> None:
        self._closed = True
        owner, pool = self._connections
        if owner == os.getpid():
            pool.close()

    def call(self, request: Request, read: Callable[[httpx.Response], T]) -> T:
        """Send a request until `read` returns. `read` may raise Failure to fail the attempt."""
        attempts = Attempts(request, request.timeout or self._timeout, len(self._endpoints))
        endpoint = self._endpoints[self._preferred]
        while True:
            begun = time.monotonic()
            try:
                return self._attempt(endpoint, request, attempts, read)
            except Failure as failure:
                if failure.temporary and not failure.is_conflict:
                    endpoint = self.leave(endpoint)
                if not attempts.wait_for_retry(failure, time.monotonic() - begun):
                    raise attempts.error() from failure.__cause__

    def leave(self, url: httpx.URL) -> httpx.URL:
        """Make later calls avoid the endpoint of a URL, and return the next endpoint."""
        index = [endpoint.netloc for endpoint in self._endpoints].index(url.netloc)
        following = (index + 1) % len(self._endpoints)
        if self._preferred == index:
            self._preferred = following
        return self._endpoints[following]

    def _attempt(
        self,
        endpoint: httpx.URL,
        request: Request,
        attempts: Attempts,
        read: Callable[[httpx.Response], T],
    ) -> T:
        headers = {**request.headers, **self._cluster}
        if request.write:
            headers["Idempotency-Key"] = f'"{attempts.idempotency_key}"'
        url = str(endpoint).rstrip("/") + request.target()
        pool = self._pool()
        if request.stream:
            # A forked child may finalize an inherited stream, which takes the lock of its pool.
            # Another thread may have held the lock of the shared pool at the time of the fork.
            _, pool = self._new_connections()
        built = pool.build_request(
            request.method,
            url,
            headers=headers,
            content=request.body,
            timeout=attempts.next_timeout(),
        )
        try:
            response = pool.send(built, stream=True)
            try:
                self._check(response)
                if request.stream:  # httpx looks at the timeout again when the body begins
                    built.extensions["timeout"]["read"] = MAX_SILENCE
                return read(response)
            except BaseException:
                response.close()
                raise
        except (httpx.ConnectError, httpx.ConnectTimeout) as error:
            if "CERTIFICATE_VERIFY_FAILED" in str(error):
                detail = f"{endpoint}: {error}: give the output of 'kvorum secret ca' as ca_cert"
                raise Failure("bad-certificate", detail, may_be_applied=False) from error
            raise Failure("no-reply", f"{endpoint}: {error}", may_be_applied=False) from error
        except httpx.LocalProtocolError:  # hide this error, because its text may contain the token
            raise ValueError("use visible ASCII in tokens, ids and idempotency keys") from None
        except (httpx.RequestError, OSError, ValueError, LookupError) as error:
            raise Failure("no-reply", f"{endpoint}: {error!r}") from error

    def _check(self, response: httpx.Response) -> None:
        cluster = response.headers.get("Kvorum-Cluster")
        if cluster and response.status_code not in (401, 403, 503):
            if self._cluster.setdefault("Kvorum-Cluster", cluster) != cluster:
                raise Failure("wrong-cluster", "the endpoints belong to different clusters")
        if not response.is_success or response.headers.get("Kvorum-Outcome") != "applied":
            raise read_failure(response)


def read_failure(response: httpx.Response) -> Failure:
    status, outcome = response.status_code, response.headers.get("Kvorum-Outcome")
    body = response.read()
    if not outcome:
        detail = f"status {status} from a proxy or another server: {body[:200]!r}"
        return Failure("no-reply", detail, status not in INVALID_STATUSES, status)
    problem = response.json()
    code, wait = problem["code"], response.headers.get("Retry-After", "")
    # With these errors, this attempt was not applied. A node reports "unknown" only because it
    # cannot rule out earlier attempts, which the client tracks on its own.
    refused = code in ("overloaded", "transaction-conflict") or status in (503, 507)
    may_be_applied = outcome != "not-applied" and not refused
    detail = problem.get("detail") or problem["title"]
    retry_after = int(wait) if wait.isdigit() else 0
    return Failure(code, detail, may_be_applied, status, retry_after, problem.get("revision", 0))


def backoff(failures: int) -> float:
    return min(0.0125 * 2.0 ** min(failures, 7), 1.0) * random.uniform(0.5, 1)


def parse_endpoint(text: str, has_token: bool) -> httpx.URL:
    url = httpx.URL(text.strip())
    if url.scheme not in ("http", "https") or not url.host or url.userinfo or url.raw_path != b"/":
        raise ValueError("write each endpoint as http://host:port or https://host:port")
    if has_token and url.scheme == "http" and not is_loopback(url.host):
        raise ValueError(f"a token is not sent over plain HTTP to {url.host}: use https://")
    return url


def is_loopback(host: str) -> bool:
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"
