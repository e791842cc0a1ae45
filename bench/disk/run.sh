#!/usr/bin/env bash
# Measures a database as the state machine, with members that are processes on this machine.
#
#   bench/disk/run.sh                       both parts, with 0.5 GB of state in RocksDB
#   bench/disk/run.sh --rocksdb --gb 5      restarts, memory, checkpoints and a new member's catch-up; needs 25 GB of disk
#   bench/disk/run.sh --rocksdb --full 80 --rate 100    a member joins while its leader's disk is 80 % full
#   bench/disk/run.sh --sqlite              three replicated SQLite databases beside three unreplicated ones
#   bench/disk/run.sh --dqlite              the same, and then dqlite; it must be the first flag
#
# All other flags go to the program `disk`, whose --help lists more.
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

with_dqlite=false
if [[ ${1:-} == --dqlite ]]; then
  with_dqlite=true
  set -- --sqlite "${@:2}"
  setup_packages dqlite
fi

setup_packages build rocksdb
(setup_build disk) # it changes the directory, and paths in the flags are relative to the caller's

setup_say "Measuring"
program=$SETUP_BUILD/bench/disk/disk
"$program" "$@" || setup_fail "The benchmark failed, for the reason above." "$program --help lists its flags."
if $with_dqlite; then "$(dirname "${BASH_SOURCE[0]}")/dqlite.sh"; fi
