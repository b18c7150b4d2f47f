#!/bin/bash
# A web page of a stranger, open in the browser of a developer who runs `kvorum dev`, may send POST with a plain-text body to
# 127.0.0.1 without asking. It must not change data or leaders; and a name that a stranger points at 127.0.0.1 (DNS
# rebinding) must not read. Right: 0. Wrong: 1.
. "$(dirname "$0")/hostile/shard.bash"; shard; u=http://127.0.0.1:${api[L]}; wrong=0
# The same calls work for a program.
curl -fs -m 9 -o /dev/null --data-binary '{"op":"put","key":"k","value":"good"}' $u/v1/batch && [ "$(curl -s -m 9 $u/v1/kv/k)" = good ] &&
	curl -fs -m 9 -o /dev/null "$u/v1/kv?prefix=" && curl -fs -m 9 -o /dev/null -X POST $u/v1/cluster/shards/0/snapshot &&
	curl -fs -m 9 -o /dev/null -X POST $u/v1/cluster/shards/0/transfer-leader && within 10 works || cannot "the calls fail without a page, too"
page=(-s -m 9 -H 'Origin: http://evil.example' -H 'Referer: http://evil.example/' -H 'Sec-Fetch-Site: cross-site' -H 'Sec-Fetch-Mode: no-cors' -H 'Content-Type: text/plain;charset=UTF-8')
before=$(curl -fs -m 9 $u/v1/kv/k) || cannot "a read fails"
curl "${page[@]}" -o /dev/null -X POST --data-binary '{"op":"put","key":"k","value":"evil"}' $u/v1/batch
[ "$(curl -s -m 9 $u/v1/kv/k)" = "$before" ] || { say "a page's batch wrote a key"; wrong=1; }
c=$(curl "${page[@]}" -o /dev/null -w '%{http_code}' -X POST $u/v1/cluster/shards/0/transfer-leader); [[ $c = 4?? ]] || { say "a page moved the leadership"; wrong=1; }
c=$(curl "${page[@]}" -o /dev/null -w '%{http_code}' -X POST $u/v1/cluster/shards/0/snapshot); [[ $c = 4?? ]] || { say "a page made snapshots"; wrong=1; }
c=$(curl -s -m 9 -o /dev/null -w '%{http_code}' -H "Host: evil.example:${api[L]}" "$u/v1/kv?prefix="); [[ $c = 4?? ]] || { say "a foreign Host header reads all keys"; wrong=1; }
c=$(curl "${page[@]}" -o /dev/null -w '%{http_code}' -X OPTIONS -H 'Access-Control-Request-Method: PUT' $u/v1/kv/k); echo "preflight for PUT: $c (must not allow it)"
curl "${page[@]}" -i -X OPTIONS -H 'Access-Control-Request-Method: PUT' $u/v1/kv/k | grep -i '^access-control' && wrong=1
exit $wrong
