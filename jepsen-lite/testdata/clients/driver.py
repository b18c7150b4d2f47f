"""Executes the calls of clients_driver_test.go, which describes the format.

With the argument "asyncio" it uses AsyncClient, and otherwise Client.
"""

import asyncio
import inspect
import json
import os
import re
import sys
import threading
from collections.abc import AsyncIterator, Iterator
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime

import kvorum

USES_ASYNCIO = sys.argv[1:] == ["asyncio"]
loop = asyncio.new_event_loop()
objects = {}
output = threading.Lock()
OPERATIONS = {
    "get": kvorum.Get,
    "put": kvorum.Put,
    "delete": kvorum.Delete,
    "expiry": kvorum.Expire,
    "increment": kvorum.Increment,
}


def finish(result):
    """Wait for what a call of AsyncClient has returned. The results of Client need nothing."""

    async def on_loop():
        return await result if inspect.isawaitable(result) else [item async for item in result]

    if inspect.isawaitable(result) or isinstance(result, AsyncIterator):
        return asyncio.run_coroutine_threadsafe(on_loop(), loop).result()
    return result


def decode(value):
    match value:
        case "undefined":
            return None
        case str() if re.fullmatch(r"-?\d+n", value):
            return int(value[:-1])
        case str() if value.startswith("0x"):
            return bytes.fromhex(value[2:])
        case list():
            return [decode(element) for element in value]
        case dict():
            return dict(option(name, decode(field)) for name, field in value.items())
    return value


def option(name, value):
    match name:
        case "compare" if value is not None:
            value = [kvorum.Compare(**fields) for fields in value]
        case "then" | "else":
            value = [OPERATIONS[fields.pop("op")](**fields) for fields in value]
            name = name.replace("else", "otherwise")
        case "expiresAt":
            value = datetime.fromisoformat(value)
        case _ if name.endswith("Ms"):
            name, value = name[:-2], value and value / 1000
    return re.sub("[A-Z]", r"_\g<0>", name).lower(), value


def show(value):
    match value:
        case None | bool():
            return json.dumps(value)
        case bytes():
            return value.decode() if re.fullmatch(b"[ -~]*", value) else "0x" + value.hex()
        case kvorum.Item(is_prefix=True):
            return show(value.key_bytes) + "..."
        case kvorum.Item():
            text = f"{show(value.key_bytes)}={show(value.value)}@{value.revision}"
            text += f"+{round(value.ttl / 3600)}h" if value.ttl else ""
            return text + (f"+{value.expires_at:%Y-%m-%dT%H}" if value.expires_at else "")
        case kvorum.TransactionResult():
            return f"{show(value.succeeded)} {show(value.results)}"
        case kvorum.Event():
            items = [item for item in (value.item, value.previous) if item and item.key_bytes]
            return " ".join([value.kind, *map(show, items), "#" + value.id])
        case list() | Iterator():
            return f"[{' '.join(map(show, value))}]"
    return str(value)


class HeldLock:
    def __init__(self, block):
        self.block = block
        self.lock = finish(block.__aenter__()) if USES_ASYNCIO else block.__enter__()

    def token(self):
        return self.lock.token

    def condition(self):
        condition = self.lock.condition
        return json.dumps({"key": condition.key, "value": condition.value.decode()})

    def lost(self):
        return self.lock.lost

    def release(self):
        leave = self.block.__aexit__ if USES_ASYNCIO else self.block.__exit__
        finish(leave(None, None, None))


def increment_at_once(client, key, calls):
    """Make so many calls at once that they travel in auto-batches, and return their sums in ascending order."""
    with ThreadPoolExecutor(calls) as threads:
        return sorted(threads.map(lambda _: finish(client.increment(key)), range(calls)))


def execute(id, target, method, args):
    args = decode(args)
    options = args.pop() if args and isinstance(args[-1], dict) else {}
    if method == "new":
        client = kvorum.AsyncClient if USES_ASYNCIO else kvorum.Client
        result = client(*args, **options, ca_cert=os.environ["KVORUM_CA_CERT"])
    elif method == "next":
        result = (anext if USES_ASYNCIO else next)(objects[target], None)
    elif method == "incrementAtOnce":
        result = increment_at_once(objects[target], *args)
    elif method == "close" and USES_ASYNCIO:
        result = objects[target].aclose()
    else:
        result = getattr(objects[target], method)(*args, **options)
    if method in ("new", "watch", "lock"):
        objects[id] = HeldLock(result) if method == "lock" else result
        return id
    return show(finish(result))


def answer(call):
    try:
        reply = execute(**call)
    except kvorum.UnknownOutcome as error:
        reply = f"!UnknownOutcome {error} #{error.write_id}"
    except kvorum.ConditionFailed as error:
        reply = f"!ConditionFailed {error} #{error.revision}"
    except Exception as error:
        reply = f"!{type(error).__name__} {error}"
    with output:
        print(json.dumps([call["id"], reply]), flush=True)


threading.Thread(target=loop.run_forever, daemon=True).start()
for line in sys.stdin:
    threading.Thread(target=answer, args=[json.loads(line)], daemon=True).start()
