#!/usr/bin/env bash
# Measures elections: three voters run as processes on this machine, and lose their leader again and again. The result is
# a table and a histogram of the times from the fault to the next leader's first acknowledged write.
#
#   bench/election/run.sh                        the leader is killed 10 times, and frozen 10 times
#   bench/election/run.sh --trials 100           more trials
#   bench/election/run.sh --cut --voters 3,5,7   other faults: --kill, --hang, --cut, --disk-stall, --stop, --transfer
#   bench/election/run.sh --timeouts both        with default and with shorter timeouts
#   bench/election/run.sh --out results          the folder for JSON and SVG charts (default: build/election-results)
#
# All flags go to the program `election`, whose --help lists more.
#
# The first run installs missing packages, with apt or conda (docs/manual/install.md). It then builds the quorum
# without gRPC and the broker, and with little optimisation, in build/election. If build/release exists, or with
# QUORATE_PRESET=release, it uses that build instead. QUORATE_BENCH_FOLDER says where the voters' data goes (default: the
# temporary folder); it must be on a disk, or the syncs cost nothing.
set -euo pipefail
here=$(dirname "${BASH_SOURCE[0]}")
[[ -n ${QUORATE_PRESET:-} || -d $here/../../build/release/bench/election ]] || QUORATE_PRESET=election
# shellcheck source=/dev/null
source "$here/../../cmake/setup.sh"

# The program refuses a flag that is given twice, so each default applies only without the caller's flag.
faults=(--kill --hang)
trials=(--trials 10)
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
    --virtual | --unequal-logs | --stability | --stability-real | --lasting) faults=() ;;
    --trials) trials=() ;;
    --settle) settle=() ;;
    --out) out=() ;;
  esac
done

setup_now_ms
began=$REPLY
if [[ $SETUP_PRESET == election ]]; then setup_packages election; else setup_packages build; fi
(setup_build election) # it changes the directory, and paths in the flags are relative to the caller's

setup_say "Measuring"
# Charts of other faults, from an earlier run, would pass for results of this one.
((${#out[@]} == 0)) || rm -f "$default_out"/election*
program=$SETUP_BUILD/bench/election/election
"$program" "${faults[@]}" "${trials[@]}" "${settle[@]}" --summary "${out[@]}" "$@" ||
  setup_fail "The benchmark failed, for the reason above." "$program --help lists its flags."

printf '\n'
setup_seconds_since "$began"
setup_say "The whole run took $REPLY."
((${#out[@]} == 0)) || setup_note "SVG charts and JSON are in $default_out."
if [[ $SETUP_PRESET == election ]]; then
  setup_note "This build is barely optimised. For the code that users get: QUORATE_PRESET=release $0"
fi
