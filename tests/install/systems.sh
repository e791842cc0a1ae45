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

# Runs the job `ci` as GitHub does: as root in a container, with a workspace on the machine's disk that another user owns.
check_workflow() {
  local layers=$work/root.layers steps
  rm -rf --one-file-system "$layers"
  make_system bookworm
  # pip trusts only its own list of authorities otherwise.
  printf '[global]\ncert = /etc/ssl/certs/ca-certificates.crt\n' >"$work/root/etc/pip.conf"
  mkdir -p "$layers"/{upper,work,host/temp}
  mv "$work/root/project" "$layers/host"
  ln -s host/project "$work/root/project"
  chown -R 1001 "$layers/host"
  steps=$(sed -n '/^  ci:/,/^$/s/^ *- run: //p' "$root/.github/workflows/ci.yml")
  [[ $steps == *$'\n'.ci/run ]] || fail "the job doesn't end with .ci/run"
  local job=(RUNNER_TEMP=/host/temp DEBIAN_FRONTEND=noninteractive prlimit --nofile=1024: sh -exc)
  in_system root "${job[@]}" "$steps --quick -R '${QUORATE_WAYS_TESTS:-.}'"
  # Docker's network has no ::1. Downloads need this machine's network, so only a second run is without it.
  bare_enter --net "$work/root" env -i -C /project HOME=/root PATH=/usr/sbin:/usr/bin QUORATE_WERROR=ON QUORATE_NO_SKIPS=1 \
    "${job[@]}" 'echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6; .ci/container; tests/run.sh --quick -R transport'
}
