#!/usr/bin/env bash
# Checks quorate's .deb packages without installing them: lintian, the notices of the libraries inside the program, and
# that apt on the other Debian release refuses libquorate-dev. `ways.sh packages` builds the packages, and runs:
#
#   tests/install/inspect_packages.sh DIRECTORY_WITH_PACKAGES
set -euo pipefail
# shellcheck source=/dev/null
source "$(dirname "${BASH_SOURCE[0]}")/../../cmake/setup.sh"
packages=$(realpath "${1:?usage: inspect_packages.sh DIRECTORY_WITH_PACKAGES}")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Each library is either a shared dependency, or inside the program and declared.
check_notices() {
  local source shared package=$1
  dpkg-deb --extract "$package" "$work/program"
  while read -r source shared; do
    [[ $(dpkg-deb --field "$package" Depends) != *"$shared"* ]] || continue
    [[ $(dpkg-deb --field "$package" Built-Using) == *"$source (= "* ]] || setup_fail "Built-Using lacks $source"
    grep -qx "=* $source =*" "$work/program/usr/share/doc/quorate/copyright" || setup_fail "the notice of $source is missing"
  done <<<$'grpc libgrpc\nprotobuf libprotobuf\nabseil libabsl\nre2 libre2\nc-ares libgrpc'
}

# apt_accepts CODENAME PACKAGE: whether a bare system of that release could install it.
apt_accepts() {
  local state=$work/$1 mirror
  local apt=(apt-get -o "Dir::State=$state" -o "Dir::Cache=$state" -o Dir::State::status=/dev/null
    -o "Dir::Etc::SourceList=$state/sources.list" -o Dir::Etc::SourceParts=/dev/null)
  # shellcheck disable=SC2016  # apt expands $(REPO_URI)
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
  mkdir -p "$state/lists/partial"
  echo "deb $mirror $1 main" >"$state/sources.list"
  setup_run "reading the packages of $1" "apt-$1" "${apt[@]}" update
  "${apt[@]}" install --simulate --no-install-recommends "$2" >"$work/apt.log" 2>&1
}

check_other_release() {
  local own other=trixie
  own=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
  [[ $own == bookworm ]] || other=bookworm
  apt_accepts "$own" "$1" || setup_fail "$own refuses its own libquorate-dev:" "$(<"$work/apt.log")"
  if apt_accepts "$other" "$1" || ! grep -q 'Depends: libabsl-dev (' "$work/apt.log"; then
    setup_fail "$other must refuse libquorate-dev for its other Abseil:" "$(tail "$work/apt.log")"
  fi
}

setup_packages lintian
# debian/lintian-overrides explains the errors that stay.
lintian --allow-root --fail-on error "$packages"/*.deb || setup_fail "lintian has found an error"
check_notices "$packages"/quorate_*.deb
check_other_release "$packages"/libquorate-dev_*.deb
echo "The packages are sound."
