#!/usr/bin/env bash
# Lints the scripts that were added since release 0.1: ruff for Python, mypy for Python outside tests/, and shellcheck.
# It checks the format of all C++, and installs these tools where they are missing. Every warning is an error.
set -euo pipefail
# shellcheck source=/dev/null
source "$(dirname "${BASH_SOURCE[0]}")/../../cmake/setup.sh"
cd "$SETUP_ROOT"
first_release=c0cda7c
ruff_version=0.17.8

setup_packages linters
# Debian 12 has no ruff.
ruff_home=build/ruff-$ruff_version
if [[ ! -x $ruff_home/bin/ruff ]]; then
  setup_run "installing ruff" ruff "$SETUP_PYTHON" -m pip install --target "$ruff_home" "ruff==$ruff_version"
fi

# Don't move git diff into the <(...) below, where bash ignores failures. git diff fails if the checkout lacks the
# commit $first_release, and that failure must stop the script.
added=$(git diff --name-only --diff-filter=A "$first_release" -- '*.py' '*.sh')
mapfile -t python < <(grep '\.py$' <<<"$added")
mapfile -t typed < <(grep '\.py$' <<<"$added" | grep -v '^tests/')
mapfile -t shell < <(grep '\.sh$' <<<"$added")

"$ruff_home/bin/ruff" check --quiet "${python[@]}"
((${#typed[@]} == 0)) || mypy --strict --cache-dir build/mypy "${typed[@]}"
shell+=(.ci/run .ci/release)
shellcheck --external-sources --source-path=SCRIPTDIR "${shell[@]}"
echo "lint: ruff passes on ${#python[@]} files, mypy on ${#typed[@]}, shellcheck on ${#shell[@]}"

# Other releases of clang-format break some lines differently.
format=$(command -v clang-format-14 || command -v clang-format)
[[ $("$format" --version) == *"version 14."* ]] || setup_note "The format is that of clang-format 14, and $format is another."
cmake "-DCLANG_FORMAT=$format" "-DSOURCE_DIR=$SETUP_ROOT" -P tests/tidy/format.cmake
