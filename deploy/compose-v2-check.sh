#!/usr/bin/env bash
# Builds docker compose v2 from its Go module, and checks that it can read docker-compose.yml with
# every profile. Then runs the deployment with it: up -d, a write and a read through HAProxy, down -v.
# The check uses its own project name and ports, so it does not disturb a running deployment. The
# first run takes minutes; the built program is kept in bin/.
set -euo pipefail
cd "$(dirname "$0")/.."
version=v2.40.3
program=$PWD/bin/docker-compose-$version

if [ ! -x "$program" ]; then
	# `go install` fails here: the go.mod of compose has exclude directives, which only a main module may have.
	module=$(cd / && go mod download -json "github.com/docker/compose/v2@$version" |
		sed -n 's/^\t"Dir": "\(.*\)",$/\1/p')
	work=$(mktemp -d)
	trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
	cp -r "$module/." "$work/"
	chmod -R u+w "$work"
	mkdir -p bin
	(cd "$work" && go build -trimpath -o "$program" ./cmd)
	rm -rf "$work"
fi
"$program" --profile observe --profile grow config --quiet
echo "docker compose $version reads docker-compose.yml:" \
	"$("$program" --profile observe --profile grow config --services | wc -l) services"

deploy/images/make.sh
export KVORUM_PORT=${KVORUM_PORT:-18080} KVORUM_OPS_PORT=${KVORUM_OPS_PORT:-18404}
project=kvorum-v2-$$
compose() { "$program" -p "$project" "$@"; }
trap 'compose down -v --remove-orphans -t 2 >/dev/null 2>&1' EXIT
url=http://127.0.0.1:$KVORUM_PORT/v1/kv/user:a
# curls retries, because requests fail until the shards have leaders.
curls() { curl -s --fail --retry 60 --retry-delay 1 --retry-all-errors "$@"; }

# ups LABEL runs up -d, and checks that five containers are running afterwards.
ups() {
	local start=$SECONDS running
	compose up -d
	running=$(compose ps --status running --services | grep -cvx init)
	echo "$1: up -d took $((SECONDS - start)) s, $running containers run"
	[ "$running" = 5 ]
}

ups "first time"
curls -X PUT -d Ada "$url" -o /dev/null
[ "$(curls "$url")" = Ada ]
echo "written and read through HAProxy"
ups "again, nothing to do"
compose down
ups "after down"
[ "$(curls "$url")" = Ada ]
echo "still there after down and up"
compose down -v
left=$(
	docker ps -aq --filter "label=com.docker.compose.project=$project"
	docker volume ls -q --filter "label=com.docker.compose.project=$project"
)
if [ -n "$left" ]; then
	echo "left behind: $left"
	exit 1
fi
echo "docker compose $version runs docker-compose.yml"
