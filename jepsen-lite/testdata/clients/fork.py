"""Checks the Python client across a fork. TestClients runs this program."""

import os
import signal
import sys
import traceback

import kvorum

kv = kvorum.Client(
    os.environ["KVORUM_ENDPOINT"],
    token=os.environ["KVORUM_TOKEN"],
    ca_cert=os.environ["KVORUM_CA_CERT"],
)


def start_child(work, *args):
    if pid := os.fork():
        return pid
    try:
        work(*args)
    except BaseException:
        traceback.print_exc()
        os._exit(1)
    os._exit(0)


def await_child(pid):
    assert os.waitpid(pid, 0)[1] == 0, "a child failed"


def local_address():
    """Return the local address of the connection that the next call uses."""

    def read(response):
        address = response.extensions["network_stream"].get_extra_info("client_addr")
        response.read()
        return address

    return kv._transport.call(kvorum._transport.Request("GET", "/v1/kv/fork:a"), read)


def children_read_their_own_keys():
    def work(name):
        assert local_address() != parents, "the child uses the connection of its parent"
        for _ in range(20):
            assert kv.get("fork:" + name).text == name
        kv.close()

    for name in "abc":
        kv.put("fork:" + name, name)
    parents = local_address()
    for pid in [start_child(work, name) for name in "abc"]:
        await_child(pid)
    assert kv.get("fork:a").text == "a"


def watch_stays_with_the_parent():
    def work():
        try:
            next(watch)
        except RuntimeError:
            watch.close()
        else:
            raise AssertionError("the child took an event of its parent")

    with kv.watch(key="fork:watched", from_now=True) as watch:
        assert next(watch).kind == "ready"
        kv.put("fork:watched", "new")
        await_child(start_child(work))
        assert next(watch).item.text == "new"


def child_drops_a_watch_while_the_pool_is_locked():
    watches = [kv.watch(key="fork:watched", from_now=True)]
    next(watches[0])

    def work():
        signal.alarm(20)
        watches.clear()

    pool = kv._transport._pool()._transport._pool
    with getattr(pool, "_optional_thread_lock", None) or pool._pool_lock:  # by httpcore's version
        pid = start_child(work)
    await_child(pid)


def lock_stays_with_the_parent():
    with kv.lock("fork:lock") as lock:
        pid = os.fork()
        if pid == 0:  # the child leaves the block
            sys.exit(None if lock.lost.is_set() else "the child believes that it holds the lock")
        await_child(pid)
        assert kv.transact(compare=[lock.condition], then=[kvorum.Get("fork:a")]).succeeded


children_read_their_own_keys()
watch_stays_with_the_parent()
child_drops_a_watch_while_the_pool_is_locked()
lock_stays_with_the_parent()
