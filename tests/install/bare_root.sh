# shellcheck shell=bash
# Makes a bare Debian in a directory, and runs commands in it. This needs root, and a Debian mirror among apt's sources.

# bare_make CODENAME ROOT [DEBOOTSTRAP_OPTION…]
bare_make() {
  local mirror
  # shellcheck disable=SC2016  # apt expands $(REPO_URI)
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
  debootstrap --variant=minbase "${@:3}" "$1" "$2" ${mirror:+"$mirror"} >/dev/null || return
  chmod 755 "$2"
  cp -r /etc/apt/apt.conf.d "$2/etc/apt/"
}

# bare_enter [--net] ROOT COMMAND…: the command's processes and mounts disappear when it ends. With --net, it has a
# network of its own, with only loopback. If ROOT.layers exists, the system is like a container: its root is an overlay
# whose changes go there, and ROOT.layers/host is mounted at /host.
bare_enter() {
  local flags=()
  if [[ $1 == --net ]]; then flags=("$1") && shift; fi
  # The inner shell stays as process 1, and reaps orphans.
  # shellcheck disable=SC2016  # the inner shell expands these
  DEBIAN_FRONTEND=noninteractive unshare --mount --pid --fork --kill-child "${flags[@]}" bash -ec '
    if [[ -d $0.layers ]]; then
      mount -t overlay -o "lowerdir=$0,upperdir=$0.layers/upper,workdir=$0.layers/work" overlay "$0"
      mount --mkdir --bind "$0.layers/host" "$0/host"
    else
      mount --bind "$0" "$0"
    fi
    mount -t proc proc "$0/proc"
    mount --rbind /dev "$0/dev"
    mount --rbind /sys "$0/sys"
    ip link set lo up
    chroot "$0" "$@"
    exit' "$@"
}
