#!/usr/bin/env bash
# Builds and runs the product's tests. On a fresh Debian 12 it installs what they need first (as root or through
# sudo). May be run again at any time: only what changed is built.
#
#   tests/run.sh                  the product's tests
#   tests/run.sh --all            also benchmarks, seeded bugs, lone headers, install tests and old releases
#   tests/run.sh -R raft          arguments go to ctest: builds and runs only the tests whose name matches
#   tests/run.sh -L cluster -V    those that start processes, with their output
#   tests/run.sh -N               lists the tests
#   QUORATE_PRESET=asan tests/run.sh     another build (CMakePresets.json): dev, asan, tsan, clang
#
# Exits with 0 when every test passed. Logs of the set-up are in build/logs/.
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/../cmake/setup.sh"

sets=(build)
only_list=false
for argument in "$@"; do
  case $argument in
    -h | --help)
      sed -n '2,12s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"
      exit 0
      ;;
    --all) sets+=(benchmarks) ;;
    -N | --show-only*) only_list=true ;;
  esac
done

setup_now_ms
started=$REPLY
setup_packages "${sets[@]}"
setup_configure

plan=$(python3 -B tests/plan.py "$SETUP_BUILD" "${QUORATE_JOBS:-$(nproc)}" "$@")
{
  IFS=$'\t' read -r -a sets
  IFS=$'\t' read -r -a files
  IFS=$'\t' read -r -a options
} <<<"$plan"
if $only_list; then exec ctest "${options[@]}"; fi

((${#sets[@]} == 0)) || setup_packages "${sets[@]}"
has_clients=true
if [[ " ${sets[*]} " == *" java "* ]]; then
  setup_java_client
  [[ -e build/clients/java/complete ]] || has_clients=false
fi
# All that the tests declare is installed now. So a test that misses a client hasn't declared it, and must not skip.
if $has_clients && [[ -z ${QUORATE_SKIP_SETUP:-} ]]; then export QUORATE_NO_SKIPS=1; fi
if ((${#files[@]} > 0)); then setup_build "${files[@]}"; else setup_configure; fi

setup_seconds_since "$started"
setup_say "Testing (set-up and build took $REPLY)"
exec ctest --output-on-failure --no-tests=error "${options[@]}" </dev/null
