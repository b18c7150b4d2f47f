#!/usr/bin/env bash
# Gives the engine the images that Dockerfile and docker-compose.yml name, so that `docker-compose
# up -d` (any -p) works.
#   make.sh          pulls them; what is not available from a registry is made from Debian
#                    packages and the local toolchain
#   make.sh --local  asks no registry
#   make.sh --again  makes anew what an earlier run has made
#   make.sh haproxy  only the image of HAProxy
# An image made here carries the version that is really in it. Where that is not the version
# docker-compose.yml names by default, .env says so: docker-compose and `docker compose` read that
# file by themselves. Needs docker; to make images also go and, for what is not installed, apt-get
# (as root or by sudo). Takes about 20 s.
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
	*) echo "usage: make.sh [--local] [--again] [haproxy]" >&2; exit 2 ;;
	esac
done

available() { # available IMAGE: the engine has it, or could pull it
	if present "$1"; then return 0; fi
	if $local_only || ! timeout 300 docker pull -q "$1" >"$work/pull.log" 2>&1; then return 1; fi
}

setting() { # setting NAME VALUE: a line of .env; an empty value removes it. Other lines stay.
	touch "$top/.env"
	{ grep -v "^$1=" "$top/.env" || true; [ -z "$2" ] || echo "$1=$2"; } >"$work/env"
	cat "$work/env" >"$top/.env"
}

default_of() { # the image that docker-compose.yml names when VARIABLE is not set
	sed -n "s/.*image: \"\${$1:-\([^}]*\)}\".*/\1/p" "$top/docker-compose.yml" | head -n 1
}

# image VARIABLE MAKER PACKAGE...: the default image if it is available, else one made here and
# named in .env. A maker prints the name.
image() {
	local wanted name
	wanted=$(default_of "$1")
	[ -n "$wanted" ] || { echo "docker-compose.yml has no line image: \"\${$1:-...}\"" >&2; return 1; }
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
