#!/usr/bin/env bash
# Lints the scripts that were added since release 0.1: ruff for Python, mypy for Python outside tests/, and shellcheck.
# It lints all Markdown with rumdl, checks the format of all C++, and installs these tools where they are missing.
# Every warning is an error.
set -euo pipefail
# shellcheck source=/dev/null
source "$(dirname "${BASH_SOURCE[0]}")/../../cmake/setup.sh"
cd "$SETUP_ROOT"
first_release=c0cda7c
ruff_version=0.17.8
rumdl_version=0.3.0

# install_with_pip TOOL VERSION: for the tools that Debian 12 lacks.
install_with_pip() {
  [[ -x build/$1-$2/bin/$1 ]] ||
    setup_run "installing $1" "$1" "$SETUP_PYTHON" -m pip install --target "build/$1-$2" "$1==$2"
}

setup_packages linters
install_with_pip ruff "$ruff_version"
install_with_pip rumdl "$rumdl_version"

# Don't move git diff into the <(...) below, where bash ignores failures. git diff fails if the checkout lacks the
# commit $first_release, and that failure must stop the script.
added=$(git diff --name-only --diff-filter=A "$first_release" -- '*.py' '*.sh')
mapfile -t python < <(grep '\.py$' <<<"$added")
mapfile -t typed < <(grep '\.py$' <<<"$added" | grep -v '^tests/')
mapfile -t shell < <(grep '\.sh$' <<<"$added")

"build/ruff-$ruff_version/bin/ruff" check --quiet "${python[@]}"
((${#typed[@]} == 0)) || mypy --strict --cache-dir build/mypy "${typed[@]}"
shell+=(.ci/container .ci/run .ci/release)
shellcheck --external-sources --source-path=SCRIPTDIR "${shell[@]}"
echo "lint: ruff passes on ${#python[@]} files, mypy on ${#typed[@]}, shellcheck on ${#shell[@]}"

git ls-files -z '*.md' | xargs -0 "build/rumdl-$rumdl_version/bin/rumdl" check --quiet
echo "lint: rumdl passes on all Markdown"

# Other releases of clang-format break some lines differently.
format=$(command -v clang-format-14 || command -v clang-format)
[[ $("$format" --version) == *"version 14."* ]] || setup_note "The format is that of clang-format 14, and $format is another."
cmake "-DCLANG_FORMAT=$format" "-DSOURCE_DIR=$SETUP_ROOT" -P tests/tidy/format.cmake
