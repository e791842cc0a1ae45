#!/usr/bin/env bash
# Installs any missing packaging tools, then builds two Debian packages: quorate and libquorate-dev.
#
#   cmake/packaging/build_packages.sh [DIRECTORY]      # build/packages by default
set -euo pipefail
# shellcheck source=/dev/null
source "$(dirname "${BASH_SOURCE[0]}")/../setup.sh"
output=$(realpath -m "${1:-$SETUP_ROOT/build/packages}")
setup_packages build packaging
setup_build quorate quorate_libraries
"$SETUP_ROOT/cmake/reference/run.sh" >/dev/null
setup_run "cpack" cpack cpack --config "$SETUP_BUILD/CPackConfig.cmake" -B "$output"
ls "$output"/*.deb
