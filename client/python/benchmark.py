"""Compares the CPU time of a get with that of redis-py. The goal is a ratio of at most 4.

Start `kvorum dev` and `redis-server`, and run this file with a Python that has redis-py (Debian: python3-redis).
KVORUM_ENDPOINT and REDIS_PORT name other servers. Only the CPU time of this process counts. The exit code is 1 if a
client misses the goal.
"""

import asyncio
import os
import statistics
import sys
import time
from collections.abc import Awaitable, Callable

import redis
import redis.asyncio

import kvorum

GOAL = 4
ROUNDS = 9
GETS = 2000  # in each round
KEY = "benchmark:python"
VALUE = "x" * 100
ENDPOINT = os.getenv("KVORUM_ENDPOINT", "http://127.0.0.1:8080")
REDIS_PORT = int(os.getenv("REDIS_PORT", "6379"))


def measure(get: Callable[[str], object]) -> float:
    """Return the CPU time of one get in microseconds."""
    begun = time.process_time()
    for _ in range(GETS):
        assert get(KEY)
    return (time.process_time() - begun) / GETS * 1e6


async def measure_async(get: Callable[[str], Awaitable[object]]) -> float:
    begun = time.process_time()
    for _ in range(GETS):
        assert await get(KEY)
    return (time.process_time() - begun) / GETS * 1e6


def compare_blocking() -> list[tuple[float, float]]:
    with kvorum.Client(ENDPOINT) as kv, redis.Redis(port=REDIS_PORT) as other:
        kv.put(KEY, VALUE, ttl=3600)
        other.set(KEY, VALUE, ex=3600)
        return [(measure(kv.get), measure(other.get)) for _ in range(ROUNDS)]


async def compare_async() -> list[tuple[float, float]]:
    async with kvorum.AsyncClient(ENDPOINT) as kv, redis.asyncio.Redis(port=REDIS_PORT) as other:
        return [(await measure_async(kv.get), await measure_async(other.get)) for _ in range(ROUNDS)]


def report(name: str, rounds: list[tuple[float, float]]) -> bool:
    """Print the medians of the rounds, and return whether the goal is reached."""
    ours, theirs = (statistics.median(times) for times in zip(*rounds))
    ratio = statistics.median(ours / theirs for ours, theirs in rounds)
    print(f"{name}: {ours:.0f} µs for a get, redis-py {theirs:.0f} µs, ratio {ratio:.1f}")
    return ratio <= GOAL


if __name__ == "__main__":
    reached = [report("Client", compare_blocking()), report("AsyncClient", asyncio.run(compare_async()))]
    sys.exit(0 if all(reached) else 1)
