#!/bin/bash
# build_release.sh [--quick] COMMIT FOLDER TARGET…: builds the given targets of an earlier release. It clones this
# repository into FOLDER and checks out COMMIT there. If FOLDER already has a build, that build is reused. --quick
# builds without optimisation, tests and benchmarks, and with clang if it is installed.
set -eu
options=()
if [ "$1" = --quick ]; then
  shift
  options=(-DCMAKE_BUILD_TYPE=Debug "-DCMAKE_CXX_FLAGS_DEBUG=-O0 -fvisibility-inlines-hidden"
    -DQUORATE_{BUILD_TESTS,BUILD_BENCH,INSTALL,WERROR}"=OFF")
  if command -v clang++ >/dev/null; then options+=(-DCMAKE_CXX_COMPILER=clang++); fi
fi
commit=$1 folder=$2
shift 2
top=$(git -C "$(dirname "$0")" rev-parse --show-toplevel)
if ! git -C "$top" cat-file -e "$commit^{commit}" 2>/dev/null; then
  echo "this checkout lacks commit $commit: fetch the whole history (git fetch --unshallow)" >&2
  exit 77
fi
[ -d "$folder/.git" ] || git clone -q --shared "$top" "$folder"
git -C "$folder" checkout -q "$commit"
cd "$folder"
[ -e build/release/build.ninja ] || nice cmake --preset release "${options[@]}" >&2
# This target is today's, and uses the release's API.
if [[ $* == *entry_point* ]]; then
  nice cmake -DCMAKE_PROJECT_quorate_INCLUDE="$top/tests/processes/entry_points/program.cmake" build/release >&2
fi
nice ninja -C build/release -j"${JOBS:-2}" "$@" >&2
