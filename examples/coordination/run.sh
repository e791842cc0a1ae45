#!/usr/bin/env bash
# Runs the coordination service as three processes on this machine. It kills members while a client counts, stops all of them
# for longer than a session's lifetime, and kills the holder of a lock. A watcher sees each change once.
#
#   examples/coordination/run.sh [FIRST_PORT]     the members listen on six ports from this one [9601]
#
# The first run installs missing packages, with apt or conda (docs/manual/install.md), and builds for some minutes.
# Data and logs go to build/coordination, which is emptied first.
# shellcheck disable=SC2034,SC2154
set -euo pipefail
# shellcheck source=/dev/null
source "$(dirname "${BASH_SOURCE[0]}")/../instances.sh"
instances_begin coordination "${1:-9601}" "${@:2}"
setup_build coordination_client

members=1@127.0.0.1:$((port + 3)),2@127.0.0.1:$((port + 4)),3@127.0.0.1:$((port + 5))
start() {
  "$program" "$members" "$1" "$dir/$1" "127.0.0.1:$((port + $1 - 1))" 2>>"$dir/$1.log" &
  pids[$1]=$!
}
client=("${program}_client" "$servers")
has_lines() { (($(wc -l <"$dir/$1") >= $2)); }

setup_say "Starting three members and a watcher"
for id in 1 2 3; do start "$id"; done
"${client[@]}" watch >"$dir/watcher" &
instances_await has_lines watcher 1

setup_say "Alice takes a lock, and Bob waits for it"
"${client[@]}" hold printer >"$dir/alice" &
pids[4]=$!
instances_await has_lines alice 1
"${client[@]}" hold printer >"$dir/bob" &
setup_note "Alice $(<"$dir/alice")"

setup_say "Killing and restarting each member, while a client counts to 600"
"${client[@]}" increment orders 600 >"$dir/counted" &
for id in 1 2 3; do
  instances_await has_lines counted $((id * 150))
  instance_kill "$id"
  start "$id"
done
instances_await has_lines counted 600
cmp -s "$dir/counted" <(seq 600) || setup_fail "An increment was lost or applied twice." "See $dir/counted"

setup_say "Killing all members for 6 s. Sessions last 4 s, but an outage ends none"
for id in 1 2 3; do instance_kill "$id"; done
sleep 6
for id in 1 2 3; do start "$id"; done
sleep 6
"${client[@]}" list | grep -qx "lock printer $(grep -o '[0-9]*:[0-9]*' "$dir/alice")" || setup_fail "Alice has lost the lock."
setup_note "Alice still $(<"$dir/alice")"

setup_say "Killing Alice. Her session expires, and Bob gets a higher token"
instance_kill 4
instances_await has_lines bob 1
setup_note "Bob $(<"$dir/bob")"

cmp -s <(grep -o 'value: [0-9]*' "$dir/watcher") <(seq -f 'value: %g' 600) ||
  setup_fail "The watcher missed an increment, or saw one twice." "See $dir/watcher"
setup_say "Each increment applied once, and the watcher saw it once. Logs are in $dir."
