#!/usr/bin/env bash
# Measures an application's own partitions, on three nodes in one process with real sockets and syncs.
#
#   bench/shards/run.sh                       12 to 100,000 partitions: idle traffic, moves and failovers
#   bench/shards/run.sh --partitions 30000    a stop then moves 10,000 owners
#
# If the package etcd-server is installed, three etcd nodes move as many locks. --help of the program `shards` lists more
# flags. The first run installs missing packages, with apt or conda (docs/manual/install.md), and builds for some
# minutes.
set -euo pipefail
# shellcheck source=/dev/null
source "$(dirname "${BASH_SOURCE[0]}")/../../cmake/setup.sh"

if [[ ${1:-} == -h || ${1:-} == --help ]]; then
  sed -n '2,/^set -euo/{/^set -euo/d;s/^# \{0,1\}//p}' "${BASH_SOURCE[0]}"
  exit 0
fi

setup_packages build
(setup_build shards) # it changes the directory, and paths in the flags are relative to the caller's

setup_say "Measuring"
program=$SETUP_BUILD/bench/shards/shards
"$program" "$@" || setup_fail "The benchmark failed, for the reason above." "$program --help lists its flags."
