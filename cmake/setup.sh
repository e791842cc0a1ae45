# Sourced by the scripts that people run (examples/three_node_cluster/run.sh, tests/run.sh): installs what
# this machine lacks to build quorate, then configures and builds it, and says what it does. Everything here is
# idempotent; on a machine that has it all, it takes a moment and prints a line.
#
#   source cmake/setup.sh
#   setup_prefer_quick PROGRAM    # in a script that needs no optimised build
#   setup_packages build          # or: setup_packages build clients
#   setup_build quorate …         # targets; none: everything
#
# QUORATE_SKIP_SETUP=1 installs nothing, QUORATE_PRESET picks the CMake preset, QUORATE_JOBS the
# number of compilers at a time. QUORATE_WERROR=ON makes warnings errors.
#
# Bash only, and only programs that a minimal Debian has: nothing else can be counted on before apt ran.

SETUP_ROOT=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
SETUP_PRESET=${QUORATE_PRESET:-release}
SETUP_BUILD=$SETUP_ROOT/build/$SETUP_PRESET
SETUP_LOGS=$SETUP_ROOT/build/logs
SETUP_KAFKA=$SETUP_ROOT/build/kafka

if [[ -t 1 && ${TERM:-dumb} != dumb && -z ${NO_COLOR:-} ]]; then
  SETUP_BOLD=$'\e[1m' SETUP_RED=$'\e[31m' SETUP_GREEN=$'\e[32m' SETUP_OFF=$'\e[0m'
else
  SETUP_BOLD='' SETUP_RED='' SETUP_GREEN='' SETUP_OFF=''
fi

setup_say() { printf '%s==>%s %s\n' "$SETUP_BOLD" "$SETUP_OFF" "$*"; }
setup_note() { printf '    %s\n' "$*"; }
setup_fail() {
  printf '%serror:%s %s\n' "$SETUP_RED" "$SETUP_OFF" "$1" >&2
  shift
  (($# == 0)) || printf '       %s\n' "$@" >&2
  exit 1
}

# Seconds since the epoch with milliseconds, without a subprocess.
setup_now_ms() { local t=${EPOCHREALTIME/[.,]/}; REPLY=$((t / 1000)); }

setup_seconds_since() {
  setup_now_ms
  local ms=$((REPLY - $1))
  printf -v REPLY '%d.%d s' $((ms / 1000)) $((ms % 1000 / 100))
}

# setup_show WHAT COMMAND…: runs a long command, which shows its own progress. REPLY gets the time that it took.
setup_show() {
  local what=$1 started status=0
  shift
  setup_now_ms
  started=$REPLY
  "$@" </dev/null || status=$?
  setup_seconds_since "$started"
  ((status == 0)) || setup_fail "$what failed after $REPLY."
}

# setup_run WHAT LOGNAME COMMAND…: runs it with its output in a log, and on failure shows the log's end.
setup_run() {
  local what=$1 log=$SETUP_LOGS/$2.log
  shift 2
  mkdir -p "$SETUP_LOGS"
  "$@" >"$log" 2>&1 </dev/null && return
  printf '%serror:%s %s failed. The end of %s:\n\n' "$SETUP_RED" "$SETUP_OFF" "$what" "$log" >&2
  tail -n 40 "$log" >&2
  exit 1
}

source "$SETUP_ROOT/cmake/packages.sh"
source "$SETUP_ROOT/cmake/build.sh"

# Kafka's own Java client and tools, from Maven Central, for tests/processes/kafka_clients. Fails if they can't be had.
setup_java_client() {
  local libraries=$SETUP_ROOT/build/clients/java
  [[ ! -e $libraries/complete || $SETUP_ROOT/tests/processes/kafka_clients/java/pom.xml -nt $libraries/complete ]] || return 0
  [[ -z ${QUORATE_SKIP_SETUP:-} ]] || return 1
  setup_say "Fetching Kafka's Java client with Maven"
  mkdir -p "$SETUP_LOGS"
  if mvn -B -q -f "$SETUP_ROOT/tests/processes/kafka_clients/java/pom.xml" dependency:copy-dependencies -DoutputDirectory="$libraries" \
    >"$SETUP_LOGS/java-client.log" 2>&1 </dev/null; then
    touch "$libraries/complete"
  else
    setup_note "Maven couldn't fetch it (see $SETUP_LOGS/java-client.log)."
    return 1
  fi
}

# Fetches Apache Kafka's jars into $SETUP_KAFKA, for the benchmarks.
setup_kafka() {
  [[ ! -e $SETUP_KAFKA/complete || $SETUP_ROOT/bench/data/pom.xml -nt $SETUP_KAFKA/complete ]] || return 0
  setup_say "Fetching Apache Kafka with Maven"
  setup_run "mvn" kafka mvn -B -q -f "$SETUP_ROOT/bench/data/pom.xml" dependency:copy-dependencies \
    -DoutputDirectory="$SETUP_KAFKA"
  touch "$SETUP_KAFKA/complete"
}
