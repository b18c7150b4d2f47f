import time
from collections import defaultdict, deque

from ._config import Endpoint
from ._http import Connection

# Seconds. Nodes close an idle connection after 2 minutes, and a request that crosses the close gets no reply.
MAX_IDLE_TIME = 60.0


class Pool:
    """The idle connections of a session."""

    def __init__(self) -> None:
        self._idle: defaultdict[Endpoint, deque[Connection]] = defaultdict(deque)  # the last used is on the right
        self._discredited: dict[Endpoint, float] = {}
        self._is_closed = False

    def take(self, endpoint: Endpoint) -> Connection | None:
        """Return an idle connection, if there is one."""
        idle = self._idle[endpoint]
        while idle and time.monotonic() - idle[0].idle_since > MAX_IDLE_TIME:
            idle.popleft().stream.close()
        while idle:
            connection = idle.pop()
            if connection.stream.is_quiet():
                return connection
            connection.stream.close()
        return None

    def put_back(self, connection: Connection) -> None:
        """Keep a connection for another request if that is safe, and otherwise close it."""
        is_trusted = connection.opened > self._discredited.get(connection.endpoint, -1.0)
        if is_trusted and not self._is_closed and connection.is_reusable():
            connection.idle_since = time.monotonic()
            self._idle[connection.endpoint].append(connection)
        else:
            connection.stream.close()

    def discredit(self, endpoint: Endpoint) -> None:
        """Use none of the present connections to an endpoint again.

        If one connection is dead, the others probably lead to the same dead process, while a load balancer may send a
        new connection to another node.
        """
        self._discredited[endpoint] = time.monotonic()
        for connection in self._idle.pop(endpoint, ()):
            connection.stream.close()

    def close(self) -> None:
        self._is_closed = True
        for endpoint in list(self._idle):
            self.discredit(endpoint)
