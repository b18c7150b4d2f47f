"""HTTP/1.1 on one connection. httptools parses the replies."""

from collections.abc import Mapping
from dataclasses import dataclass
from urllib.parse import quote

import httptools  # type: ignore[import]

from ._config import Endpoint
from ._runtime import Stream

Query = Mapping[str, str | bytes | int | None]

# A large request is sent in pieces, so that the timeout limits the time without progress.
SEND_BYTES = 64 << 10


@dataclass(slots=True)
class Request:
    method: str
    target: str
    headers: str = ""  # lines that each end with CRLF
    body: bytes = b""


def target(path: str, query: Query) -> str:
    """Return a path with its query string, which leaves out None and False."""
    parameters = []
    for name, value in query.items():
        if isinstance(value, (str, bytes)):
            parameters.append(f"{name}={quote(value, safe='')}")
        elif value is True:
            parameters.append(f"{name}=true")
        elif value is not None and value is not False:
            parameters.append(f"{name}={quote(str(value))}")
    return f"{path}?{'&'.join(parameters)}" if parameters else path


class Response:
    """A reply, or as much of it as has arrived. The parser calls the methods whose names begin with on_."""

    def __init__(self, endpoint: Endpoint) -> None:
        self.endpoint = endpoint
        self.status = 0
        self.has_headers = False
        self.is_complete = False
        self._headers: dict[bytes, bytes] = {}
        self._body: list[bytes] = []

    def header(self, lower_case_name: bytes) -> str:
        """Return the value of a header, or "" if it is absent."""
        value = self._headers.get(lower_case_name)
        return value.decode("latin-1") if value else ""

    def take_body(self) -> bytes:
        """Return the part of the body that has arrived since the last call."""
        body = b"".join(self._body)
        self._body.clear()
        return body

    def on_message_begin(self) -> None:
        if self.is_complete:
            raise ConnectionError("there are two replies to one request")

    def on_header(self, name: bytes, value: bytes) -> None:
        self._headers[name.lower()] = value

    def on_headers_complete(self) -> None:
        self.has_headers = True

    def on_body(self, data: bytes) -> None:
        self._body.append(data)

    def on_message_complete(self) -> None:
        self.is_complete = True


class Connection:
    """A connection that carries one request at a time. Its coroutines raise OSError."""

    def __init__(self, stream: Stream, endpoint: Endpoint, opened: float) -> None:
        self.stream = stream
        self.endpoint = endpoint
        self.opened = opened
        self.idle_since = opened
        self._host = endpoint.address
        self._expect_response()

    def _expect_response(self) -> None:
        self.response = Response(self.endpoint)
        self._parser = httptools.HttpResponseParser(self.response)

    async def send(self, request: Request, more_headers: str, timeout: float) -> None:
        self._expect_response()
        length = "" if request.method == "GET" else f"Content-Length: {len(request.body)}\r\n"
        first_lines = f"{request.method} {request.target} HTTP/1.1\r\nHost: {self._host}\r\n"
        message = f"{first_lines}{length}{request.headers}{more_headers}\r\n".encode("latin-1") + request.body
        for start in range(0, len(message), SEND_BYTES):
            await self.stream.send(message[start : start + SEND_BYTES], timeout)

    async def receive(self, timeout: float) -> None:
        """Add the next bytes to the response."""
        data = await self.stream.receive(timeout)
        if not data:
            raise ConnectionResetError("the connection was closed before the end of the reply")
        try:
            self._parser.feed_data(data)
        except httptools.HttpParserCallbackError as error:
            # The parser wraps whatever is raised in a method of the response, even a KeyboardInterrupt.
            raise error.__context__ or ConnectionError("the reply could not be parsed") from None
        except (httptools.HttpParserError, httptools.HttpParserUpgrade):
            raise ConnectionError("the reply is not valid HTTP") from None
        self.response.status = self._parser.get_status_code()

    def is_reusable(self) -> bool:
        response = self.response
        is_final = response.is_complete and response.status >= 200
        stays_open = "close" not in response.header(b"connection").lower()
        return is_final and stays_open and self._parser.get_http_version() == "1.1"
