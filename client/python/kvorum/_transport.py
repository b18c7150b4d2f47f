"""Retries. The rules are in client/DESIGN.md of the repository."""

import time
from collections import defaultdict
from collections.abc import Awaitable, Callable
from functools import partial
from typing import TypeVar

from ._call import Call, Purpose
from ._config import Config
from ._discovery import Discovery
from ._endpoints import Endpoints, is_failure_of_node
from ._errors import NotApplied
from ._failure import Failure
from ._http import Request, Response
from ._outcome import Outcome
from ._runtime import Runtime, Stop
from ._sender import Sender, not_sent
from ._writers import Writer, Writers

T = TypeVar("T")

MAX_WRITERS = 20_000  # of one pool, in use at once
# Seconds. After the last configured endpoint has timed out, a call gives Discovery this long to find a fallback.
FALLBACK_WAIT = 0.25


class Transport:
    """Makes the attempts of a call until one succeeds. Its coroutines raise KvorumError."""

    def __init__(self, config: Config, runtime: Runtime) -> None:
        self.runtime = runtime
        self.stop = Stop()  # set when the client is closed
        self.timeout = config.timeout
        self._endpoints = Endpoints(config.endpoints)
        self.sender = Sender(config, runtime, self._endpoints)
        self.discovery = Discovery(config, runtime, self.stop, self._endpoints, self.sender)
        self._writers: dict[object, Writers] = defaultdict(partial(Writers, runtime, MAX_WRITERS))
        self.stop.add(self.sender.pool.close)

    def new_call(self, outcome: Outcome) -> Call:
        """Return a call of the application, with the client's timeout."""
        return Call(self.timeout, self.stop, Purpose.APPLICATION, outcome)

    def writers_of(self, call: Call) -> Writers:
        """Return the pool of the call's lane, so that writes to a failed shard cannot take the writers of others."""
        return self._writers[call.purpose, call.lane]

    async def send(self, call: Call, request: Request, read: Callable[[Response], T]) -> T:
        """Send a request that needs no write id. `read` may raise Failure to fail the attempt."""
        return await self.retry(call, lambda: self.sender.exchange(call, request, read))

    async def execute(self, call: Call, attempt: Callable[[], Awaitable[T]]) -> T:
        """Like retry, but give a write id to a write that needs one."""
        outcome = call.outcome
        if not outcome.needs_writer:
            return await self.retry(call, attempt)
        writers = self.writers_of(call)
        taken = await writers.take(1, call.deadline, call.stop)
        if not taken:
            outcome.add(not_sent(call))
            raise outcome.error()
        writer = taken[0]
        outcome.identity = writer.next_id()

        async def attempt_with_own_writer() -> T:
            nonlocal writer
            while True:
                try:
                    return await attempt()
                except Failure as failure:
                    if failure.code == "too-many-writers" and outcome.needs_writer:
                        outcome.add(failure)
                        if outcome.is_refused_for_its_writer():
                            outcome.drop_id()
                            continue
                    if not failure.needs_new_writer:
                        raise
                    writers.drop_idle()
                    writer = Writer()
                    outcome.add(failure)
                    if not outcome.is_not_applied() or call.time_left() <= 0:
                        raise
                    outcome.identity = writer.next_id()

        is_known = False
        try:
            result = await self.retry(call, attempt_with_own_writer)
            is_known = True
            return result
        except NotApplied:
            is_known = True
            raise
        finally:
            writers.put_back(writer, is_reusable=is_known and outcome.needs_writer)

    async def retry(self, call: Call, attempt: Callable[[], Awaitable[T]]) -> T:
        """Repeat an attempt while it raises a temporary Failure and the call has time left."""
        if self._endpoints.have_all_failed() and not self._endpoints.fallbacks:
            self.discovery.refresh()  # the application may cancel each call before an attempt has failed
        while True:
            begun = time.monotonic()
            try:
                result = await attempt()
            except Failure as failure:
                call.outcome.add(failure)
                self.note_failure(call, failure)
                if not await self._await_retry(call, failure, time.monotonic() - begun):
                    raise call.outcome.error() from failure.__cause__
            else:
                self.discovery.note_reply()
                return result

    def note_failure(self, call: Call, failure: Failure) -> None:
        """Choose the endpoint of the call's next attempt, and of later calls."""
        call.timeouts += failure.timed_out
        if failure.endpoint is None:
            return
        if not failure.is_temporary or failure.code == "transaction-conflict":
            self.discovery.note_reply()
            return
        call.endpoint = self._endpoints.leave(failure.endpoint, failure)
        if is_failure_of_node(failure) or self._endpoints.have_all_failed():
            self.discovery.refresh()

    async def _await_retry(self, call: Call, failure: Failure, took: float) -> bool:
        pause = call.pause_before_retry(self._endpoints.count(), took)
        if pause is None:
            return False
        if failure.timed_out and self._endpoints.have_all_failed() and self.discovery.has_other_nodes():
            pause = max(pause, min(FALLBACK_WAIT, call.time_left() / 2))
        await call.stop.wait_for(self.runtime.signal(), pause)
        return call.time_left() > 0 and call.outcome.is_remembered()
