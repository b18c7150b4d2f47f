"""Learns the slot table and the addresses of the nodes, in the background."""

import json
import math
import random
import time
from contextlib import suppress

from ._call import FIRST_ATTEMPT_TIMEOUT, Call, Purpose
from ._config import Config, Endpoint
from ._endpoints import Endpoints
from ._failure import Failure
from ._http import Request, Response
from ._outcome import Outcome
from ._runtime import Runtime, Signal, Stop
from ._sender import Sender
from ._table import Table

# The intervals between two rounds, in seconds. There are no rounds while the application makes no calls.
MIN_INTERVAL = 1.0
MAX_INTERVAL = 30.0
MAX_INTERVAL_WITH_FALLBACKS = 5.0
MAX_PROBED_NODES = 8  # in one round


class Discovery:
    """Keeps the table up to date, and finds fallbacks when all configured endpoints have failed.

    A call never tries a learnt address that has not just answered. So addresses that this client cannot reach, for
    example from outside of Kubernetes, do not make an outage longer.
    """

    def __init__(self, config: Config, runtime: Runtime, stop: Stop, endpoints: Endpoints, sender: Sender) -> None:
        self.table: Table | None = None
        self._config = config
        self._runtime = runtime
        self._stop = stop
        self._endpoints = endpoints
        self._sender = sender
        self._round: Signal | None = None  # while a round runs; it is set at the end of the round
        self._last_round = -math.inf

    def shard_of(self, key: bytes) -> int | None:
        return self.table.shard_of(key) if self.table and key else None

    def note_reply(self) -> None:
        """Start a round if the table is old."""
        age = time.monotonic() - self._last_round
        if age < MIN_INTERVAL or self._round:
            return
        max_age = MAX_INTERVAL_WITH_FALLBACKS if self._endpoints.fallbacks else MAX_INTERVAL
        if age > max_age or self.table is None or self._sender.epoch > self.table.epoch:
            self.refresh()

    def refresh(self) -> None:
        """Start a round as soon as MIN_INTERVAL allows."""
        if not self._round and not self._stop.is_set and not self._runtime.is_cancelling():
            with suppress(RuntimeError):  # no thread can be started, which must not fail a call that has succeeded
                self._round = self._runtime.spawn(self._run_round(), self._end_round)

    async def await_first_table(self, timeout: float) -> None:
        """Wait for the first round, which usually brings the table."""
        if self._last_round == -math.inf:
            self.refresh()
            if self._round:
                await self._round.wait(timeout)

    def has_other_nodes(self) -> bool:
        return bool(self._learnt_endpoints())

    def _end_round(self) -> None:
        self._round = None
        self._last_round = time.monotonic()

    async def _run_round(self) -> None:
        pause = self._last_round + MIN_INTERVAL - time.monotonic()
        if pause > 0:
            await self._stop.wait_for(self._runtime.signal(), pause)
        if not self._endpoints.have_all_failed():
            await self._fetch_table(self._endpoints.preferred)
        if self._endpoints.have_all_failed():  # calls may have failed during the fetch
            await self._probe_all()

    async def _probe_all(self) -> None:
        learnt = self._learnt_endpoints()
        probes = [self._runtime.spawn(self._probe_configured(endpoint)) for endpoint in self._returnable_endpoints()]
        for endpoint in random.sample(learnt, min(len(learnt), MAX_PROBED_NODES)):
            probes.append(self._runtime.spawn(self._probe_learnt(endpoint)))
        for probe in probes:
            await probe.wait(math.inf)

    def _returnable_endpoints(self) -> list[Endpoint]:
        """Without fallbacks, the calls themselves try the configured endpoints."""
        return self._endpoints.configured if self._endpoints.fallbacks else []

    def _learnt_endpoints(self) -> list[Endpoint]:
        if not self.table or not self._sender.cluster:  # without the id, another cluster could not refuse
            return []
        learnt = []
        for address in self.table.addresses:
            with suppress(ValueError):  # for example, the token must not be sent there
                learnt.append(self._config.parse_endpoint(f"{self._config.endpoints[0].scheme}://{address}"))
        return [endpoint for endpoint in learnt if endpoint not in self._endpoints.configured]

    async def _probe_configured(self, endpoint: Endpoint) -> None:
        with suppress(Failure):
            await self._sender.exchange(self._call_to(endpoint), Request("GET", "/v1/health/ready"), Response.take_body)
            self._endpoints.note_success(endpoint)

    async def _probe_learnt(self, endpoint: Endpoint) -> None:
        if await self._fetch_table(endpoint):
            self._endpoints.add_fallback(endpoint)

    async def _fetch_table(self, endpoint: Endpoint) -> bool:
        try:
            table = await self._sender.exchange(self._call_to(endpoint), Request("GET", "/v1/cluster/table"), _read)
        except Failure:
            return False
        if self.table is None or table.version >= self.table.version:
            self.table = table
        return True

    def _call_to(self, endpoint: Endpoint) -> Call:
        call = Call(FIRST_ATTEMPT_TIMEOUT, self._stop, Purpose.DISCOVERY, Outcome())
        call.endpoint = endpoint
        return call


def _read(response: Response) -> Table:
    return Table(json.loads(response.take_body()))
