import json
from collections.abc import Iterable
from dataclasses import KW_ONLY, dataclass

from ._call import Call
from ._data import Data, Json, encode_field, encode_json
from ._http import Request, Response
from ._identity import NO_IDENTITY, Identity
from ._item import Item, parse_item
from ._operations import Checked, Operation
from ._outcome import Outcome
from ._transport import Transport


@dataclass(frozen=True)
class Compare:
    """A key and exactly one test. For `greater` and `less` an absent key counts as 0."""

    key: Data
    _: KW_ONLY
    absent: bool | None = None
    present: bool | None = None
    revision: int | None = None
    value: Data | None = None
    greater: int | None = None
    less: int | None = None


@dataclass(frozen=True)
class TransactionResult:
    """`succeeded` says whether all comparisons held.

    `results` has one element for each executed operation: an Item, or None if the key was not found.

    If the client had to repeat a writing transaction because the reply was lost, `replayed` is True. The results then
    have the sums of increments, but revisions only if one shard has all keys, and the value of a Get raises
    ValueNotKept. If the transaction had an `idempotency_key`, the results of a repetition are None.
    """

    succeeded: bool
    results: list[Item | None] | None
    replayed: bool = False


class Transaction:
    def __init__(
        self,
        compare: Iterable[Compare],
        then: Iterable[Operation],
        otherwise: Iterable[Operation] = (),
        identity: Identity = NO_IDENTITY,
    ) -> None:
        comparisons = list(compare)
        self._then = [Checked(operation) for operation in then]
        self._otherwise = [Checked(operation) for operation in otherwise]
        operations = self._then + self._otherwise
        is_write = any(operation.is_write for operation in operations)
        self._first_key = operations[0].key if operations else b""
        self._body = encode_json(
            {
                "compare": [_encode(comparison) for comparison in comparisons],
                "then": [operation.fields(operation.identity) for operation in self._then],
                "else": [operation.fields(operation.identity) for operation in self._otherwise],
            }
        )
        self.outcome = Outcome(is_write, identity if is_write else NO_IDENTITY)

    async def run(self, transport: Transport, call: Call) -> TransactionResult:
        """Execute the transaction. The call must have the outcome of this transaction."""
        call.lane = ("transaction", transport.discovery.shard_of(self._first_key))

        async def attempt() -> TransactionResult:
            request = Request("POST", "/v1/txn", self.outcome.identity.header(), self._body)
            return await transport.sender.exchange(call, request, self._read)

        return await transport.execute(call, attempt)

    def _read(self, response: Response) -> TransactionResult:
        reply = json.loads(response.take_body())
        succeeded = reply["succeeded"]
        replayed = reply.get("replayed", False)
        executed = self._then if succeeded else self._otherwise
        results = reply.get("results") or []
        if replayed and self.outcome.identity.idempotency_key:
            return TransactionResult(succeeded, None, replayed)
        items = [_parse(result, operation.key) for operation, result in zip(executed, results, strict=True)]
        return TransactionResult(succeeded, items, replayed)


def _encode(comparison: Compare) -> Json:
    fields = encode_field("key", comparison.key)
    if comparison.value is not None:
        fields |= encode_field("value", comparison.value)
    for name in "absent", "present", "revision", "greater", "less":
        if (test := getattr(comparison, name)) is not None:
            fields[name] = test
    return fields


def _parse(result: Json, key: bytes) -> Item | None:
    if result["status"] == 404:
        return None
    if result.get("problem", {}).get("code") == "value-not-kept":
        return Item(key, None, result.get("revision", 0))
    return parse_item(result, key)
