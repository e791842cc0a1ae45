#!/usr/bin/env bash
# Runs the steps of the Dockerfile's second stage in a bare Debian 12, without Docker. The directory ROOT then holds the
# image's files. The script needs root, debootstrap and this machine's apt sources:
#
#   tests/install/build_image.sh DIRECTORY_WITH_PACKAGES ROOT
#
# If ROOT already holds a bare Debian 12, the steps run in that one.
set -euo pipefail
top=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
packages=$(realpath "${1:?usage: build_image.sh DIRECTORY_WITH_PACKAGES ROOT}")
root=$(realpath -m "${2:?usage: build_image.sh DIRECTORY_WITH_PACKAGES ROOT}")

# shellcheck source=/dev/null
source "$top/tests/install/bare_root.sh"
[[ -e $root/etc/debian_version ]] || bare_make bookworm "$root"

while read -r step words; do
  case $step in
    COPY)
      read -r _ from to <<<"$words"
      from=${from/#\/packages/$packages}
      compgen -G "${from/#\/src/$top}" | xargs -d '\n' cp -t "$root$to"
      ;;
    RUN)
      # shellcheck disable=SC2016  # the inner shell expands $0 and $1
      DEBIAN_FRONTEND=noninteractive unshare --mount --pid --fork sh -c 'mount --bind "$0" "$0" &&
        mount -t proc proc "$0/proc" && exec chroot "$0" sh -c "$1"' "$root" "$words" </dev/null
      ;;
  esac
done < <(sed -n '/^FROM debian:12-slim/,$p' "$top/cmake/packaging/Dockerfile")
