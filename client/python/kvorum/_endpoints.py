from ._config import Endpoint
from ._failure import Failure


class Endpoints:
    """Chooses the endpoint of each attempt.

    Calls go to the configured endpoints in turn. When all of them have failed, Discovery looks for other nodes of the
    cluster that answer. Calls then go to these fallbacks, until a configured endpoint works again.
    """

    def __init__(self, configured: list[Endpoint]) -> None:
        self.configured = configured
        self.fallbacks: list[Endpoint] = []
        self.preferred = configured[0]
        self._failed: set[Endpoint] = set()  # the configured endpoints whose last attempt has failed

    def count(self) -> int:
        """Return the number of endpoints that a call can try."""
        return len(self.configured) + len(self.fallbacks)

    def have_all_failed(self) -> bool:
        return len(self._failed) == len(self.configured)

    def note_success(self, endpoint: Endpoint) -> None:
        if endpoint in self._failed:
            self._failed.remove(endpoint)
            if self.fallbacks:
                self.fallbacks.clear()
                self.preferred = endpoint

    def leave(self, endpoint: Endpoint, failure: Failure) -> Endpoint:
        """Make later calls avoid an endpoint that has failed, and return the endpoint to try next."""
        if endpoint in self.configured and failure.status != 429:
            self._failed.add(endpoint)
        if endpoint in self.fallbacks and is_failure_of_node(failure):
            self.fallbacks.remove(endpoint)
        choices = self.fallbacks or self.configured
        following = choices[(choices.index(endpoint) + 1) % len(choices)] if endpoint in choices else choices[0]
        if self.preferred == endpoint:
            self.preferred = following
        return following

    def add_fallback(self, endpoint: Endpoint) -> None:
        """Use a node that has just answered, unless a configured endpoint works."""
        if self.have_all_failed() and endpoint not in self.fallbacks:
            self.fallbacks.append(endpoint)
            if self.preferred not in self.fallbacks:
                self.preferred = endpoint

    def choose(self, planned: Endpoint | None) -> Endpoint:
        """Return the endpoint that a call has planned to try next, if that endpoint is still in use."""
        return planned if planned and planned in (self.fallbacks or self.configured) else self.preferred


def is_failure_of_node(failure: Failure) -> bool:
    """Report whether the node itself is unusable, as opposed to one of the shards."""
    return failure.code in ("no-reply", "bad-certificate", "wrong-cluster", "not-ready", "draining")
