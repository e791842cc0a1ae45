#!/usr/bin/env bash
# Runs three instances of a service that share twelve partitions of work. It kills one, freezes another, and lets a
# worker join. The instances divide the work anew each time.
#
#   examples/partitioned_workers/run.sh [FIRST_PORT]     the instances listen on seven ports from this one [9401]
#
# The first run installs missing packages, with apt or conda (docs/manual/install.md), and builds for some minutes.
# Data and logs go to build/partitioned_workers, which is emptied first.
# shellcheck disable=SC2154
set -euo pipefail
# shellcheck source=/dev/null
source "$(dirname "${BASH_SOURCE[0]}")/../instances.sh"
instances_begin partitioned_workers "$@"

# Instance 4 is a worker, with no id and no directory.
serve() {
  local flags=(--members "1@127.0.0.1:$((port + 4)),2@127.0.0.1:$((port + 5)),3@127.0.0.1:$((port + 6))")
  if (($1 <= 3)); then flags+=(--id "$1" --dir "$dir/$1" --port $((port + $1 - 1))); fi
  exec "$program" "${flags[@]}" >>"$dir/results"
}

# Reads the results as a database would: it refuses a token below the partition's highest. Prints "NODE:PARTITIONS …".
shares() {
  awk '$2 >= token[$1] { token[$1] = $2; owner[$1] = $3 }
       END { for (partition in owner) count[owner[partition]]++; for (node in count) print node ":" count[node] }' \
    "$dir/results" | sort -n | xargs
}
shares_are() { [[ $(shares) =~ ^$1$ ]]; }
lacks() { [[ " $(shares)" != *" $1:"* ]]; }
show() {
  instances_await "$@"
  setup_note "instance:partitions  $(shares)"
}

touch "$dir/results"
setup_say "Starting three instances"
for id in 1 2 3; do instance_start "$id"; done
show shares_are "1:4 2:4 3:4"

setup_say "Killing instance 1. The others take over when its lease of one second has run out"
instance_kill 1
show lacks 1
setup_say "Restarting it. It gets its share back"
instance_start 1
show shares_are "1:4 2:4 3:4"

setup_say "Freezing instance 2"
instance_freeze 2
show lacks 2
setup_say "Thawing it"
instance_thaw 2
show shares_are "1:4 2:4 3:4"

setup_say "A worker joins, and gets its id from the controller. The others hand partitions over, so it waits for no lease"
instance_start 4
show shares_are "1:3 2:3 3:3 [0-9]+:3"

late=$(awk '$2 < token[$1] { late++ } $2 > token[$1] { token[$1] = $2 } END { print late + 0 }' "$dir/results")
setup_say "Of $(wc -l <"$dir/results") results, $late came from a former owner and were refused. Logs are in $dir."
