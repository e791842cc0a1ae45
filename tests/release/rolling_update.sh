#!/bin/bash
# rolling_update.sh [--last] [FOLDER]: builds each release of releases.txt from this repository's history, or with --last
# only the last. For each, it starts a cluster and updates it, node by node, to the program in build/release (or that of
# QUORATE_PRESET). The old programs stay in FOLDER for the next run. The script fails if it can't build them.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=/dev/null
source "$here/../../cmake/setup.sh"
setup_packages build clients releases
only_last=false
if [ "${1:-}" = --last ]; then
  only_last=true
  shift
fi
folder=${1:-${XDG_CACHE_HOME:-${HOME:-/tmp}/.cache}/quorate-releases}
(setup_build quorate entry_point)
mkdir -p "$folder"
work=$(mktemp -d "$folder/build-XXXXXX")
trap 'rm -rf "$work"' EXIT

# provide RELEASE TARGET [--quick]: sets `old` to that release's program. A kept program is built again if it lacks a
# library, as after an update of the system.
provide() {
  local commit
  commit=$(sed -n "s/^$1 //p" "$here/releases.txt")
  old=$folder/$commit/$2
  [ "$2" != entry_point ] || old+=-$(cat "$here"/../processes/entry_points/*.{cc,h} | cksum | cut -d' ' -f1)
  [[ -x $old && $(ldd "$old" 2>&1) != *"not found"* ]] && return
  echo "Building $old"
  "$here/build_release.sh" "${@:3}" "$commit" "$work/$commit" "$2"
  mkdir -p "$folder/$commit"
  mv "$(find "$work/$commit/build/release" -name "$2" -type f -perm -u+x -print -quit)" "$old"
}

upgrade_entry_points() {
  provide "$1" entry_point --quick
  "$SETUP_PYTHON" -B "$here/../processes/entry_points/upgrade.py" \
    "$SETUP_BUILD"/{bin/quorate,tests/processes/entry_points/entry_point} "$old" "$1"
}

mix_clients() {
  provide "$1" entry_point --quick
  "$SETUP_PYTHON" -B "$here/../processes/entry_points/mixed_clients.py" \
    "$SETUP_BUILD"/{bin/quorate,tests/processes/entry_points/entry_point} "$old" "$1"
}

upgrade_entry_points 1.1.0
mix_clients 1.1.0
if $only_last; then exit 0; fi
provide 1.1.0 quorate --quick
"$SETUP_PYTHON" -B "$here/../processes/operations/rollback.py" "$SETUP_BUILD/bin/quorate" "$old"
upgrade_entry_points 1.0.0
mix_clients 1.0.0
provide 1.0.0 quorate --quick
"$SETUP_PYTHON" -B "$here/../processes/operations/rollback.py" "$SETUP_BUILD/bin/quorate" "$old"
upgrade_entry_points 0.5.0
(setup_build counter_member replicated_kv partitioned_workers sharded_kv groups_host)
provide 0.5.0 quorate --quick
"$SETUP_PYTHON" -B "$here/../processes/operations/rollback.py" "$SETUP_BUILD/bin/quorate" "$old"
provide 0.4.0 quorate --quick
"$SETUP_PYTHON" -B "$here/../processes/operations/rollback.py" "$SETUP_BUILD/bin/quorate" "$old"
provide 0.4.0 replicated_kv --quick
"$SETUP_PYTHON" -B "$here/../processes/operations/mixed_quorum.py" "$SETUP_BUILD/tests/processes/replicated_kv/replicated_kv" "$old"
"$SETUP_PYTHON" -B "$here/../processes/operations/any_member.py" "$SETUP_BUILD/tests/processes/operations/counter_member" --old "$old"
for example in partitioned_workers sharded_kv; do
  provide 0.4.0 $example --quick
  "$SETUP_PYTHON" -B "$here/../processes/operations/shard_upgrade.py" "$SETUP_BUILD/bin/quorate" \
    "$SETUP_BUILD/examples/$example/$example" --old "$old"
done
provide 0.4.0 groups_host --quick
"$SETUP_PYTHON" -B "$here/../processes/hosts/host_rounds.py" "$SETUP_BUILD/bench/compare/groups_host" --old "$old" \
  --groups 30 --rounds 1
provide 0.3.0 quorate --quick
"$SETUP_PYTHON" -B "$here/../processes/operations/rollback.py" "$SETUP_BUILD/bin/quorate" "$old"
provide 0.2.0 quorate
"$SETUP_PYTHON" -B "$here/../processes/operations/upgrade.py" "$SETUP_BUILD/bin/quorate" "$old"
provide 0.1.0 quorate
setup_packages java
setup_java_client
(setup_build test_cluster)
QUORATE_LAST_RELEASE=$old "$SETUP_BUILD/tests/cluster/test_cluster" --filenames-as-tags '[#rolling_update_test]' "${@:2}"
