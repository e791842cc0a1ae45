#!/usr/bin/env bash
# Installs quorate's two .deb packages in a bare chroot of this machine's Debian release, and builds durable_counter
# and two examples there. The script also starts three nodes with the systemd unit's command and environment file.
# Without the package libquorate-dev, it builds nothing. `ways.sh packages` builds the packages, and runs:
#
#   tests/install/bare_debian.sh DIRECTORY_WITH_PACKAGES
#
# systemd can't run in a chroot, so socat stands in for its notify socket, and a shell reads the environment file.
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

check_unit() {
  systemd-analyze verify /lib/systemd/system/quorate.service
  [[ $(stat -c '%a %U:%G' /etc/quorate/server.properties) == "640 root:quorate" ]] ||
    fail "server.properties must be readable by root and the group quorate only"
  runuser -u quorate -- test -r /etc/quorate/server.properties || fail "the user quorate can't read server.properties"
  local unit_command variables id node pids=()
  variables=$(sed -n 's/^EnvironmentFile=-//p' /lib/systemd/system/quorate.service)
  install -m 0600 /dev/stdin "$variables" <<<RACK=from-the-environment-file
  unit_command=$(sed -n 's/^ExecStart=//p' /lib/systemd/system/quorate.service)
  id=$(quorate storage random-uuid)
  for node in 1 2 3; do
    sed -e "s/^node.id=.*/node.id=$node/; s|^log.dirs=.*|&/$node|; s/:9404/:940$node/" \
      -e "/^listeners=/s|://:|://127.0.0.$node:|g; /^advertised/s/node-1/node-$node/g; s/node-\(.\).example/127.0.0.\1/g" \
      /usr/share/quorate/config/cluster.properties >"/tmp/$node.properties"
    runuser -u quorate -- quorate storage format -c "/tmp/$node.properties" -t "$id"
    # shellcheck disable=SC2016  # the node expands ${env:RACK}
    printf '%s\n' 'broker.rack=${env:RACK}' config.providers=env \
      config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider >>"/tmp/$node.properties"
    socat -u "ABSTRACT-RECV:notify-$node" "CREATE:/tmp/notify-$node" &
    await "@notify-$node" /proc/net/unix
    # A bind mount gives each node its own file in place of the package's server.properties.
    NOTIFY_SOCKET=@notify-$node unshare --mount sh -c "mount --bind /tmp/$node.properties /etc/quorate/server.properties &&
      set -a && . $variables && exec setpriv --reuid quorate --regid quorate --clear-groups $unit_command" 2>"/tmp/node-$node.log" &
    pids+=($!)
  done
  for node in 1 2 3; do await READY=1 "/tmp/notify-$node"; done
  quorate topics --bootstrap-server 127.0.0.1:9092 --create --topic mail
  quorate health --bootstrap-server 127.0.0.1:9092 --wait 60
  [[ $(quorate broker-api-versions --bootstrap-server 127.0.0.1:9092) == *from-the-environment-file* ]] ||
    fail "the nodes didn't get the variables of $variables"
  kill "${pids[@]}"
  for node in 1 2 3; do await STOPPING=1 "/tmp/notify-$node"; done
  wait "${pids[@]}"
}

has_libraries() { compgen -G '/check/libquorate-dev_*.deb' >/dev/null; }

check_example() {
  cp /check/examples/durable_counter/durable_counter.cc /check/outside/main.cc
  cmake -S /check/outside -B /tmp/snippet -G Ninja -DLINKED=service
  cmake --build /tmp/snippet
  for count in 1 2; do
    [[ $(/tmp/snippet/outside /tmp/snippet/data 9500) == "the counter is $count" ]] || fail "the snippet didn't count"
  done
  cmake -S /check/replicated_kv -B /tmp/example -G Ninja
  cmake --build /tmp/example
  /tmp/example/replicated_kv
  local flags
  read -ra flags < <(pkg-config --cflags --libs quorate-node)
  g++ -std=c++20 /check/examples/embedded_service/embedded_service.cc "${flags[@]}" -o /tmp/example/embedded_service
  /tmp/example/embedded_service /tmp/example/data
}

case ${1:-} in
  --install)
    # The package has many links to one program, and its Installed-Size (in KiB) must not count each link as a copy.
    # Check that Installed-Size is less than twice the size of the uncompressed package.
    (($(dpkg-deb --field /check/quorate_*.deb Installed-Size) * 512 < $(dpkg-deb --fsys-tarfile /check/quorate_*.deb | wc -c)))
    apt-get update
    apt-get install -y --no-install-recommends /check/quorate_*.deb
    quorate --version  # before other packages can supply a missing library
    apt-get install -y --no-install-recommends socat systemd
    if has_libraries; then apt-get install -y --no-install-recommends /check/libquorate-dev_*.deb g++ cmake ninja-build; fi
    ;;
  --check)
    check_unit
    if has_libraries; then check_example; fi
    ;;
  *)
    top=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
    packages=${1:?usage: bare_debian.sh DIRECTORY_WITH_PACKAGES}
    root=$(mktemp -d)
    trap 'rm -rf --one-file-system "$root"' EXIT
    # shellcheck source=/dev/null
    source "$top/tests/install/bare_root.sh"
    bare_make "$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)" "$root"
    echo "127.0.0.1 localhost" >>"$root/etc/hosts"  # Docker and Debian's installer add this line too
    mkdir "$root/check"
    cp -r "$packages"/*.deb "$top/examples" "$top/tests/install/outside" "$top/tests/processes/replicated_kv" \
      "${BASH_SOURCE[0]}" "$root/check/"
    bare_enter "$root" /check/bare_debian.sh --install
    bare_enter --net "$root" /check/bare_debian.sh --check
    echo "The packages work in a bare Debian."
    ;;
esac
