#!/bin/bash
# build_release.sh COMMIT FOLDER TARGET…: builds the given targets of an earlier release. It clones this repository into
# FOLDER and checks out COMMIT there. If FOLDER already has a build, that build is reused.
set -eu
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
[ -e build/release/build.ninja ] || nice cmake --preset release >&2
nice ninja -C build/release -j"${JOBS:-2}" "$@" >&2
