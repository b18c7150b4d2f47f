#!/bin/bash
# kvorum put temperature -5: a script that stores numbers works until one is below zero. It must be stored, or the message
# must say how to (put -- temperature -5).
# Right: 0. Wrong: 1.
. "$(dirname "$0")/node.bash"
start_node
said=$("$K" put temperature -5 2>&1); [ "$("$K" get temperature)" = -5 ] && { say "stored"; exit 0; }
[[ $said == *" -- "* ]] && { say "the message says how"; exit 0; }
say "${said//$'\n'/ }"; exit 1
