#!/bin/bash
# rolling_update.sh [FOLDER]: builds releases 0.1 and 0.2 from this repository's history. The builds stay in FOLDER for
# the next run. For each old release, the script then starts a cluster and updates it, node by node, to the program in
# build/release. If the script can't build the old releases, it prints the reason and exits with 0.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
folder=${1:-${TMPDIR:-/tmp}/quorate-releases}
build=$here/../../build/release
[ -x "$build/tests/cluster/test_cluster" ] || { echo "build the target test_cluster first" >&2; exit 1; }
if ! { "$here/build_release.sh" c0cda7c "$folder/0.1" quorate && "$here/build_release.sh" 493d58f "$folder/0.2" quorate; }; then
  echo "skipped: the releases can't be built here"
  exit 0
fi
program_of() { find "$folder/$1/build/release" -name quorate -type f -perm -u+x | head -1; }
/usr/bin/python3 -B "$here/../operations/upgrade.py" "$build/bin/quorate" "$(program_of 0.2)"
QUORATE_LAST_RELEASE=$(program_of 0.1) exec "$build/tests/cluster/test_cluster" \
  --filenames-as-tags '[#rolling_update_test]' "${@:2}"
