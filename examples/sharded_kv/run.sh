#!/usr/bin/env bash
# Runs a key-value store with twelve replicated partitions as three processes. It kills one, freezes another, and moves
# replicas to a fourth that joins. After each step, every key has its last value.
#
#   examples/sharded_kv/run.sh [FIRST_PORT]     the instances listen on twelve ports from this one [9401]
#
# The first run installs missing packages, with apt or conda (docs/manual/install.md), and builds for some minutes.
# Data and logs go to build/sharded_kv, which is emptied first.
# shellcheck disable=SC2154
set -euo pipefail
# shellcheck source=/dev/null
source "$(dirname "${BASH_SOURCE[0]}")/../instances.sh"
instances_begin sharded_kv "$@"
setup_build quorate
quorate() { "$SETUP_BUILD/bin/quorate" "$@" --bootstrap-server "$servers"; }

serve() { exec "$program" serve "$dir/$1.properties" $((port + $1 + 7)); }
ask() { "$program" client "$servers" 2>/dev/null; }
# Succeeds if each of 100 requests gets the answer "ok $value".
all_answer() { [[ $(seq -f "$1" 100 | ask | grep -cx "ok $value") == 100 ]]; }
leads() { [[ $(ask <<<leaders) == *" $1"* ]]; }
lacks() { ! leads "$1"; }
# A replaced disk must also have caught up as a voter, or the next fault takes the majority.
is_in_sync() { quorate health >/dev/null 2>&1; }
check() {
  all_answer "get key-%g" || setup_fail "A key has lost its value $value. The logs are in $dir."
  value=$((value + 1))
  instances_await all_answer "put key-%g $value" >/dev/null
  setup_note "100 keys read and written anew; the partitions' leaders are $(ask <<<leaders | cut -c4-)"
}

setup_say "Starting three instances"
for id in 1 2 3; do instance_start "$id"; done
value=1
instances_await all_answer "put key-%g $value"
check

setup_say "Killing instance 1"
instance_kill 1
instances_await lacks 1
check
setup_say "Restarting it with an empty disk. It copies its replicas before it counts as in sync"
rm -rf "${dir:?}/1" "$dir/1.kv"
instance_start 1
instances_await is_in_sync

setup_say "Freezing instance 2"
instance_freeze 2
instances_await lacks 2
check
setup_say "Thawing it"
instance_thaw 2
instances_await is_in_sync

setup_say "A fourth instance joins, and 'quorate cluster rebalance' gives it a share"
instance_start 4
rebalance() { quorate cluster rebalance >>"$dir/rebalance.log" 2>&1 && leads 4; }
instances_await rebalance
check
setup_say "No write was lost. Data and logs are in $dir."
