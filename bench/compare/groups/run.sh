#!/usr/bin/env bash
# QuorumHost beside dragonboat 3.3.8: three processes of each, on loopback, with 1 to 10,000 groups and synced writes.
#
#   bench/compare/groups/run.sh                   the whole table (about fifteen minutes)
#   bench/compare/groups/run.sh --groups 100      only these rows; compare_groups.py --help lists more flags
#
# dragonboat needs Go 1.19 or later (Debian's golang-go), and is fetched from the Go module proxy. Without Go, its rows
# are left out. QUORATE_BENCH_FOLDER says where the data goes; it must be on a disk, or the syncs cost nothing.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=/dev/null
source "$here/../../../cmake/setup.sh"

if [[ ${1:-} == -h || ${1:-} == --help ]]; then
  sed -n '2,/^set -euo/{/^set -euo/d;s/^# \{0,1\}//p}' "${BASH_SOURCE[0]}"
  exit 0
fi

setup_packages build
setup_build groups_host
systems=("quorate='$SETUP_BUILD/bench/compare/groups_host'")
if command -v go >/dev/null; then
  setup_run "building dragonboat" dragonboat env -C "$here/dragonboat" go build -o "$SETUP_BUILD/bench/compare/dragonboat_host"
  systems+=("dragonboat='$SETUP_BUILD/bench/compare/dragonboat_host'")
else
  setup_note "Go isn't installed, so dragonboat is left out: apt-get install golang-go"
fi
setup_say "Measuring"
# dragonboat reads dragonboat-soft-settings.json from its working directory.
if [[ -n ${QUORATE_BENCH_FOLDER:-} ]]; then QUORATE_BENCH_FOLDER=$(realpath "$QUORATE_BENCH_FOLDER"); fi
cd "$here/dragonboat"
python3 -B "$here/compare_groups.py" "${systems[@]}" "$@"
