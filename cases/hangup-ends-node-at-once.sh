#!/bin/bash
# SIGHUP: a log rotation that says so to every daemon, or the end of the session that a node was started in. The node must
# go on, or end as it does on SIGTERM; not drop what it is doing.
# Right: 0. Wrong: 1.
. "$(dirname "$0")/node.bash"
start_node
kill -HUP $p; sleep 0.3; "$K" get k --attempts 1 >/dev/null; served=$?; for _ in $(seq 50); do kill -0 $p || break; sleep 0.1; done
if kill -0 $p; then "$K" get k >/dev/null && { say "the node goes on"; exit 0; }; say "the node lives and does not serve"; exit 1; fi
wait $p; rc=$?; [ $rc = 0 ] && [ $served = 0 ] && { say "the node ended in good order"; exit 0; }
say "the node was gone at once: exit status $rc (129 is SIGHUP)"; exit 1
