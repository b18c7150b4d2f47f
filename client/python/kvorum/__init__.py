"""Client of kvorum, a linearizable key-value store. Begin with Client."""

from ._client import Client
from ._data import Item
from ._errors import ConditionFailed, KvorumError, LockHeld, LockLost, NotApplied, UnknownOutcome
from ._lock import Lock
from ._transaction import Compare, Delete, Expire, Get, Increment, Operation, Put, TransactionResult
from ._watch import Event, Watch

__all__ = [
    "Client",
    "Compare",
    "ConditionFailed",
    "Delete",
    "Event",
    "Expire",
    "Get",
    "Increment",
    "Item",
    "KvorumError",
    "Lock",
    "LockHeld",
    "LockLost",
    "NotApplied",
    "Operation",
    "Put",
    "TransactionResult",
    "UnknownOutcome",
    "Watch",
]
