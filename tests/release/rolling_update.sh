#!/bin/bash
# rolling_update.sh [FOLDER]: builds the last release of releases.txt from this repository's history. It rolls each
# entry point and a cluster of brokers from that release to the programs in build/release (or those of QUORATE_PRESET)
# and back, and mixes their clients. The old programs stay in FOLDER for the next run. It fails if it can't build them.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=/dev/null
source "$here/../../cmake/setup.sh"
setup_packages build clients releases
folder=${1:-${XDG_CACHE_HOME:-${HOME:-/tmp}/.cache}/quorate-releases}
(setup_build quorate entry_point)
mkdir -p "$folder"
work=$(mktemp -d "$folder/build-XXXXXX")
trap 'rm -rf "$work"' EXIT
read -r _ commit < <(tail -1 "$here/releases.txt")

# provide TARGET: sets `old` to the last release's program. A kept program is built again if it lacks a library, as
# after an update of the system.
provide() {
  old=$folder/$commit/$1
  [ "$1" != entry_point ] || old+=-$(cat "$here"/../processes/entry_points/*.{cc,h} | cksum | cut -d' ' -f1)
  [[ -x $old && $(ldd "$old" 2>&1) != *"not found"* ]] && return
  echo "Building $old"
  "$here/build_release.sh" --quick "$commit" "$work/$commit" "$1"
  mkdir -p "$folder/$commit"
  mv "$(find "$work/$commit/build/release" -name "$1" -type f -perm -u+x -print -quit)" "$old"
}

provide entry_point
for script in upgrade.py mixed_clients.py; do
  "$SETUP_PYTHON" -B "$here/../processes/entry_points/$script" \
    "$SETUP_BUILD"/{bin/quorate,tests/processes/entry_points/entry_point} "$old"
done
provide quorate
"$SETUP_PYTHON" -B "$here/../processes/operations/rollback.py" "$SETUP_BUILD/bin/quorate" "$old"
