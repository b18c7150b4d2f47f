# What .ci/run and .ci/nightly share. The step NAME is the function step_NAME, with _ for -.
set -uo pipefail
cd "$(dirname "$0")/.." || exit
PATH=$PATH:/usr/sbin:/sbin # Debian has haproxy, mkfs and losetup there
export MAKEFLAGS=--no-print-directory

client_module=github.com/kvorum/kvorum/client # ./... leaves out this module

results=$(mktemp -d)
background= # the process group of the steps at low priority
trap '[ -z "$background" ] || kill -- "-$background"; rm -rf "$results"' EXIT
touch "$results/times" "$results/output" "$results/failed"

# run_steps NAME... runs steps one after the other, also after a failure. A step ends at its first
# command that fails. Bash does that only if run_steps is not called in a condition.
run_steps() {
	local step code TIMEFORMAT
	for step; do
		declare -F "step_${step//-/_}" >/dev/null || { echo "no such step: $step"; exit 2; }
	done
	for step; do
		echo "=== $step"
		TIMEFORMAT="%R %U %S $step"
		{ time { (set -e; "step_${step//-/_}") 2>&1 | tee "$results/$step.log"; }; } 2>>"$results/times"
		code=$?
		[ "$code" = 0 ] || note_failure
	done
}

# note_failure keeps the tests that made the step fail, or else the end of its output.
note_failure() {
	if [ -s "$results/$step.names" ]; then
		tail -n 1000 "$results/$step.output" >>"$results/output"
		sed "s/^/FAILED $step: /" "$results/$step.names" >>"$results/failed"
	else
		{ echo "--- $step"; tail -n 40 "$results/$step.log"; } >>"$results/output"
		echo "FAILED $step" >>"$results/failed"
	fi
}

# start_background NAME... starts steps at low priority.
start_background() {
	set -m # for a process group of their own
	(renice -n 19 -p "$BASHPID" >/dev/null; run_steps "$@") </dev/null >"$results/background" 2>&1 &
	background=$!
	set +m
}

# await_background waits for the steps at low priority, if there are any, and prints their output.
await_background() {
	[ -n "$background" ] || return 0
	echo "=== waiting for the steps at low priority"
	wait "$background" || echo "FAILED to run the steps at low priority" >>"$results/failed"
	background=
	cat "$results/background"
}

# finish waits for all steps, prints their times and failures, and exits.
finish() {
	await_background
	echo "=== summary (CPU time is without containers)"
	cat "$results/output"
	awk '{ printf "%5d s, %5d s of CPU time  %s\n", $1, $2 + $3, $4 }' "$results/times"
	printf '%5d s in all\n' "$SECONDS"
	[ ! -s "$results/failed" ] || { cat "$results/failed"; exit 1; }
	echo "all steps passed"
	exit 0
}

# report COMMAND... runs a go test -json, prints a line for each package, and keeps the failures for
# the summary. A skipped test is a failure.
report() {
	local at=$results/$step code=0
	"$@" | tee "$at.json" | jq -L .ci -Rj --unbuffered 'include "report"; progress' || code=$?
	jq -L .ci -Rnj 'include "report"; failures | .output' <"$at.json" >"$at.output"
	jq -L .ci -Rnr 'include "report"; failures | .name // empty' <"$at.json" >"$at.names"
	[ "$code" = 0 ] && [ ! -s "$at.names" ]
}

# run_tests ARGUMENT... is go test. It leaves out vet, which is a step of its own.
run_tests() { report go test -json -count 1 -vet=off "$@"; }

# install_packages installs the Debian packages that tests need, and starts Docker's engine.
install_packages() {
	local need missing=()
	for need in ab:apache2-utils busybox:busybox-static chromium curl docker:docker.io fusermount3:fuse3 \
		gcc haproxy jq losetup:mount make mkfs.ext4:e2fsprogs nft:nftables node:nodejs npm nsenter:util-linux \
		prometheus tc:iproute2 tsc:node-typescript wrk; do
		command -v "${need%:*}" >/dev/null || missing+=("${need#*:}")
	done
	for need in include/stdio.h:libc6-dev share/dict/words:wamerican share/fonts/truetype/dejavu:fonts-dejavu-core; do
		[ -e "/usr/${need%:*}" ] || missing+=("${need#*:}")
	done
	for need in httptools mypy pip setuptools wheel; do
		[ -e "/usr/lib/python3/dist-packages/$need" ] || missing+=("python3-$need")
	done
	{ docker compose version || command -v docker-compose; } &>/dev/null || missing+=(docker-compose)
	if [ ${#missing[@]} -gt 0 ]; then
		echo "installing ${missing[*]}"
		apt-get update -qq
		DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null
	fi
	docker info &>/dev/null || service docker start
	timeout 60 sh -c 'until docker info >/dev/null 2>&1; do sleep 0.5; done' || docker info
}

step_setup() {
	go version
	GOGC=400 go build ./... & # while apt waits for the network and the disk
	install_packages
	wait $!
}
