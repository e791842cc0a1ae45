#!/usr/bin/env bash
# Runs three instances of a service that share twelve partitions of work. It kills one, freezes another, and lets a
# fourth join. The instances divide the work anew each time.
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

serve() { exec "$program" "$dir/$1.properties" >>"$dir/results"; }

# Reads the results as a database would: it refuses a token below the partition's highest. Prints "NODE:PARTITIONS …".
shares() {
  awk '$2 >= token[$1] { token[$1] = $2; owner[$1] = $3 }
       END { for (partition in owner) count[owner[partition]]++; for (node in count) print node ":" count[node] }' \
    "$dir/results" | sort | xargs
}
shares_are() { [[ $(shares) == "$1" ]]; }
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

setup_say "A fourth instance joins. The others hand partitions over, so it waits for no lease"
instance_start 4
show shares_are "1:3 2:3 3:3 4:3"

late=$(awk '$2 < token[$1] { late++ } $2 > token[$1] { token[$1] = $2 } END { print late + 0 }' "$dir/results")
setup_say "Of $(wc -l <"$dir/results") results, $late came from a former owner and were refused. Logs are in $dir."
