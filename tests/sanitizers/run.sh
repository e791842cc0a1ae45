#!/usr/bin/env bash
# Runs the short test suite under ASan and UBSan, and then under TSan, with the expensive invariant checks enabled. The
# CMakeLists.txt beside this file defines the suite. The script installs clang if it is missing.
#
#   tests/sanitizers/run.sh             both
#   tests/sanitizers/run.sh ci-tsan     one preset
set -euo pipefail
(($# > 0)) || set -- ci-asan ci-tsan

for preset in "$@"; do
  (
    export QUORATE_PRESET=$preset
    # shellcheck source=/dev/null
    source "$(dirname "${BASH_SOURCE[0]}")/../../cmake/setup.sh"
    setup_packages build sanitizers
    setup_build short_suite
    # Turn address randomisation off. The sanitizers of clang 14 can't start if more than 28 address bits are random.
    launcher=()
    if setarch --addr-no-randomize true 2>/dev/null; then launcher=(setarch --addr-no-randomize); fi
    setup_say "Testing ($preset)"
    "${launcher[@]}" ctest --test-dir "$SETUP_BUILD" --output-on-failure --no-tests=error -R '^short_' \
      -j "${QUORATE_JOBS:-$(nproc)}" </dev/null
  )
done
