"""The arguments of a client, checked."""

import ipaddress
import os
import re
import ssl
from collections.abc import Sequence
from typing import NamedTuple
from urllib.parse import urlsplit

from ._data import Duration, seconds

# A write is not repeated for longer than this many seconds, because nodes remember it for at least 120 s.
MAX_TIMEOUT = 100.0


class Endpoint(NamedTuple):
    scheme: str
    host: str
    port: int

    @property
    def address(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"

    def __str__(self) -> str:
        return f"{self.scheme}://{self.address}"


class Config:
    def __init__(
        self,
        endpoints: str | Sequence[str],
        token: str | None,
        ca_cert: str | os.PathLike[str] | None,
        timeout: Duration,
    ) -> None:
        self.token = check_header_value("token", token.strip()) if token else None
        urls = endpoints.split(",") if isinstance(endpoints, str) else endpoints
        self.endpoints = list(dict.fromkeys(self.parse_endpoint(url) for url in urls))
        if not self.endpoints:
            raise ValueError("give at least one endpoint, such as http://127.0.0.1:8080")
        self.timeout = seconds(timeout)
        if not 0 < self.timeout <= MAX_TIMEOUT:
            raise ValueError(f"timeout must be above 0 and at most {MAX_TIMEOUT:g} s")
        needs_tls = ca_cert or any(endpoint.scheme == "https" for endpoint in self.endpoints)
        self.tls = ssl.create_default_context(cafile=ca_cert) if needs_tls else None

    def parse_endpoint(self, text: str) -> Endpoint:
        """Raise ValueError if the URL is malformed, or if the token must not be sent there."""
        # The messages do not quote the URL, because it may contain a password.
        malformed = ValueError("write each endpoint as http://host:port or https://host:port")
        try:
            url = urlsplit(text.strip())
            host = (url.hostname or "").encode("idna").decode()
            port = url.port or (443 if url.scheme == "https" else 80)
        except ValueError:
            raise malformed from None
        has_more = "@" in url.netloc or url.path not in ("", "/") or url.query
        if url.scheme not in ("http", "https") or not re.fullmatch(r"[!-~]+", host) or has_more:
            raise malformed
        if self.token and url.scheme == "http" and not _is_loopback(host):
            raise ValueError(f"a token is not sent over plain HTTP to {host}: use https://")
        return Endpoint(url.scheme, host, port)

    def __str__(self) -> str:
        return ",".join(map(str, self.endpoints))


def check_header_value(name: str, value: str) -> str:
    """Return the value, or raise a ValueError that does not show it."""
    if not re.fullmatch(r"[!#-~]+", value):
        raise ValueError(f"{name} must consist of visible ASCII characters other than double quotes")
    return value


def _is_loopback(host: str) -> bool:
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"
