#!/usr/bin/env bash
# Provides the Docker engine with the images that Dockerfile and docker-compose.yml name, so that
# `docker-compose up -d` works, with any project name.
#   make.sh          pulls the images; an image that is not available from a registry is made from
#                    Debian packages and the local toolchain
#   make.sh --local  does not contact any registry
#   make.sh --again  rebuilds the images of HAProxy and Prometheus that an earlier run has made
#   make.sh haproxy  provides only the image of HAProxy
# An image that this script makes is tagged with the version that it really contains. If its name is
# not the default in docker-compose.yml, the script writes the name to .env, which docker-compose and
# `docker compose` read automatically. The script needs docker. To make images it also needs go, and
# apt-get (as root or by sudo) for packages that are not installed. It takes about 20 s.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
top=$(cd "$here/../.." && pwd)
. "$here/lib.sh"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
local_only=false
again=false
haproxy_only=false
for option; do
	case $option in
	--local) local_only=true ;;
	--again) again=true ;;
	haproxy) haproxy_only=true ;;
	*)
		echo "usage: make.sh [--local] [--again] [haproxy]" >&2
		exit 2
		;;
	esac
done

# available IMAGE succeeds if the engine already has the image, or if pulling the image succeeds.
available() {
	if present "$1"; then return 0; fi
	if $local_only || ! timeout 300 docker pull -q "$1" >"$work/pull.log" 2>&1; then return 1; fi
}

# setting NAME VALUE sets a variable in .env, and keeps the other lines. An empty value removes the variable.
setting() {
	touch "$top/.env"
	{
		grep -v "^$1=" "$top/.env" || true
		[ -z "$2" ] || echo "$1=$2"
	} >"$work/env"
	cat "$work/env" >"$top/.env"
}

# default_of VARIABLE prints the image that docker-compose.yml names when VARIABLE is not set.
default_of() {
	sed -n "s/.*image: \"\${$1:-\([^}]*\)}\".*/\1/p" "$top/docker-compose.yml" | head -n 1
}

# image VARIABLE MAKER PACKAGE... uses the default image if that is available. Otherwise it installs
# the packages and runs the script MAKER, which makes an image and prints its name. That name is
# stored as VARIABLE in .env.
image() {
	local wanted name
	wanted=$(default_of "$1")
	if [ -z "$wanted" ]; then
		echo "docker-compose.yml has no line image: \"\${$1:-...}\"" >&2
		return 1
	fi
	if available "$wanted"; then
		setting "$1" ""
		echo "$wanted: there"
		return
	fi
	name=$(sed -n "s/^$1=//p" "$top/.env" 2>/dev/null || true)
	if [ -n "$name" ] && present "$name" && ! $again; then
		echo "$wanted is not available here: $name is there"
		return
	fi
	packages "${@:3}"
	name=$("$here/$2" "$work/$2.d")
	setting "$1" "$name"
	echo "$wanted is not available here: made $name"
}

one_at_a_time
image HAPROXY_IMAGE haproxy.sh busybox-static haproxy
if $haproxy_only; then exit; fi
golang=$(sed -n 's/^FROM \(golang:[^ ]*\) AS build$/\1/p' "$top/Dockerfile")
if available "$golang"; then
	echo "$golang: there"
else
	packages busybox-static ca-certificates
	"$here/golang.sh" "$work/golang" "$golang"
	echo "$golang is not available here: made it from the toolchain $(go env GOROOT)"
fi
image PROMETHEUS_IMAGE prometheus.sh
