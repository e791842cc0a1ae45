#!/usr/bin/env bash
# Installs quorate's two .deb packages in a bare Debian 12 chroot, and builds two examples there. The script also starts
# three nodes with the systemd unit's command, and one node with the Dockerfile's command. Run it manually, because it
# needs root, debootstrap and this machine's apt sources:
#
#   cmake/packaging/build_packages.sh && tests/install/bare_debian.sh build/packages
#
# systemd can't run in a chroot, so socat stands in for its notify socket.
set -euo pipefail

fail() {
  echo "FAILED: $*" >&2
  tail -n 20 /tmp/node-*.log >&2 || true
  exit 1
}

await() {
  for _ in {1..600}; do
    grep -qs "$1" "$2" && return
    sleep 0.1
  done
  fail "'$1' didn't appear in $2 within a minute"
}

check_image() {
  local variables command
  read -ra variables < <(sed -n 's/^ENV //p' /check/Dockerfile)
  read -ra command < <(sed -n 's/^CMD //p' /check/Dockerfile | tr -d '[]",')
  setpriv --reuid quorate --regid quorate --clear-groups env "${variables[@]}" "${command[@]}" 2>/tmp/node-0.log &
  await "ready after" /tmp/node-0.log
  quorate health --bootstrap-server localhost:9092
  kill $!
  wait $! || fail "the image's node didn't stop cleanly"
  rm -r /var/lib/quorate/*
}

check_unit() {
  systemd-analyze verify /lib/systemd/system/quorate.service
  [[ $(stat -c '%a %U:%G' /etc/quorate/server.properties) == "640 root:quorate" ]] ||
    fail "server.properties must be readable by root and the group quorate only"
  local unit_command id node pids=()
  unit_command=$(sed -n 's/^ExecStart=//p' /lib/systemd/system/quorate.service)
  id=$(quorate storage random-uuid)
  for node in 1 2 3; do
    sed -e "s/^node.id=.*/node.id=$node/; s|^log.dirs=.*|&/$node|; s/:9404/:940$node/" \
      -e "/^listeners=/s|://:|://127.0.0.$node:|g; /^advertised/s/node-1/node-$node/g; s/node-\(.\).example/127.0.0.\1/g" \
      /usr/share/quorate/config/cluster.properties >"/tmp/$node.properties"
    runuser -u quorate -- quorate storage format -c "/tmp/$node.properties" -t "$id"
    socat -u "ABSTRACT-RECV:notify-$node" "CREATE:/tmp/notify-$node" &
    await "@notify-$node" /proc/net/unix
    # A bind mount gives each node its own file in place of the package's server.properties.
    NOTIFY_SOCKET=@notify-$node unshare --mount sh -c "mount --bind /tmp/$node.properties /etc/quorate/server.properties &&
      exec setpriv --reuid quorate --regid quorate --clear-groups $unit_command" 2>"/tmp/node-$node.log" &
    pids+=($!)
  done
  for node in 1 2 3; do await READY=1 "/tmp/notify-$node"; done
  quorate topics --bootstrap-server 127.0.0.1:9092 --create --topic mail
  quorate health --bootstrap-server 127.0.0.1:9092 --wait 60
  kill "${pids[@]}"
  for node in 1 2 3; do await STOPPING=1 "/tmp/notify-$node"; done
  wait "${pids[@]}"
}

check_example() {
  cmake -S /check/examples/replicated_kv -B /tmp/example -G Ninja
  cmake --build /tmp/example
  /tmp/example/replicated_kv
  local flags
  read -ra flags < <(pkg-config --cflags --libs quorate-node)
  g++ -std=c++20 /check/examples/embedded_service/embedded_service.cc "${flags[@]}" -o /tmp/example/embedded_service
  /tmp/example/embedded_service /tmp/example/data
}

case ${1:-} in
  --image-install)  # runs the Dockerfile's second stage, before anything else is installed
    cp /check/quorate_*.deb /tmp/
    # The package has many links to one program, and its Installed-Size (in KiB) must not count each link as a copy.
    # Check that Installed-Size is less than twice the size of the uncompressed package.
    (($(dpkg-deb --field /tmp/quorate_*.deb Installed-Size) * 512 < $(dpkg-deb --fsys-tarfile /tmp/quorate_*.deb | wc -c)))
    sh -c "$(sed -n '/^FROM debian:12-slim/,$s/^RUN //p' /check/Dockerfile)"
    ;;
  --install)
    apt-get update
    apt-get install -y --no-install-recommends /check/libquorate-dev_*.deb g++ cmake ninja-build socat systemd
    ;;
  --image) check_image ;;
  --check)
    check_unit
    check_example
    ;;
  *)
    top=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
    packages=${1:?usage: bare_debian.sh DIRECTORY_WITH_PACKAGES}
    root=$(mktemp -d)
    trap 'rm -rf --one-file-system "$root"' EXIT
    chmod 755 "$root"
    # shellcheck disable=SC2016  # apt expands $(REPO_URI)
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Codename: bookworm' | sed -n 1p)
    debootstrap --variant=minbase bookworm "$root" "$mirror" >/dev/null
    cp -r /etc/apt/apt.conf.d "$root/etc/apt/"
    echo "127.0.0.1 localhost" >>"$root/etc/hosts"  # Docker and Debian's installer add this line too
    mkdir "$root/check"
    cp -r "$packages"/*.deb "$top/cmake/packaging/Dockerfile" "$top/examples" "${BASH_SOURCE[0]}" "$root/check/"
    # inside [UNSHARE_FLAG] STEP: runs one step of this script in the chroot. The step's processes and mounts disappear
    # when the step ends.
    inside() {
      # shellcheck disable=SC2016  # the inner shell expands $0 and $1
      unshare --mount --pid --fork "${@:1:$#-1}" sh -c 'mount --bind "$0" "$0" && mount -t proc proc "$0/proc" &&
        ip link set lo up && exec chroot "$0" /check/bare_debian.sh "$1"' "$root" "${!#}"
    }
    export DEBIAN_FRONTEND=noninteractive
    inside --image-install
    inside --net --image
    inside --install
    inside --net --check
    echo "Both packages work in a bare Debian 12."
    ;;
esac
