# shellcheck shell=bash
# What both levels of CI begin with. They skip nothing, and warnings are errors.
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit 1
export QUORATE_NO_SKIPS=1 QUORATE_WERROR=ON
# Tests open thousands of files, and a container may start with a soft limit of 1,024.
(($(ulimit -Sn) >= 20000)) || ulimit -Sn 20000 || true
# shellcheck source=/dev/null
source cmake/setup.sh
setup_packages git
[[ $(git rev-parse --is-shallow-repository) == false ]] || git fetch --quiet --unshallow  # for the earlier releases
