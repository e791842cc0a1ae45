#!/usr/bin/env bash
# Runs three hosts with 1,000 counters, each a Raft group. It kills one host, freezes another, and replaces a disk.
#
#   examples/many_groups/run.sh [FIRST_PORT]     the hosts listen on three ports from this one [9401]
#
# The first run installs missing packages, with apt or conda (docs/manual/install.md), and builds for some minutes.
# Data and logs go to build/many_groups, which is emptied first.
# shellcheck disable=SC2154
set -euo pipefail
# shellcheck source=/dev/null
source "$(dirname "${BASH_SOURCE[0]}")/../instances.sh"
instances_begin many_groups "$@"
groups=1000
members=1@127.0.0.1:$port,2@127.0.0.1:$((port + 1)),3@127.0.0.1:$((port + 2))

# start ID [GROUPS]
start() {
  "$program" "$1" "$members" "$dir/$1" "${@:2}" >"$dir/$1.state" 2>>"$dir/$1.log" &
  # shellcheck disable=SC2034
  pids[$1]=$!
}
# field NAME ID: from the host's latest line
field() { tail -n 1 "$dir/$2.state" | sed -n "s/.*$1=\([0-9]*\).*/\1/p" | grep . || echo 0; }
# all_have NAME VALUE ID…
all_have() {
  local id
  for id in "${@:3}"; do (($(field "$1" "$id") == $2)) || return 1; done
}
# lead_evenly ID…
lead_evenly() {
  local id count least=$groups most=0 total=0
  for id in "$@"; do
    count=$(field leading "$id")
    ((total += count, least = count < least ? count : least, most = count > most ? count : most, 1))
  done
  ((total == groups && (most - least < 2 || most - least <= most / 16)))
}
show() {
  local id
  for id in "$@"; do setup_note "host $id: $(tail -n 1 "$dir/$id.state")"; done
}
# count_to N ID…: waits until the leaders have settled, and adds one to every counter
count_to() {
  local id
  instances_await lead_evenly "${@:2}"
  for id in "${@:2}"; do kill -USR1 "${pids[$id]}"; done
  instances_await all_have sum $(($1 * groups)) "${@:2}"
  show "${@:2}"
}

setup_say "Creating $groups groups on three hosts, and writing to each"
for id in 1 2 3; do start "$id" "$groups"; done
count_to 1 1 2 3
setup_say "Idle groups sleep"
instances_await all_have asleep "$groups" 1 2 3
setup_note "host 1 has $(find "/proc/${pids[1]}/task" -mindepth 1 -maxdepth 1 | wc -l) threads"

setup_say "Killing host 1. The others take over its groups, and write to each"
instance_kill 1
count_to 2 2 3

setup_say "Starting host 1 on an empty disk. It gets its groups back, and its share of the leaders"
rm -rf "${dir:?}/1"
start 1
instances_await all_have ready "$groups" 1
count_to 3 1 2 3

setup_say "Freezing host 2. The others notice its silence after a second"
instance_freeze 2
count_to 4 1 3
setup_say "Thawing it"
instance_thaw 2
instances_await all_have sum $((4 * groups)) 2
show 2
