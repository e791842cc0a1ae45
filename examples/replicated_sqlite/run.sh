#!/usr/bin/env bash
# Runs a replicated SQLite database as three processes on this machine. It kills the leader while a client writes, wipes a
# member's disk, and then loses all disks and restores a backup. Every write is applied once on every member.
#
#   examples/replicated_sqlite/run.sh [FIRST_PORT]     the members listen on three ports from this one [9301]
#
# The first run installs missing packages, with apt or conda (docs/manual/install.md), and builds for some minutes.
# Data and logs go to build/replicated_sqlite, which is emptied first.
set -euo pipefail
# shellcheck source=/dev/null
source "$(dirname "${BASH_SOURCE[0]}")/../../cmake/setup.sh"

port=${1:-9301}
if [[ $port == -h || $port == --help ]]; then
  sed -n '2,/^set -euo/{/^set -euo/d;s/^# \{0,1\}//p}' "${BASH_SOURCE[0]}"
  exit 0
fi
[[ $# -le 1 && $port =~ ^[1-9][0-9]{0,4}$ && $port -le 65533 ]] || setup_fail "'$*' isn't a port." "See $0 --help"

setup_prefer_quick examples/replicated_sqlite/replicated_sqlite bin/quorate
setup_packages build
setup_build replicated_sqlite
setup_note_if_quick
program=$SETUP_BUILD/examples/replicated_sqlite/replicated_sqlite
dir=$SETUP_ROOT/build/replicated_sqlite
rm -rf "$dir"
mkdir -p "$dir"

member() { echo "$1@127.0.0.1:$((port + $1 - 1))"; }
members=$(member 1),$(member 2),$(member 3)
pids=()
stop_all() {
  local job
  for job in $(jobs -pr); do kill "$job" 2>/dev/null || true; done
  wait
}
trap stop_all EXIT

# The log is trimmed every 20 kB, so a wiped member needs a copy of the database.
start() {
  "$program" serve "$members" "$1" "$dir/member-$1" 20000 2>>"$dir/member-$1.log" &
  pids[$1]=$!
}
crash() { { kill -KILL "${pids[$1]}" && wait "${pids[$1]}"; } 2>/dev/null || true; }
# ask MEMBERS LINE: prints the answer's rows.
ask() {
  local answer
  answer=$("$program" client "$1" <<<"$2") || true
  [[ $answer == *ok ]] || setup_fail "'$2' failed. $answer" "$(tail -n 3 "$dir"/member-?.log)"
  printf '%s' "${answer%ok}"
}
await_ready() {
  local id
  for id in 1 2 3; do leader=$(ask "$(member "$id")" .leader); done
}
check_totals() {
  local id totals
  setup_say "Reading from each member: SELECT count(*), sum(amount) FROM orders"
  for id in 1 2 3; do
    totals=$(ask "$(member "$id")" 'SELECT count(*), sum(amount) FROM orders')
    setup_note "member $id: $totals"
    [[ $totals == "$1" ]] || setup_fail "Member $id should have $1. The logs are in $dir."
  done
}

setup_say "Starting three members"
for id in 1 2 3; do start "$id"; done
await_ready
ask "$members" 'CREATE TABLE orders (id INTEGER PRIMARY KEY, amount INTEGER)'

setup_say "Inserting 1,000 orders, and killing the leader, member $leader, meanwhile"
seq -f 'INSERT INTO orders (amount) VALUES (%g)' 1000 | "$program" client "$members" >"$dir/client.log" &
client=$!
count=0
while ((count < 100)); do
  kill -0 "$client" 2>/dev/null || break
  count=$(ask "$members" 'SELECT count(*) FROM orders')
done
crash "$leader"
wait "$client" || setup_fail "The client failed. The logs are in $dir."
start "$leader"
await_ready

setup_say "Wiping the disk of the new leader, member $leader"
wiped=$leader
crash "$wiped"
rm -rf "$dir/member-$wiped"
start "$wiped"
await_ready
setup_note "$(grep event=checkpoint_installed "$dir/member-$wiped.log" | tail -n 1)"

check_totals '1000|500500'

setup_say "Taking a backup, and destroying all three disks"
backup=$(ask "$members" '.backup nightly')
mv "$backup" "$dir/backup"
for id in 1 2 3; do
  crash "$id"
  rm -rf "$dir/member-$id"
done

setup_say "Restoring the backup on member 1, starting all as usual, and inserting one more order"
"$program" restore "$dir/backup" "$dir/member-1"
for id in 1 2 3; do start "$id"; done
await_ready
ask "$members" 'INSERT INTO orders (amount) VALUES (500)'
check_totals '1001|501000'
setup_say "Every member has each order once. Data and logs are in $dir."
