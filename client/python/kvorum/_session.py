"""The state of a client, which exists once for each process and event loop."""

from collections.abc import Callable, Hashable

from ._acquisition import Locks
from ._autobatch import AutoBatcher
from ._config import Config
from ._runtime import Runtime
from ._transport import Transport


class Session:
    """Connections, writers, queues and locks."""

    def __init__(self, config: Config, runtime: Runtime) -> None:
        self.runtime = runtime
        self.transport = Transport(config, runtime)
        self.batcher = AutoBatcher(self.transport)
        self.locks = Locks(self.transport)

    def recover_from_interrupt(self) -> None:
        """Call this after an exception that a signal handler may have raised, such as KeyboardInterrupt.

        Such an exception can come between any two statements, so a request may never be counted as ended. In a program
        that uses signals for timeouts, these requests would add up until no call could be sent.
        """
        self.transport.sender.reset_limits()
        self.batcher.reset_queues()

    async def close(self) -> None:
        self.transport.stop.set()
        await self.runtime.join()


class Sessions:
    """Gives each owner a session of its own. An owner is a process, or an event loop in a process.

    A forked child inherits its parent's sockets and writers. Two processes on one socket would read each other's
    replies. The child drops the inherited session without calling it, because a thread of the parent may have been in
    the middle of a change. The owner includes the process id, because servers that fork in C may skip the hooks of
    os.register_at_fork.
    """

    def __init__(self, config: Config, new_runtime: Callable[[], Runtime], owner: Callable[[], Hashable]) -> None:
        self.config = config
        self._new_runtime = new_runtime
        self._owner = owner
        self._sessions: dict[Hashable, Session] = {}
        self._is_closed = False

    def current(self) -> Session:
        if self._is_closed:
            raise RuntimeError("the client is closed")
        owner = self._owner()
        return self._sessions.get(owner) or self._add(owner)

    def _add(self, owner: Hashable) -> Session:
        for other, session in list(self._sessions.items()):
            if not session.runtime.is_usable():
                self._sessions.pop(other, None)
        # If two threads get here at once, setdefault gives both the same session.
        return self._sessions.setdefault(owner, Session(self.config, self._new_runtime()))

    def close(self) -> Session | None:
        """Refuse further calls, and stop all sessions. Return the caller's session, for which the caller can wait."""
        self._is_closed = True
        for session in list(self._sessions.values()):
            session.runtime.call_from_outside(session.transport.stop.set)
        return self._sessions.get(self._owner())
