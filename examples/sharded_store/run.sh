#!/usr/bin/env bash
# Runs a store of 20 partitions with three replicas each. It starts three instances, kills one, adds two, and loses one
# of those for good. In each step a client appends a letter to 100 keys, and checks that they have each letter once.
# It also lists the keys, from all partitions, and transfers money between 100 accounts, whose sum must stay the same.
#
#   examples/sharded_store/run.sh [FIRST_PORT]     the controllers listen on three ports from this one [9401]
#
# The first run installs missing packages, with apt or conda (docs/manual/install.md), and builds for some minutes.
# Data and logs go to build/sharded_store, which is emptied first.
# shellcheck disable=SC2154
set -euo pipefail
# shellcheck source=/dev/null
source "$(dirname "${BASH_SOURCE[0]}")/../instances.sh"
instances_begin sharded_store "$@"
setup_build sharded_store_client quorate

members=1@127.0.0.1:$port,2@127.0.0.1:$((port + 1)),3@127.0.0.1:$((port + 2))
serve() { exec "$program" "$members" "$1" "$dir/$1"; }

letters=
append() {
  local values keys
  letters+=$1
  seq -f "key-%g $1" 100 | "${program}_client" "$members" >/dev/null
  values=$(seq -f "key-%g" 100 | "${program}_client" "$members" | sort -u)
  [[ $values == "$letters" ]] || setup_fail "Every key should have '$letters'." "$values"
  keys=$("${program}_client" "$members" --list key- | sort -V)
  [[ $keys == "$(seq -f "key-%g" 100)" ]] || setup_fail "The list should have each key once." "$keys"
  setup_note "all 100 keys are listed, and have '$letters'"
  for from in {1..100}; do echo "account-$from $((RANDOM % 20 + 1)) account-$((RANDOM % 100 + 1))"; done | accounts >/dev/null
  instances_await sum_is 10000
  setup_note "100 transfers later, the accounts have 10000 again"
}

accounts() { "${program}_client" "$members" --accounts; }
sum_is() { [[ $(echo sum | accounts) == "$1" ]]; }

# Prints "INSTANCE:REPLICAS …" for the replicas that are in sync.
shares() {
  "$SETUP_BUILD/bin/quorate" topics --bootstrap-server "$servers" --describe --topic values 2>/dev/null |
    grep -o 'Isr: [0-9,]*' | grep -o '[0-9]\+' | sort -n | uniq -c | awk '{ print $2 ":" $1 }' | xargs
}
shares_are() { [[ $(shares) == "$1" ]] || ! sleep 0.2; }
show() {
  instances_await shares_are "$1"
  setup_note "instance:replicas  $1"
}

setup_say "Starting three instances"
for id in 1 2 3; do instance_start "$id"; done
seq -f "account-%g 100" 100 | accounts >/dev/null
append a
show "1:20 2:20 3:20"

setup_say "Killing instance 1. Its partitions elect new leaders"
instance_kill 1
append b
setup_say "Restarting it. It catches up"
instance_start 1
show "1:20 2:20 3:20"

setup_say "Adding instances 4 and 5. They get their share"
for id in 4 5; do instance_start "$id"; done
append c
show "1:12 2:12 3:12 4:12 5:12"

setup_say "Losing instance 5 and its disk. The others rebuild its replicas"
instance_kill 5
rm -r "${dir:?}/5"
append d
show "1:15 2:15 3:15 4:15"
append e
setup_say "No write was lost or applied twice. Logs are in $dir."
