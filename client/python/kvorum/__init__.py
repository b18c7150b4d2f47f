"""Client of kvorum, a linearizable key-value store. Begin with Client, or with AsyncClient for asyncio."""

from ._async_client import AsyncClient
from ._batch import BatchResult
from ._client import Client
from ._errors import ConditionFailed, KvorumError, LockHeld, LockLost, NotApplied, UnknownOutcome, ValueNotKept
from ._events import Event
from ._item import Item
from ._lock import AsyncLock, Lock
from ._operations import Delete, Expire, Get, Increment, Operation, Put
from ._transaction import Compare, TransactionResult
from ._watch import AsyncWatch, Watch

__all__ = [
    "AsyncClient",
    "AsyncLock",
    "AsyncWatch",
    "BatchResult",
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
    "ValueNotKept",
    "Watch",
]
