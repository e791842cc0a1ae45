#!/usr/bin/env bash
# Builds and runs the product's tests. It installs what they need first, with apt or conda (docs/manual/install.md).
# May be run again at any time: only what changed is built.
#
#   tests/run.sh                  the product's tests, with a short form of each random test
#   tests/run.sh consensus        only one layer: consensus, cluster or broker
#   tests/run.sh --all            also long forms, models, benchmarks, seeded bugs, install tests and old releases
#   tests/run.sh -R raft          arguments go to ctest: builds and runs only the tests whose name matches
#   tests/run.sh -L cluster -V    those that start processes, with their output
#   tests/run.sh -N               lists the tests
#   QUORATE_PRESET=asan tests/run.sh     another build (CMakePresets.json): dev, asan, tsan, clang
#
# Exits with 0 when every test passed. What can't run on this machine is listed at the end; with QUORATE_NO_SKIPS=1,
# that is a failure. Logs of the set-up are in build/logs/.
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/../cmake/setup.sh"

sets=(build)
only_list=false
for argument in "$@"; do
  case $argument in
    -h | --help)
      sed -n '2,/^set -euo/{/^set -euo/d;s/^# \{0,1\}//p}' "${BASH_SOURCE[0]}"
      exit 0
      ;;
    --all)
      sets+=(benchmarks)
      export QUORATE_TEST_LONG=1
      ;;
    -N | --show-only*) only_list=true ;;
  esac
done

lacking=()
make_plan() {
  local plan
  setup_configure
  plan=$(python3 -B tests/plan.py "$SETUP_BUILD" "${QUORATE_JOBS:-$(nproc)}" "${lacking[*]}" "$@")
  {
    IFS=$'\t' read -r -a sets
    IFS=$'\t' read -r -a files
    IFS=$'\t' read -r -a options
  } <<<"$plan"
}

setup_now_ms
started=$REPLY
setup_packages "${sets[@]}"
make_plan "$@"
if $only_list; then exec ctest "${options[@]}"; fi

((${#sets[@]} == 0)) || setup_try_packages "${sets[@]}" || setup_note "Not installed: $REPLY. $SETUP_OBSTACLE"
for set in "${sets[@]}"; do
  if [[ -n $(setup_missing_rows "$set") ]] || { [[ $set == java ]] && ! setup_java_client; }; then lacking+=("$set"); fi
done
if ((${#lacking[@]} > 0)); then
  [[ -z ${QUORATE_NO_SKIPS:-} ]] || setup_fail "QUORATE_NO_SKIPS is set, and this machine lacks: ${lacking[*]}"
  setup_note "Tests that need these are skipped: ${lacking[*]}"
fi
make_plan "$@"
((${#files[@]} == 0)) || setup_build "${files[@]}"

setup_seconds_since "$started"
setup_say "Testing (set-up and build took $REPLY)"
exec python3 -B tests/run_ctest.py "${options[@]}"
