#!/usr/bin/env bash
# Measures inserts of 100 bytes into three replicas of dqlite on loopback, with the program dqlite-benchmark of Debian's
# go-dqlite. `bench/disk/run.sh --dqlite` runs it right after quorate's SQLite.
#
#   bench/disk/dqlite.sh [SECONDS [FIRST_PORT]]
#
# dqlite lets one transaction write at a time, and more callers can lower its rate. So compare with its best row.
set -euo pipefail
seconds=${1:-10}
port=${2:-19301}
folder=$(mktemp -d "${QUORATE_BENCH_FOLDER:-${TMPDIR:-/tmp}}/quorate-dqlite.XXXXXX")
followers=()

stop_followers() {
  ((${#followers[@]} == 0)) || kill -KILL "${followers[@]}" 2>/dev/null || true
  wait 2>/dev/null
  followers=()
}
trap 'stop_followers; rm -rf "$folder"' EXIT

printf 'Inserts per second into dqlite\n%8s %12s %8s\n' callers replicated failed
for callers in 1 16 256; do
  data=$folder/$callers
  nodes=("127.0.0.1:$port" "127.0.0.1:$((port + 1))" "127.0.0.1:$((port + 2))")
  for node in "${nodes[@]:1}"; do
    dqlite-benchmark --dir "$data" --db "$node" --join "${nodes[0]}" >/dev/null 2>&1 &
    followers+=($!)
  done
  if ! timeout $((seconds + 180)) dqlite-benchmark --dir "$data" --db "${nodes[0]}" --driver --duration "$seconds" \
    --cluster "${nodes[0]},${nodes[1]},${nodes[2]}" --workers "$callers" --value-size 100 >"$folder/log" 2>&1; then
    tail -n 20 "$folder/log" >&2
    exit 1
  fi
  stop_followers
  # Each caller leaves a file, with the lines "n COUNT" and "n_err COUNT".
  find "$data" -path '*/results/*' -type f -exec cat {} + | awk -v callers="$callers" -v seconds="$seconds" '
    $1 == "n" { done += $2 }
    $1 == "n_err" { failed += $2 }
    END { printf "%8d %12.0f %8d\n", callers, done / seconds, failed }'
done
