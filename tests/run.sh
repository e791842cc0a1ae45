#!/usr/bin/env bash
# Builds and runs the product's tests. It installs what they need first, with apt or conda (docs/manual/install.md).
# May be run again at any time: only what changed is built.
#
#   tests/run.sh                  the quick check of the whole product; with --quick, it takes the arguments below
#   tests/run.sh --full           the product's tests, with a short form of each random test
#   tests/run.sh consensus        those of one layer: consensus, cluster or broker
#   tests/run.sh --all            also long forms, models, benchmarks, seeded bugs, install tests and old releases
#   tests/run.sh -R raft          arguments go to ctest: builds and runs only the tests whose name matches
#   tests/run.sh -L cluster -V    those that start processes, with their output
#   tests/run.sh -N               lists the tests
#   QUORATE_PRESET=asan tests/run.sh     --full in another build (CMakePresets.json): dev, asan, tsan, clang
#
# Exits with 0 when every test passed. What can't run on this machine is listed at the end; with QUORATE_NO_SKIPS=1,
# that is a failure. Logs of the set-up are in build/logs/.
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/../cmake/setup.sh"

sets=(build)
only_list=false
quick=false
wider=false
if [[ $SETUP_PRESET == quick || ($# == 0 && -z ${QUORATE_PRESET:-}) ]]; then set -- --quick "$@"; fi
for argument in "$@"; do
  case $argument in
    -h | --help)
      sed -n '2,/^set -euo/{/^set -euo/d;s/^# \{0,1\}//p}' "${BASH_SOURCE[0]}"
      exit 0
      ;;
    --quick) quick=true ;;
    --full) wider=true ;;
    --all)
      wider=true
      sets+=(benchmarks)
      export QUORATE_TEST_LONG=1
      ;;
    -N | --show-only*) only_list=true ;;
  esac
done

if $quick; then
  ! $wider || setup_fail "--full and --all go with neither --quick nor the preset quick."
  setup_prefer_quick tests/simulator/quorate-sim
fi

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
$quick || exec python3 -B tests/run_ctest.py "${options[@]}"

status=0
python3 -B tests/run_ctest.py "${options[@]}" || status=$?
printf '\n'
setup_seconds_since "$started"
setup_say "The quick check took $REPLY."
! setup_is_quick || setup_note "Its build is only for trying: it isn't optimised, and can't be installed."
setup_note "It leaves out slow and random cases, most simulator seeds, the unit tests of the cluster layer and the broker,"
setup_note "most runs of real clusters, and Java's clients. tests/run.sh --full runs them, in an optimised build."
exit "$status"
