#!/bin/bash
# In a YAML file "log-level: off" is what the help offers, "memory-quota: 268435456" is a number of bytes as the README has
# it, and "name: 1" names a node as --name 1 does. What the command line takes must do in the file too, not become false or a
# number that is then refused.
# Right: 0. Wrong: 1.
. "$(dirname "$0")/node.bash"
printf 'cluster: case\nshards: 1\n' >"$T/shared.yaml"
try() { # LINE FLAG...: with this line in the file
	{ cat "$T/shared.yaml"; echo "$1"; } >"$T/c.yaml"; shift
	"$K" serve --config "$T/c.yaml" --listen 127.0.0.1:$api --peer-listen 127.0.0.1:$peer --data "$T/1" "$@" >"$T/log" 2>&1 & p=$!
	for _ in $(seq 40); do kill -0 $p || break; "$K" put k 0 --attempts 1 >/dev/null && { kill $p; wait $p; return 0; }; sleep 0.25; done
	kill -9 $p; wait $p; return 1
}
try 'log-level: error' --name 1 || { say "no node"; exit 2; }
bad=; for line in 'log-level: off' 'memory-quota: 268435456' 'name: 1'; do
	node=(--name 1); [ "$line" = 'name: 1' ] && node=(); try "$line" "${node[@]}" || bad+="$line - $(head -n 1 "$T/log"); "
done
[ -z "$bad" ] && { say "all are taken as written"; exit 0; }; say "$bad"; exit 1
