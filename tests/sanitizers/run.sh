#!/usr/bin/env bash
# Runs the short test suites under ASan and UBSan, and then under TSan, with the expensive invariant checks enabled. The
# CMakeLists.txt beside this file defines the suites. The script installs clang if it is missing.
#
#   tests/sanitizers/run.sh                       everything
#   tests/sanitizers/run.sh consensus             one suite: consensus, or broker for the layers above
#   tests/sanitizers/run.sh broker ci-tsan        one preset: ci-asan or ci-tsan
set -euo pipefail
suite=
if [[ ${1:-} == consensus || ${1:-} == broker ]]; then suite=_$1 && shift; fi
(($# > 0)) || set -- ci-asan ci-tsan

for preset in "$@"; do
  (
    export QUORATE_PRESET=$preset
    # shellcheck source=/dev/null
    source "$(dirname "${BASH_SOURCE[0]}")/../../cmake/setup.sh"
    setup_packages build sanitizers
    setup_build "short_suite$suite"
    # Turn address randomisation off. The sanitizers of clang 14 can't start if more than 28 address bits are random.
    launcher=()
    if setarch --addr-no-randomize true 2>/dev/null; then launcher=(setarch --addr-no-randomize); fi
    setup_say "Testing ($preset)"
    "${launcher[@]}" python3 -B tests/run_ctest.py --test-dir "$SETUP_BUILD" -L "^short_suite$suite" \
      -j "${QUORATE_JOBS:-$(nproc)}"
  )
done
