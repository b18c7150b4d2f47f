"""What the tests share. TestClients in jepsen-lite runs them against three nodes with TLS.

To run them against `kvorum dev`, in client/python: python3 -m unittest discover tests
KVORUM_ENDPOINT, KVORUM_TOKEN and KVORUM_CA_CERT name another cluster.
"""

import asyncio
import functools
import inspect
import os
import secrets
import socket
import threading
import time
import unittest
from collections.abc import AsyncIterator, Iterator
from contextlib import contextmanager, suppress
from unittest import mock
from urllib.parse import urlsplit

import kvorum
from kvorum._http import Connection

ENDPOINTS = os.getenv("KVORUM_ENDPOINT", "http://127.0.0.1:8080").split(",")
TOKEN = os.getenv("KVORUM_TOKEN")
CA_CERT = os.getenv("KVORUM_CA_CERT")
PATIENCE = 60  # seconds for anything that must happen


def connect(kind=kvorum.Client, endpoints=ENDPOINTS, **options):
    return kind(endpoints, token=TOKEN, ca_cert=CA_CERT, **options)


def until(condition):
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline, "the condition was not reached"
        time.sleep(0.01)


async def eventually(condition):
    await asyncio.to_thread(until, condition)


def with_loop(test):
    """Run a test on a new event loop. IsolatedAsyncioTestCase would use the slow debug mode."""

    @functools.wraps(test)
    def run(self):
        asyncio.run(asyncio.wait_for(test(self), 2 * PATIENCE))

    return run


class Blocking:
    """Lets a test call an AsyncClient, or its watch, as if it were a Client. The loop has a thread of its own."""

    _loop = None

    def __init__(self, target):
        self._target = target
        if Blocking._loop is None:
            Blocking._loop = asyncio.new_event_loop()
            threading.Thread(target=Blocking._loop.run_forever, daemon=True).start()

    def __getattr__(self, name):
        member = getattr(self._target, "aclose" if name == "close" else name)
        return (lambda *args, **options: self._finish(member(*args, **options))) if callable(member) else member

    def __next__(self):
        with suppress(StopAsyncIteration):
            return self._finish(anext(self._target))
        raise StopIteration

    def __iter__(self):
        return self

    def __enter__(self):
        return Blocking(self._finish(self._target.__aenter__()))

    def __exit__(self, *error):
        self._finish(self._target.__aexit__(*error))

    def _finish(self, result):
        async def wait():
            return await result

        if inspect.isawaitable(result):
            return asyncio.run_coroutine_threadsafe(wait(), self._loop).result()
        is_remote = isinstance(result, AsyncIterator) or hasattr(result, "__aenter__")
        return Blocking(result) if is_remote else result


class Case(unittest.TestCase):
    """`self.kv` is a Client, and `self.prefix` is for the keys of this test."""

    def setUp(self):
        self.prefix = f"python:{secrets.token_hex(4)}:"
        self.kv = connect()
        self.addCleanup(self.kv.close)

    def client(self, endpoints=ENDPOINTS, **options):
        """Return the client under test."""
        client = connect(kvorum.Client, endpoints, **options)
        self.addCleanup(client.close)
        return client

    def proxy(self):
        proxy = Proxy()
        self.addCleanup(proxy.stop)
        return proxy


class WithAsyncClient:
    """A mixin that repeats the tests of a Case with an AsyncClient."""

    def client(self, endpoints=ENDPOINTS, **options):
        client = Blocking(connect(kvorum.AsyncClient, endpoints, **options))
        self.addCleanup(client.close)
        return client


@contextmanager
def recorded_requests() -> Iterator[list]:
    """Collect the endpoint and the request of everything that any client sends."""
    requests = []
    send = Connection.send

    def record(connection, request, *rest):
        requests.append((str(connection.endpoint), request))
        return send(connection, request, *rest)

    with mock.patch.object(Connection, "send", record):
        yield requests


class Link:
    """One connection through a proxy."""

    def __init__(self, client, node):
        self.sockets = client, node
        self.passes_requests = threading.Event()
        self.passes_replies = threading.Event()
        self.withheld_reply = threading.Event()
        self.is_open = True
        self.thaw()

    def thaw(self):
        self.passes_requests.set()
        self.passes_replies.set()

    def cut(self):
        self.is_open = False
        for end in self.sockets:
            with suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)
        self.thaw()

    def run(self):
        client, node = self.sockets
        replies = threading.Thread(target=self._pump, args=(node, client, self.passes_replies), daemon=True)
        replies.start()
        self._pump(client, node, self.passes_requests)
        replies.join()
        client.close()
        node.close()

    def _pump(self, source, destination, passes):
        with suppress(OSError):
            destination.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(1 << 16):
                if passes is self.passes_replies and not passes.is_set():
                    self.withheld_reply.set()
                passes.wait()
                destination.sendall(data)
        self.cut()


class Proxy:
    """Passes TCP connections on to the first node."""

    def __init__(self):
        self.links = []
        self._node = urlsplit(ENDPOINTS[0])
        self._port = 0
        self.start()
        self.url = f"{self._node.scheme}://127.0.0.1:{self._port}"

    def start(self):
        self._listener = socket.create_server(("127.0.0.1", self._port), backlog=1024)
        self._port = self._listener.getsockname()[1]
        self._accepting = threading.Thread(target=self._accept, daemon=True)
        self._accepting.start()

    def stop(self):
        with suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)
        self._accepting.join()
        self._listener.close()
        for link in self.links:
            link.cut()

    def open_links(self):
        return [link for link in self.links if link.is_open]

    def _accept(self):
        with suppress(OSError):
            while True:
                client, _ = self._listener.accept()
                link = Link(client, socket.create_connection((self._node.hostname, self._node.port)))
                self.links.append(link)
                threading.Thread(target=link.run, daemon=True).start()


def transport_of(client):
    """Return the transport of a client that has made a call."""
    (session,) = client._sessions._sessions.values()
    return session.transport


def settle(client):
    """Make a call, and wait until the client has its table and nothing runs in the background."""
    client.get("python:absent")
    transport = transport_of(client)
    until(lambda: (transport.discovery.table or client.get("python:absent")) and not transport.runtime._tasks)


@contextmanager
def withheld_replies(proxy):
    """Hold back the replies on the present connections. Yield a function that waits until one has such a reply."""
    links = proxy.open_links()
    for link in links:
        link.passes_replies.clear()
    try:
        yield lambda: until(lambda: any(link.withheld_reply.is_set() for link in links))
    finally:
        for link in links:
            link.thaw()
