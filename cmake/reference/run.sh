#!/usr/bin/env bash
# Generates the API reference from the public headers into build/reference. It installs Doxygen if that is missing.
set -euo pipefail
# shellcheck source=/dev/null
source "$(dirname "${BASH_SOURCE[0]}")/../setup.sh"
setup_packages reference
rm -rf build/reference
doxygen cmake/reference/Doxyfile
setup_say "Open $PWD/build/reference/index.html"
