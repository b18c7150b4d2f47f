#!/usr/bin/env bash
# Checks the files that `make release` has built. Run it as root on Debian. The package runs under
# systemd, in a new Debian system without a network. ROOT=DIR keeps that system for the next run.
set -euo pipefail
cd "$(dirname "$0")/../.."
. deploy/images/lib.sh
packages file mmdebstrap systemd-container
architecture=$(dpkg --print-architecture)
work=$(mktemp -d)
container=
trap '[ -z "$container" ] || { kill "$container"; wait; }; rm -rf --one-file-system "$work"' EXIT
trap 'echo "check.sh, line $LINENO has failed: $BASH_COMMAND" >&2' ERR

(cd dist && sha256sum --check checksums.txt)
for target in linux_amd64:ELF.*x86-64.*static linux_arm64:ELF.*aarch64.*static \
	darwin_amd64:Mach-O.*x86_64 darwin_arm64:Mach-O.*arm64; do
	tar -x -C "$work" -f dist/*_"${target%:*}".tar.gz
	file -b "$work"/*_"${target%:*}"/kvorum | grep "${target#*:}"
done
version=$(basename dist/*_source.tar.gz | cut -d_ -f2)
"$work"/*_linux_"$architecture"/kvorum version | grep -F "v$version"
ls "$work"/*_linux_"$architecture"/{NOTICES,client/js/example.js,clients/*.whl,clients/*.tgz}

root=${ROOT:-$work/debian}
[ -d "$root" ] ||
	mmdebstrap --quiet --variant=essential --include=systemd,passwd,procps,bash-completion,zsh bookworm "$root"
cp -a "$root" "$work/root"
cp dist/*_"$architecture".deb "$work/root/kvorum.deb"
cp deploy/release/check-package.sh "$work/root/"
systemd-nspawn --quiet --directory "$work/root" --boot --private-network --register=no --keep-unit \
	--console=passive >/dev/null &
container=$!
init=$(timeout 120 sh -c "until pgrep -P $container -x systemd; do sleep 0.2; done")
timeout 600 nsenter --target "$init" --all env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin /check-package.sh
echo "the release is in order"
