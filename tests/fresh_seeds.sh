#!/usr/bin/env bash
# Builds the simulators, and gives each of their modes fresh seeds for a stated time. --help lists the options.
#
#   tests/fresh_seeds.sh --minutes 30
set -euo pipefail
# shellcheck source=/dev/null
source "$(dirname "${BASH_SOURCE[0]}")/../cmake/setup.sh"

setup_packages build
runner=("$SETUP_PYTHON" -B "$SETUP_ROOT/tests/fresh_seeds.py" --build "$SETUP_BUILD" "$@")
[[ " $* " != *" --help "* && " $* " != *" -h "* ]] || exec "${runner[@]}"
# This call also rejects wrong arguments before the long build.
names=$("${runner[@]}" --targets)
mapfile -t targets <<<"$names"
setup_build "${targets[@]}"
exec "${runner[@]}"
