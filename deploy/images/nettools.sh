#!/usr/bin/env bash
# nettools.sh [--again]: makes the image kvorum/nettools:local, unless it exists. The image has
# busybox, and nft and tc from Debian's packages. jepsen-lite runs it in the network namespace of a
# container to cut that container off. The image is not part of the deployment, and no registry has
# it. The script needs docker, and apt-get (as root or by sudo) for packages that are not installed.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
. "$here/lib.sh"
name=kvorum/nettools:local
one_at_a_time
if [ "${1:-}" != --again ] && present "$name"; then
	echo "$name: there"
	exit
fi
packages busybox-static nftables iproute2
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/root

new_root "$root"
add_busybox "$root"
for program in nft tc; do
	add_program "$root" "$(command -v $program)" "/usr/sbin/$program"
done
tar -C "$root" --numeric-owner --owner=0 --group=0 -cf - . |
	docker import -c 'ENV PATH=/usr/sbin:/bin' -c 'CMD ["nft", "--version"]' - "$name" >/dev/null
echo "made $name"
