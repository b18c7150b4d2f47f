"""Why one attempt has failed, and what follows from that."""

import json
from dataclasses import dataclass

from ._config import Endpoint
from ._data import Json
from ._http import Response

RETRY_STATUSES = {408, 421, 429, 500, 502, 503, 504}
# Nodes and proxies reject a malformed or unauthorized request with these, before executing it.
INVALID_STATUSES = {400, 401, 403, 405, 413, 414, 422, 431}
# With these codes, and with the statuses 503 and 507, this attempt had no effect. A node reports "unknown" only because
# it cannot rule out earlier attempts, which the client tracks on its own.
REFUSALS = {"overloaded", "transaction-conflict", "too-many-writers", "idempotency-store-full", "write-id-passed"}
# Reading a reply raises one of these if the reply does not have the form that the API describes.
MALFORMED = (ValueError, LookupError, TypeError, AttributeError)


@dataclass(eq=False)
class Failure(Exception):
    """The failure of one attempt. It never leaves the package; see Outcome.error."""

    code: str
    detail: str
    may_be_applied: bool = True
    status: int = 0  # 0: no complete reply
    retry_after: float = 0
    revision: int = 0
    endpoint: Endpoint | None = None  # None if the attempt ended before an endpoint was chosen
    timed_out: bool = False

    @property
    def is_temporary(self) -> bool:
        if self.code == "closed":
            return False
        return not self.status or self.status in RETRY_STATUSES or self.code == "transaction-conflict"

    @property
    def needs_new_writer(self) -> bool:
        """Another request has used the number of this write, so a clone of this process has the same writer."""
        return self.code in ("write-id-reused", "write-id-passed")


def closed(may_be_applied: bool) -> Failure:
    return Failure("closed", "the client was closed", may_be_applied)


def malformed(error: Exception) -> Failure:
    # The text of the error could quote a value.
    return Failure("no-reply", f"the reply is incomplete or malformed ({type(error).__name__})")


def from_problem(problem: Json, status: int, outcome: str) -> Failure:
    code = problem["code"]
    is_refusal = outcome == "not-applied" or code in REFUSALS or status in (503, 507)
    detail = str(problem.get("detail") or problem.get("title", ""))
    return Failure(code, detail, not is_refusal, status, revision=problem.get("revision", 0))


def from_response(response: Response) -> Failure:
    status = response.status
    outcome = response.header(b"kvorum-outcome")
    if not outcome:
        # The body is left out, because the error pages of proxies often quote the URL, and so the key.
        detail = f"status {status} from a proxy or another server"
        return Failure("no-reply", detail, status not in INVALID_STATUSES, status)
    failure = from_problem(json.loads(response.take_body()), status, outcome)
    retry_after = response.header(b"retry-after")
    failure.retry_after = int(retry_after) if retry_after.isdigit() else 0
    return failure
