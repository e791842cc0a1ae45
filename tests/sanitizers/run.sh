#!/usr/bin/env bash
# Runs the short suite (CMakeLists.txt beside this file) under ASan and UBSan, then under TSan, with the costly invariants
# on. It installs clang where that is missing.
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
    # The runtimes of clang 14 can't start where the kernel randomises more than 28 bits of an address.
    launcher=()
    if setarch --addr-no-randomize true 2>/dev/null; then launcher=(setarch --addr-no-randomize); fi
    setup_say "Testing ($preset)"
    "${launcher[@]}" ctest --test-dir "$SETUP_BUILD" --output-on-failure --no-tests=error -R '^short_' \
      -j "${QUORATE_JOBS:-$(nproc)}" </dev/null
  )
done
