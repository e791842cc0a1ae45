#!/usr/bin/env bash
# Measures elections: three voters run as processes on this machine, and lose their leader again and again. The result is
# the time of an election, a caller's wait, failed calls, needless elections, and a drawing of one failover.
#
#   bench/election/run.sh                          the leader is killed 10 times, and frozen 10 times
#   bench/election/run.sh --trials 100             more trials
#   bench/election/run.sh --cut --voters 3,5,7     other faults: --kill, --hang, --pauses, --cut, --deaf, --mute, --mtu-hole,
#                                                  --disk-stall, --slow-disk, --slow-apply, --stop, --transfer
#   bench/election/run.sh --hang --duration 100    a fault that lasts 100 ms
#   bench/election/run.sh --preset zones           links of one room, three zones or three continents
#   bench/election/run.sh --round-trip 30          your links and disks: --jitter, --loss, --bandwidth, --sync-time
#   bench/election/run.sh --steady 10 --load 64    10 s without a fault; also --readers, --record-bytes
#   bench/election/run.sh --timeouts both          with default and with shorter timeouts; also --fetch-timeout
#   bench/election/run.sh --caller client          the caller is a ProposalClient; builds the release preset, with gRPC
#   bench/election/run.sh --peers                  the same beside Kafka's controllers and etcd, which it fetches into build/
#   bench/election/run.sh --launch 'ssh {host}' --hosts a,b,c      on your machines
#   bench/election/run.sh --out results            the folder for JSON and SVG charts (default: build/election-results)
#
# All flags go to the program `election`, whose --help lists more. "Size a quorum" in bench/README.md explains them.
#
# The first run installs missing packages, with apt or conda (docs/manual/install.md). It then builds the quorum
# without gRPC and the broker, and with little optimisation, in build/quick. If build/release has the program, or with
# QUORATE_PRESET=release, it uses that build instead. QUORATE_BENCH_FOLDER says where the voters' data goes (default: the
# temporary folder); it must be on a disk, or the syncs cost nothing.
set -euo pipefail
here=$(dirname "${BASH_SOURCE[0]}")
words=" ${*//=/ } "
targets=(election)
[[ $words != *" --peers "* && $words != *" --caller client "* ]] || targets+=(election_grpc)
# shellcheck source=/dev/null
source "$here/../../cmake/setup.sh"
((${#targets[@]} > 1)) || setup_prefer_quick bench/election/election bin/quorate

# The program refuses a flag that is given twice, so each default applies only without the caller's flag.
faults=(--kill --hang)
trials=(--trials 10)
[[ $words != *" --peers "* ]] || trials=(--trials 3) # each of a peer's trials takes many seconds
settle=(--settle 500)
default_out=$SETUP_ROOT/build/election-results
out=(--out "$default_out")
for argument in "$@"; do
  case ${argument%%=*} in
    -h | --help)
      sed -n '2,/^set -euo/{/^set -euo/d;s/^# \{0,1\}//p}' "${BASH_SOURCE[0]}"
      exit 0
      ;;
    --kill | --hang | --cut | --disk-stall | --stop | --transfer) faults=() ;;
    --pauses | --deaf | --mute | --mtu-hole | --slow-disk | --slow-apply | --steady) faults=() ;;
    --virtual | --unequal-logs | --stability | --stability-real | --lasting) faults=() ;;
    --trials) trials=() ;;
    --settle) settle=() ;;
    --out) out=() ;;
  esac
done

# Whether this peer runs, and the flags don't say where it is.
must_find() {
  local chosen=" --only [a-z, ]*$1"
  [[ $words == *" --peers "* && $words != *" --$1 "* && ($words != *" --only "* || $words =~ $chosen) ]]
}

# Unpacks Debian's etcd into a folder. Installing it would need root, and start a service.
unpack_etcd() (
  setup_say "Fetching etcd with apt into $1"
  mkdir -p "$1"
  cd "$1"
  rm -f etcd-server_*.deb
  apt-get -qq download etcd-server ||
    setup_fail "etcd can't be fetched." "Run apt-get update, or name its program with --etcd, or add --only quorate,kafka."
  dpkg -x etcd-server_*.deb .
)

setup_now_ms
began=$REPLY
if setup_is_quick && ((${#targets[@]} == 1)); then
  setup_without_grpc
  setup_packages election
else
  setup_packages build
fi
peers=()
if must_find kafka; then
  setup_packages java
  setup_kafka
  peers+=(--kafka "$SETUP_KAFKA")
fi
if must_find etcd && ! command -v etcd >/dev/null; then
  [[ -x $SETUP_ROOT/build/etcd/usr/bin/etcd ]] || unpack_etcd "$SETUP_ROOT/build/etcd"
  peers+=(--etcd "$SETUP_ROOT/build/etcd/usr/bin/etcd")
fi
(setup_build "${targets[@]}") # it changes the directory, and paths in the flags are relative to the caller's

setup_say "Measuring"
# Charts of other faults, from an earlier run, would pass for results of this one.
((${#out[@]} == 0)) || rm -f "$default_out"/election*
program=$SETUP_BUILD/bench/election/election
status=0
"$program" "${faults[@]}" "${trials[@]}" "${settle[@]}" "${peers[@]}" --summary "${out[@]}" "$@" || status=$?
((status == 0)) ||
  (setup_fail "The benchmark failed, for the reason above." "$program --help lists its flags.") || exit "$status"

printf '\n'
setup_seconds_since "$began"
setup_say "The whole run took $REPLY."
((${#out[@]} == 0)) || setup_note "SVG charts and JSON are in $default_out."
setup_note_if_quick
