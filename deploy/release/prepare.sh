#!/usr/bin/env bash
# Makes the files of a release that GoReleaser cannot make, in bin/release.
set -euo pipefail
cd "$(dirname "$0")/../.."
out=$PWD/bin/release
rm -rf "$out"
mkdir -p "$out/clients"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# The name of the directory begins with a dot, so that the Go pattern ./... skips the examples in it.
"${PYTHON:-/usr/bin/python3}" deploy/release/pages.py "$out/.pages"

cp -r client/python client/js "$work/" # setuptools writes into the source
# An installed client has no other pages beside it, so its links become the names of the files.
sed -i 's|(example.py)|(../../client/python/example.py)|' "$work/python/README.md"
sed -Ei 's|\[([^][]*)\]\(\.\./\.\./([^)#]*)[^)]*\)|\1 (`\2` in the archive of kvorum)|g' "$work"/*/README.md
# Debian's Python has the build tools that docs/install.md names; another Python in PATH may not.
"${PYTHON:-/usr/bin/python3}" -m build --wheel --no-isolation --outdir "$out/clients" "$work/python"
npm pack --offline --no-update-notifier --pack-destination "$out/clients" "$work/js"

# Most licences demand that their text comes with the program.
{
	echo "kvorum contains these Go modules. 'go mod download MODULE@VERSION' gets the source of a dependency."
	{
		go list -deps -f '{{with .Module}}{{.Path}}{{with .Version}}@{{.}}{{end}} {{.Dir}}{{end}}' ./cmd/kvorum |
			sort -u
		echo "$(go env GOVERSION) $(go env GOROOT)"
	} | while read -r module directory; do
		printf '\n===== %s\n\n' "$module"
		find "$directory/" -maxdepth 1 -type f \( -iname 'licen[cs]e*' -o -iname 'copying*' -o -iname 'notice*' \) \
			-exec cat {} + | grep '' || {
			echo "$module has no licence file" >&2
			exit 1
		}
	done
} >"$out/NOTICES"
