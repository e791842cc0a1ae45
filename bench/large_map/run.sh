#!/usr/bin/env bash
# Measures the longest write while three members with a large state in memory take snapshots, scan and lose a disk.
#
#   bench/large_map/run.sh                    10 million keys; needs 5 GB of memory and 4 GB of disk
#   bench/large_map/run.sh --keys 1000000
#
# All flags go to the program `large_map`, whose --help lists more.
#
# The first run installs missing packages, with apt or conda (docs/manual/install.md), and builds for some minutes.
# QUORATE_BENCH_FOLDER says where the data goes (default: the temporary folder); it must be on a disk.
set -euo pipefail
# shellcheck source=/dev/null
source "$(dirname "${BASH_SOURCE[0]}")/../../cmake/setup.sh"

if [[ ${1:-} == -h || ${1:-} == --help ]]; then
  sed -n '2,/^set -euo/{/^set -euo/d;s/^# \{0,1\}//p}' "${BASH_SOURCE[0]}"
  exit 0
fi

setup_packages build
(setup_build large_map) # it changes the directory, and paths in the flags are relative to the caller's

setup_say "Measuring"
program=$SETUP_BUILD/bench/large_map/large_map
"$program" "$@" || setup_fail "The benchmark failed, for the reason above." "$program --help lists its flags."
