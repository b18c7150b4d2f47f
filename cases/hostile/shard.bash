# Three nodes, each its own process, on free loopback ports. Sourced by the cases, not run.
# shard [FLAGS...] starts them with one shard. It sets api[], peer[] (ports), pids[], T (a temporary
# folder), L (the number of the leader), F and G (those of the followers).
K=${KVORUM:-kvorum}
for program in "$K" python3 curl; do
	command -v "$program" >/dev/null || { echo "no $program (KVORUM names the program to test)"; exit 2; }
done
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
export PYTHONPATH=$here PYTHONDONTWRITEBYTECODE=1
name=$(basename "$0" .sh)
T=$(mktemp -d); pids=(); others=(); n=(a b c); shards=1; security=()

say() { echo "$name: $*"; }
cannot() { say "cannot run: $*"; tail -qn 2 "$T"/*.log | cut -c1-300; exit 2; }
end() { kill -9 "${pids[@]}" "${others[@]}" 2>/dev/null; wait 2>/dev/null; [ -n "$KEEP" ] && cp -r "$T" "$KEEP"; rm -rf "$T"; }
trap end EXIT

free() { # prints a port that is not in use, and was not printed before
	local p
	while :; do
		p=$((20000 + RANDOM % 12000))
		grep -qsx $p "$T/ports" || (exec 3<>/dev/tcp/127.0.0.1/$p) 2>/dev/null || { echo $p | tee -a "$T/ports"; return; }
	done
}

secure() { # before shard: the settings of docker-compose.yml. Sets admin, a token for administration
	"$K" secret new "$T/secret" >/dev/null && admin=$("$K" secret token "$T/secret") || cannot "no secret"
	security=(--secret-file "$T/secret" --anonymous write --public all)
}

start() { # start NUMBER [FLAGS...]: one node
	local i=$1; shift
	"$K" serve --cluster case --shards $shards --join "$join" --name ${n[i]} --data "$T/${n[i]}" \
		--listen 127.0.0.1:${api[i]} --peer-listen 127.0.0.1:${peer[i]} "${security[@]}" "$@" $FLAGS >>"$T/${n[i]}.log" 2>&1 &
	pids[i]=$!; disown $!
}

leader() { # sets L, F and G; false without a leader
	local i; L=
	for i in 0 1 2; do curl -fs -m 2 -o /dev/null "http://127.0.0.1:${api[i]}/v1/health/leader" && L=$i; done
	[ -n "$L" ] && F=$(((L + 1) % 3)) && G=$(((L + 2) % 3))
}

within() { # within SECONDS COMMAND...: repeats the command until it succeeds
	local until=$((SECONDS + $1)); shift
	until "$@"; do [ $SECONDS -lt $until ] || return 1; sleep 0.3; done
}

serves() { # serves PORT: it takes a write of the key k, and returns the value
	local value=$RANDOM
	curl -fs -m 5 -o /dev/null -X PUT -d $value http://127.0.0.1:$1/v1/kv/k && [ "$(curl -fs -m 5 http://127.0.0.1:$1/v1/kv/k)" = $value ]
}
ready() { curl -fs -m 2 -o /dev/null http://127.0.0.1:${api[$1]}/v1/health/ready; } # ready NUMBER
works() { local i; for i in 0 1 2; do ready $i && serves ${api[i]} || return 1; done; }
still_works() { [ $(alive) = 3 ] && within 30 works || { say "the cluster does not work any more: $(alive) of 3 nodes live"; return 1; }; }

shard() {
	local i; join=
	for i in 0 1 2; do peer[i]=$(free); api[i]=$(free); join+="${join:+,}127.0.0.1:${peer[i]}"; done
	for i in 0 1 2; do start $i "$@"; done
	KVORUM_TOKEN=$admin "$K" cluster init --endpoint 127.0.0.1:${api[0]} --timeout 30s >/dev/null || cannot "no cluster"
	within 30 works && within 10 leader || cannot "the cluster does not work"
}

router() { # router [FLAGS...]: after shard. Sets router, its port
	router=$(free)
	"$K" router --cluster case --seeds "$join" --listen 127.0.0.1:$router "${security[@]}" "$@" $FLAGS >"$T/router.log" 2>&1 &
	others+=($!); disown $!
	within 30 serves $router || cannot "the router does not work"
}

# Runs the case twice. A stranger, who has no secret, must not get in. A faulty member gets in, and
# must do no harm. It is played by the same program, at nodes without a secret.
as_stranger_and_member() {
	[ "$ATTACKER" = stranger ] && secure
	[ -n "$ATTACKER" ] && { name+=" ($ATTACKER)"; return; }
	ATTACKER=stranger "$0" && ATTACKER=member "$0"
	exit
}

rss() { awk '/^VmRSS/{print int($2/1024)}' /proc/$1/status 2>/dev/null || echo 0; }  # MiB
peak() { awk '/^VmHWM/{print int($2/1024)}' /proc/$1/status 2>/dev/null || echo 0; } # MiB
alive() { local i c=0; for i in "${pids[@]}"; do kill -0 $i 2>/dev/null && c=$((c + 1)); done; echo $c; }
