#!/bin/bash
# rolling_update.sh [FOLDER]: builds the last release from this repository's history in FOLDER (kept for the next time),
# and updates a cluster of it, node by node, to the program that was built here. Says why when it can't, and ends with 0.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
last_release=c0cda7c
folder=${1:-${TMPDIR:-/tmp}/quorate-last-release}
test=$here/../../build/release/tests/cluster/test_cluster
[ -x "$test" ] || { echo "build the target test_cluster first" >&2; exit 1; }
if ! "$here/build_release.sh" "$last_release" "$folder" quorate; then
  echo "skipped: the last release can't be built here"
  exit 0
fi
QUORATE_LAST_RELEASE=$(find "$folder/build/release" -name quorate -type f -perm -u+x | head -1) exec "$test" \
  --filenames-as-tags '[#rolling_update_test]' "${@:2}"
