# shellcheck shell=bash disable=SC2154
# Part of ways.sh: runs the README's commands on a bare Debian, in a clone of the last commit.
# shellcheck source=/dev/null
source "$root/tests/install/bare_root.sh"

# make_system CODENAME: the system is $work/root, and the clone is its /project.
make_system() {
  setup_packages bare git
  rm -rf --one-file-system "$work/root"
  step "making a bare Debian ($1)" bare_make "$1" "$work/root" --include=ca-certificates
  # Downloads go through this machine's network, so they need its names and its certificate authorities.
  cp /etc/hosts "$work/root/etc/"
  cp -rL /usr/local/share/ca-certificates "$work/root/usr/local/share/"
  step "trusting this machine's authorities" bare_enter "$work/root" update-ca-certificates
  git clone -q --no-hardlinks "$root" "$work/root/project"
}

# in_system USER COMMAND…: of the caller's variables, only those of proxies, CI and ccache reach the command.
in_system() {
  local name variables=(LANG=C.UTF-8 PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin)
  for name in http_proxy https_proxy no_proxy QUORATE_JOBS QUORATE_NO_SKIPS QUORATE_WERROR CCACHE_DIR; do
    [[ -z ${!name:-} ]] || variables+=("$name=${!name}")
  done
  bare_enter "$work/root" setpriv --reuid "$1" --regid "$1" --clear-groups --reset-env \
    env -C /project "${variables[@]}" "${@:2}"
}

check_debian() {
  make_system "$1"
  in_system root bench/election/run.sh
  in_system root examples/three_node_cluster/run.sh
  in_system root tests/run.sh
  # .ci/run has Debian 12's gcc.
  [[ $1 == bookworm ]] || in_system root tests/run.sh --full
}

check_unprivileged() {
  local micromamba
  micromamba=$(command -v micromamba) || fail "this way needs micromamba in the PATH"
  make_system bookworm
  bare_enter "$work/root" sh -c 'useradd --create-home guest && chown -R guest: /project'
  # conda-forge lacks cjose, and its next compiler may have new warnings.
  unset QUORATE_NO_SKIPS QUORATE_WERROR CCACHE_DIR
  if in_system guest bench/election/run.sh >"$work/step.log" 2>&1 || ! grep -q micromamba "$work/step.log"; then
    fail "without root and conda, the script must stop and name the way out: $(<"$work/step.log")"
  fi
  cp "$micromamba" "$work/root/usr/local/bin/"
  in_system guest bench/election/run.sh
  in_system guest examples/three_node_cluster/run.sh
}
