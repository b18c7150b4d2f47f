import asyncio
import os
from collections.abc import Sequence

from ._calls import Calls
from ._config import Config
from ._data import Duration
from ._event_loop import LoopRuntime
from ._session import Sessions


class AsyncClient(Calls):
    """A client of one cluster for asyncio. It has the same arguments and calls as Client.

    Tasks can share it. Each event loop and each forked process gets connections of its own.

    Cancelling a call ends it at once, and a write then has an unknown outcome. Cancelling a task that waits for a lock
    or holds one releases the lock before the task ends. Locks are renewed on the event loop, so code that blocks the
    loop for most of a lock's ttl loses the lock.
    """

    def __init__(
        self,
        endpoints: str | Sequence[str] = "http://127.0.0.1:8080",
        *,
        token: str | None = None,
        ca_cert: str | os.PathLike[str] | None = None,
        timeout: Duration = 30,
    ) -> None:
        super().__init__(Sessions(Config(endpoints, token, ca_cert, timeout), LoopRuntime, _owner))

    def __repr__(self) -> str:
        return f"AsyncClient({str(self._sessions.config)!r})"

    async def __aenter__(self) -> "AsyncClient":
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    async def aclose(self) -> None:
        """Release all locks, end all watches and close the connections. Calls in flight fail with the code "closed"."""
        if session := self._sessions.close():
            await session.close()


def _owner() -> tuple[int, asyncio.AbstractEventLoop]:
    return os.getpid(), asyncio.get_running_loop()
