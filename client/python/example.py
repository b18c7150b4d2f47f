"""A shop with sessions, a rate limit, a lock and a watch. It has no retry code.

It uses `kvorum dev`, or KVORUM_ENDPOINT, KVORUM_TOKEN and KVORUM_CA_CERT. Keys begin with "shop:".
"""

import os
import secrets
from datetime import datetime, timedelta, timezone

import kvorum


def sign_in(kv: kvorum.Client, user: str) -> str:
    session = secrets.token_hex()
    end = datetime.now(timezone.utc) + timedelta(minutes=30)
    kv.put(f"shop:session:{session}", user, expires_at=end)
    return session


def order(kv: kvorum.Client, session: str, product: str) -> str:
    user = kv.get(f"shop:session:{session}")
    if user is None:
        return "sign in first"
    if kv.increment(f"shop:rate:{session}", ttl=timedelta(minutes=1)) > 2:
        return "only two orders a minute"
    kv.put(f"shop:order:{user.text}:{product}", product)
    return "ordered"


def write_report(kv: kvorum.Client) -> None:
    with kv.lock("shop:report") as lock:
        report = ", ".join(item.text for item in kv.list("shop:order:", snapshot=True))
        # The condition prevents the write if this process was paused and has lost the lock.
        kv.transact(compare=[lock.condition], then=[kvorum.Put("shop:report", report)])


def main(kv: kvorum.Client) -> None:
    session = sign_in(kv, "ada")
    for product in "tea", "milk", "cake":
        print(f"{product}: {order(kv, session, product)}")
    kv.delete(f"shop:session:{session}")
    print(f"jam: {order(kv, session, 'jam')}")

    with kv.watch(key="shop:report", from_now=True) as events:
        next(events)  # "ready": no later change is missed
        write_report(kv)
        print(f"new report: {next(events).item.text}")


if __name__ == "__main__":
    with kvorum.Client(
        os.getenv("KVORUM_ENDPOINT", "http://127.0.0.1:8080"),
        token=os.getenv("KVORUM_TOKEN"),
        ca_cert=os.getenv("KVORUM_CA_CERT"),
    ) as client:
        main(client)
