#!/bin/bash
# The command line is given bytes that are no UTF-8 (a Latin-1 name, a binary id). Keys are "1-1024 bytes, any", so they
# must be stored as given, or be refused; never as others, under which two keys become one.
# Right: 0. Wrong: 1.
. "$(dirname "$0")/node.bash"
start_node
"$K" put $'A\xe8' one >/dev/null && one=$("$K" get $'A\xe8')
"$K" put $'A\xe9' two >/dev/null && now=$("$K" get $'A\xe8')
"$K" put value $'caf\xe9' >/dev/null && value=$(curl -s "http://127.0.0.1:$api/v1/kv/value" | od -An -tx1 | tr -d ' \n')
[ "$one" = "$now" ] && [ "${value:-636166e9}" = 636166e9 ] && { say "bytes are kept, or refused"; exit 0; }
say "a put of another key made '$now' of the value '$one'; the value 63 61 66 e9 was stored as $value"; exit 1
