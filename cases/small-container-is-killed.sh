#!/bin/bash
# A node with its own settings in a container of 256 MiB, and 24 clients that store values of 1 MB, as the limits allow. It may
# refuse (429, 507); it must not take more memory than there is, for the kernel kills it then, and its neighbours likewise.
# Right: 0. Wrong: 1.
K=$(command -v "${KVORUM:-kvorum}") || { echo "no kvorum: set KVORUM"; exit 2; }; exec 2>/dev/null
timeout 10 docker version >/dev/null || { echo "no docker"; exit 2; }
T=$(mktemp -d); name=kvorum-case-$$; say() { echo "small-container-is-killed: $*"; }
end() { docker rm -f $name; docker rmi $name; rm -rf "$T"; }; trap 'end >/dev/null' EXIT
api=$((20000 + RANDOM % 6000 * 2)); peer=$((api + 1)); url=http://127.0.0.1:$api/v1/kv; mkdir "$T/data"
tar c -T /dev/null | docker import - $name >/dev/null # an empty image; the program's libraries, if any, are the machine's
libs=(); for d in /lib /lib64 /usr/lib; do [ -d $d ] && libs+=(-v $d:$d:ro); done
docker run -d --name $name --network host -m 256m --memory-swap 256m -u $(id -u):$(id -g) "${libs[@]}" -v "$(realpath "$K")":/kvorum:ro \
	-v "$T/data":/data $name /kvorum serve --cluster case --shards 1 \
	--name a --listen 127.0.0.1:$api --peer-listen 127.0.0.1:$peer --data /data >/dev/null
for _ in $(seq 60); do curl -fs -o /dev/null -X PUT -d 0 "$url/k" && break; sleep 0.5; done
curl -fs -o /dev/null "$url/k" || { say "no node"; exit 2; }
head -c 1000000 /dev/urandom >"$T/value"
seq 1500 | timeout 20 xargs -P 24 -I{} curl -s -m 10 -o /dev/null -H Expect: -T "$T/value" "$url/k{}"
[ "$(docker inspect -f '{{.State.OOMKilled}}' $name)" = false ] && curl -fs -o /dev/null "$url/k" && { say "it lives and serves"; exit 0; }
say "the kernel killed it: exit status $(docker inspect -f '{{.State.ExitCode}}' $name)"; exit 1
