"""One attempt: a request to one endpoint, and its reply."""

import ssl
import time
from collections import defaultdict
from collections.abc import Callable
from functools import partial
from typing import TypeVar

from ._call import Call, Purpose
from ._config import Config, Endpoint
from ._endpoints import Endpoints
from ._failure import MALFORMED, Failure, closed, from_response, malformed
from ._http import Connection, Request, Response
from ._limiter import Limiter
from ._pool import Pool
from ._runtime import Runtime

T = TypeVar("T")

# These limit the requests in flight, and so the connections. Watches are not counted.
MAX_REQUESTS = {Purpose.APPLICATION: 128, Purpose.LOCK_WAITER: 32, Purpose.LOCK_HOLDER: 32, Purpose.DISCOVERY: 16}
# A lane is a kind of request and its shard. This limit keeps a shard that does not answer from taking all connections.
MAX_REQUESTS_OF_LANE = 16
# If the application cancels an attempt after this many seconds without a reply, the attempt counts as a timeout.
# Otherwise an application with a short timeout of its own would never get away from an endpoint that hangs.
SUSPICIOUS_WAIT = 0.5


class Sender:
    """Makes attempts. Its coroutines raise Failure."""

    def __init__(self, config: Config, runtime: Runtime, endpoints: Endpoints) -> None:
        self.pool = Pool()
        self.cluster = ""  # the id of the cluster, from the first reply
        self.epoch = 0  # the highest epoch of the slot table that a reply has shown
        self._runtime = runtime
        self._endpoints = endpoints
        self._tls = config.tls
        self._headers = f"Authorization: Bearer {config.token}\r\n" if config.token else ""
        self.reset_limits()

    def reset_limits(self) -> None:
        """Count the requests in flight from zero. Requests that have begun keep using the old limiters."""
        self._purposes = {purpose: Limiter(self._runtime, limit) for purpose, limit in MAX_REQUESTS.items()}
        self._lanes: dict[object, Limiter] = defaultdict(partial(Limiter, self._runtime, MAX_REQUESTS_OF_LANE))

    async def exchange(self, call: Call, request: Request | Callable[[], Request], read: Callable[[Response], T]) -> T:
        """Send a request, and return what `read` makes of a successful reply.

        If `request` is a function, it is called only when a connection is ready.
        """
        lane = self._lanes[call.purpose, call.lane]
        purpose = self._purposes[call.purpose]
        if not await lane.acquire(call.deadline, call.stop):
            raise not_sent(call)
        try:
            if not await purpose.acquire(call.deadline, call.stop):
                raise not_sent(call)
            try:
                connection = await self._send(call, request, is_stream=False)
            finally:
                purpose.release()
        finally:
            lane.release()
        self.pool.put_back(connection)
        return self._interpret(call, connection, read)

    async def open_stream(self, call: Call, request: Request) -> Connection:
        """Send a request whose reply is endless. The caller receives the body, and closes the connection."""
        connection = await self._send(call, request, is_stream=True)
        try:
            return self._interpret(call, connection, lambda _: connection)
        except Failure:
            connection.stream.close()
            raise

    async def _send(self, call: Call, request: Request | Callable[[], Request], is_stream: bool) -> Connection:
        """Return a connection whose response is complete, or is the beginning of a stream."""
        if call.stop.is_set or not call.outcome.is_remembered():
            raise not_sent(call)
        endpoint = self._choose_endpoint(call)
        timeout = call.attempt_timeout(self._endpoints.count())
        begun = time.monotonic()
        idle = self.pool.take(endpoint)
        connection = idle or Connection(self._runtime.stream(), endpoint, begun)
        is_sent = False
        call.stop.add(connection.stream.close)
        try:
            if not idle:
                tls = self._tls if endpoint.scheme == "https" else None
                await connection.stream.connect(endpoint.host, endpoint.port, tls, timeout)
            if not isinstance(request, Request):
                request = request()
            is_sent = True
            await connection.send(request, self._headers, timeout)
            response = connection.response
            while not response.is_complete and not (is_stream and response.has_headers and response.status == 200):
                await connection.receive(timeout)
            return connection
        except OSError as error:
            connection.stream.close()
            if call.stop.is_set:
                raise closed(is_sent) from None
            raise self.note_broken(endpoint, error, is_sent) from error
        except BaseException:
            connection.stream.close()
            if time.monotonic() - begun > SUSPICIOUS_WAIT:
                self._endpoints.leave(endpoint, self.note_broken(endpoint, TimeoutError(), is_sent))
            raise
        finally:
            call.stop.remove(connection.stream.close)

    def _choose_endpoint(self, call: Call) -> Endpoint:
        if call.purpose is Purpose.DISCOVERY and call.endpoint:
            return call.endpoint  # Discovery also tries endpoints that are not in use
        return self._endpoints.choose(call.endpoint)

    def note_broken(self, endpoint: Endpoint, error: OSError, is_sent: bool) -> Failure:
        """Discredit the other connections to an endpoint after one has failed, and describe the failure."""
        self.pool.discredit(endpoint)
        if isinstance(error, ssl.SSLCertVerificationError):
            detail = f"{endpoint}: {error}: give the output of 'kvorum secret ca' as ca_cert"
            return Failure("bad-certificate", detail, is_sent, endpoint=endpoint)
        timed_out = isinstance(error, TimeoutError)
        detail = f"{endpoint}: {'timed out' if timed_out else error}"
        return Failure("no-reply", detail, is_sent, endpoint=endpoint, timed_out=timed_out)

    def _interpret(self, call: Call, connection: Connection, read: Callable[[Response], T]) -> T:
        response = connection.response
        try:
            try:
                self._check_cluster(response)
                self.note_epoch(int(response.header(b"kvorum-epoch") or 0))
                is_applied = response.header(b"kvorum-outcome") == "applied"
                if not is_applied or not 200 <= response.status < 300:
                    raise from_response(response)
                result = read(response)
            except MALFORMED as error:
                raise malformed(error) from None
        except Failure as failure:
            failure.endpoint = connection.endpoint
            if not failure.is_temporary and failure.code != "no-reply":
                self._note_success(call, connection.endpoint)  # the node works, and has refused the request
            raise
        self._note_success(call, connection.endpoint)
        return result

    def note_epoch(self, epoch: int) -> None:
        if epoch > self.epoch:
            self.epoch = epoch

    def _note_success(self, call: Call, endpoint: Endpoint) -> None:
        if call.purpose is not Purpose.DISCOVERY:  # a node that is cut off from the cluster still serves its table
            self._endpoints.note_success(endpoint)

    def _check_cluster(self, response: Response) -> None:
        cluster = response.header(b"kvorum-cluster")
        if cluster == self.cluster or not cluster or response.status in (401, 403, 503):
            return
        if self.cluster:
            raise Failure("wrong-cluster", "the endpoints belong to different clusters")
        self.cluster = cluster
        self._headers += f"Kvorum-Cluster: {cluster}\r\n"


def not_sent(call: Call) -> Failure:
    """Describe an attempt that has ended while it waited inside the client."""
    if call.stop.is_set:
        return closed(may_be_applied=False)
    return Failure("no-reply", "the time was over before the client could send the request", may_be_applied=False)
