#!/bin/bash
# A leader's clock is once a day ahead (a machine that boots with local time, until NTP sets it back). A request repeated
# under its Idempotency-Key within seconds must still not run twice; and 20 minutes later, by the true time, keyed writes must
# find room. Builds a node whose clock a file moves, so it needs go; minutes at first.
# Right: 0. Wrong: 1.
S=$(cd "$(dirname "$0")/.." && pwd); command -v go >/dev/null || { echo "no go"; exit 2; }; exec 2>/dev/null
T=$(mktemp -d); K=$T/kvorum; say() { echo "clock-once-wrong: $*"; }
end() { [ -n "$p" ] && kill -9 $p; wait; rm -rf "$T"; }; trap end EXIT
std=$(cd "$S" && go env GOROOT)/src/time/time.go; now='sec, nsec, mono := runtimeNow()'
{ sed "s/$now/&; sec += Ahead/" "$std"; echo 'var Ahead int64'; } >"$T/time.go"; grep -q 'sec += Ahead' "$T/time.go" || { say "another Go"; exit 2; }
cat >"$T/ahead.go" <<'G'
package main

import ("fmt"; "os"; "time")

func init() {
	go func() { for { b, _ := os.ReadFile(os.Getenv("AHEAD")); fmt.Sscan(string(b), &time.Ahead); time.Sleep(50 * time.Millisecond) } }()
}
G
echo "{\"Replace\":{\"$std\":\"$T/time.go\",\"$S/cmd/kvorum/ahead.go\":\"$T/ahead.go\"}}" >"$T/overlay"
(cd "$S" && go build -overlay "$T/overlay" -o "$K" ./cmd/kvorum) || { say "not built"; exit 2; }
# The pause: for a second after it found no room, a leader refuses keyed writes without a look at the time.
export AHEAD=$T/seconds; clock() { echo "$1" >"$AHEAD"; sleep 1.5; }; clock 0
api=$((20000 + RANDOM % 6000 * 2)); peer=$((api + 1)); url=http://127.0.0.1:$api/v1
"$K" serve --cluster case --shards 1 --name a --idempotency-bytes 1MiB \
	--listen 127.0.0.1:$api --peer-listen 127.0.0.1:$peer --data "$T/a" >"$T/log" & p=$!
put() { curl -s -m 10 -o /dev/null -w '%{http_code}' -X PUT ${2:+-H "Idempotency-Key: $2"} -d "$1" "$url/kv/k"; }
for _ in $(seq 60); do [ "$(put 0)" = 200 ] && break; sleep 0.5; done; [ "$(put 0)" = 200 ] || { say "no node"; exit 2; }
many() { local i; for i in $(seq $2); do echo "{\"op\":\"put\",\"key\":\"x\",\"value\":\"\",\"idempotency_key\":\"$1-$i\"}"; done | curl -s -o /dev/null --data-binary @- "$url/batch"; }
# In a batch, like the many: old keys are forgotten only when keys of the same kind need their room.
pay() { printf '%s\n' '{"op":"put","key":"k","value":"1","idempotency_key":"pay"}' '{"op":"put","key":"y","value":""}' | curl -s -o /dev/null --data-binary @- "$url/batch"; }
pay; [ "$(curl -s "$url/kv/k")" = 1 ] || { say "the batch is not taken"; exit 2; }
put 2 >/dev/null; many a 6000; clock 86400; many b 100
pay; k=$(curl -s "$url/kv/k"); clock 0; many c 6000; clock 1200; late=$(put 3 new)
[ "$k" = 2 ] && [ "$late" = 200 ] && { say "repeats run once, and there is room again"; exit 0; }
say "the repeat $([ "$k" = 2 ] && echo 'ran once' || echo 'ran again, over a newer value'); a keyed write 20 minutes later got $late"; exit 1
