"""The blocking client. It has no logic of its own: each method runs the coroutine of the same name in Calls."""

import functools
import os
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator, Sequence
from typing import Any, Concatenate, ParamSpec, TypeVar, cast

from ._calls import Calls
from ._config import Config
from ._data import Duration
from ._errors import KvorumError
from ._item import Item
from ._lock import AsyncLockBlock, LockBlock
from ._session import Sessions
from ._threads import ThreadRuntime, current_owner
from ._watch import AsyncWatch, Watch

P = ParamSpec("P")
S = TypeVar("S")
T = TypeVar("T")


def _wrap(
    method: Callable[Concatenate[Calls, P], S], convert: Callable[["Client", S], T]
) -> Callable[Concatenate["Client", P], T]:
    """Return a method of Client with the parameters and the documentation of a method of Calls."""

    def wrapper(self: "Client", /, *arguments: P.args, **options: P.kwargs) -> T:
        return convert(self, method(self._calls, *arguments, **options))

    functools.update_wrapper(wrapper, method)
    wrapper.__qualname__ = f"Client.{method.__name__}"
    return wrapper


def _blocking(method: Callable[Concatenate[Calls, P], Coroutine[Any, Any, T]]) -> Callable[Concatenate["Client", P], T]:
    def run(client: "Client", coroutine: Coroutine[Any, Any, T]) -> T:
        return client._run(coroutine)

    return _wrap(method, run)


def _reading_iterators_first(method: Callable[P, T]) -> Callable[P, T]:
    """A generator of the application may be slow. If the coroutine read it, no lock could be renewed meanwhile."""

    def read(argument: Any) -> Any:
        return list(argument) if isinstance(argument, Iterator) else argument

    @functools.wraps(method)
    def wrapper(*arguments: Any, **options: Any) -> T:
        call: Callable[..., T] = method
        return call(*map(read, arguments), **{name: read(option) for name, option in options.items()})

    return wrapper


def _iterate(client: "Client", items: AsyncIterator[Item]) -> Iterator[Item]:
    async def next_item() -> Item | None:
        return await anext(items, None)

    while item := client._run(next_item()):
        yield item


def _watch(_: "Client", watch: AsyncWatch) -> Watch:
    return Watch(watch)


def _lock(client: "Client", block: AsyncLockBlock) -> LockBlock:
    return LockBlock(block, client._runtime)


class Client:
    """A client of one cluster, whose calls block. Threads and forked processes can share it.

    Reads are linearizable. Keys have 1 to 1024 bytes, values by default at most 1 MiB. A str is stored as UTF-8. A
    duration is a timedelta or a number of seconds. Each call may raise NotApplied, and each write UnknownOutcome.

    The client retries each call, and a write still runs at most once. To repeat a write yourself, pass the `write_id`
    of its UnknownOutcome. Pass an `idempotency_key` if another process may repeat the write.

    `endpoints` are URLs such as "https://kv1:8080", in a list or separated by commas. If they all fail, the client uses
    other nodes that it has learnt from the cluster.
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
        timeout: Duration = 30,
    ) -> None:
        self._sessions = Sessions(Config(endpoints, token, ca_cert, timeout), ThreadRuntime, current_owner)
        self._calls = Calls(self._sessions)

    def __repr__(self) -> str:
        return f"Client({str(self._sessions.config)!r})"

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Release all locks, end all watches and close the connections. Calls in flight fail with the code "closed"."""
        if session := self._sessions.close():
            cast(ThreadRuntime, session.runtime).run(session.close())

    def _runtime(self) -> ThreadRuntime:
        return cast(ThreadRuntime, self._sessions.current().runtime)

    def _run(self, coroutine: Coroutine[Any, Any, T]) -> T:
        try:
            session = self._sessions.current()
        except BaseException:
            coroutine.close()  # otherwise Python would warn that it was never awaited
            raise
        try:
            return cast(ThreadRuntime, session.runtime).run(coroutine)
        except (KvorumError, ValueError, TypeError):
            raise
        except BaseException:
            session.runtime.call_from_outside(session.recover_from_interrupt)
            raise

    get = _blocking(Calls.get)
    put = _blocking(Calls.put)
    delete = _blocking(Calls.delete)
    expire = _blocking(Calls.expire)
    increment = _blocking(Calls.increment)
    transact = _blocking(_reading_iterators_first(Calls.transact))
    batch = _blocking(_reading_iterators_first(Calls.batch))
    delete_prefix = _blocking(Calls.delete_prefix)
    count = _blocking(Calls.count)
    list = _wrap(Calls.list, _iterate)
    watch = _wrap(Calls.watch, _watch)
    lock = _wrap(Calls.lock, _lock)
