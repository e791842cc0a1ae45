#!/usr/bin/env bash
# Adds to a package of CPack what Debian expects, and what only this machine's package database knows.
#
#   finish.sh PACKAGE.deb ARCHIVES      # ARCHIVES is the list that link_static.sh wrote for the program
set -euo pipefail
shopt -s inherit_errexit
umask 022
package=$1 archives=$2 tree=$1.tree
here=$(dirname "${BASH_SOURCE[0]}")
trap 'rm -rf "$tree"' EXIT
dpkg-deb --raw-extract "$package" "$tree"
name=$(dpkg-deb --field "$package" Package)
control=$tree/DEBIAN/control
documents=$tree/usr/share/doc/$name
mkdir -p "$documents"

# Prints the packages whose code is inside this one: libraries that are all or mostly headers, and static archives.
contained_packages() {
  local files=(/usr/include/{absl/base/config.h,asio.hpp,boost/beast.hpp,nlohmann/json.hpp,utf8cpp/utf8.h})
  if [[ $name == quorate ]]; then
    files+=(/usr/include/{CLI/CLI.hpp,fmt/core.h,spdlog/spdlog.h})
    [[ ! -e $archives ]] || mapfile -t -O "${#files[@]}" files <"$archives"
  fi
  dpkg-query --search "${files[@]}" | cut -d: -f1 | sort -u
}

# Prints this package's copyright file. It has the other notices in full, because slim images keep no other document.
copyright() {
  local other source
  cat "$here/copyright"
  while read -r source other; do
    printf '\n======== %s ========\n\n' "$source"
    cat "/usr/share/doc/$other/copyright"
  done < <(dpkg-query --show -f '${source:Package} ${Package}\n' "$@" | sort -u -k1,1)
}

# A static library links only with the release of a C++ library that it was compiled with. Debian's revisions may differ.
pin_to_installed_release() {
  local version
  version=$(dpkg-query --show -f '${Version}' "$1")
  version=${version%-*}
  sed -i "/^Depends:/s/ $1\(,\|$\)/ $1 (>= $version), $1 (<< $version.0~)\1/" "$control"
}

contained=$(contained_packages)
mapfile -t contained <<<"$contained"
copyright "${contained[@]}" >"$documents/copyright"
sources=$(dpkg-query --show -f '${source:Package} (= ${source:Version})\n' "${contained[@]}" | sort -u)
sed -i "/^Depends:/a Built-Using: ${sources//$'\n'/, }" "$control"
if [[ $name == libquorate-dev ]]; then
  for library in libabsl-dev libgrpc++-dev libprotobuf-dev libre2-dev; do pin_to_installed_release "$library"; done
fi

maintainer=$(dpkg-deb --field "$package" Maintainer)
[[ $maintainer == *'>' ]] || maintainer+=' <>' # the changelog's syntax demands the brackets
printf 'quorate (%s) unstable; urgency=medium\n\n  * See CHANGELOG.md in the package quorate.\n\n -- %s  %s\n' \
  "$(dpkg-deb --field "$package" Version)" "$maintainer" \
  "$(date --utc --rfc-email --date "@${SOURCE_DATE_EPOCH:-$EPOCHSECONDS}")" | gzip -9n >"$documents/changelog.gz"
find "$tree" -path '*/share/man/*.1' -exec gzip -9n {} +
install -D -m 644 "$here/lintian-overrides" "$tree/usr/share/lintian/overrides/$name"

(cd "$tree" && find . -type f ! -path './DEBIAN/*' -printf '%P\0' | sort -z | xargs -0 md5sum >DEBIAN/md5sums)
# CPack counts each link with the name of one of Kafka's tools as another copy of the program.
size=$(du --summarize --apparent-size --block-size=1024 --exclude=DEBIAN "$tree" | cut -f1)
sed -i "s/^Installed-Size: .*/Installed-Size: $size/" "$control"
find "$tree" -type d -exec chmod 755 {} + # CPack obeys the umask, which may be too strict
dpkg-deb --root-owner-group -Zgzip --build "$tree" "$package" >/dev/null
