# Sourced by the scripts that people run (examples/three_node_cluster/run.sh, tests/run.sh): installs what
# this machine lacks to build quorate, then configures and builds it, and says what it does. Everything here is
# idempotent; on a machine that has it all, it takes a moment and prints a line.
#
#   source cmake/setup.sh
#   setup_packages build          # or: setup_packages build clients
#   setup_build quorate …         # targets; none: everything
#
# QUORATE_SKIP_SETUP=1 installs nothing, QUORATE_PRESET picks another CMake preset than release, QUORATE_JOBS the
# number of compilers at a time. QUORATE_WERROR=ON makes warnings errors.
#
# Bash only, and only programs that a minimal Debian has: nothing else can be counted on before apt ran.

SETUP_ROOT=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
SETUP_PRESET=${QUORATE_PRESET:-release}
SETUP_BUILD=$SETUP_ROOT/build/$SETUP_PRESET
SETUP_LOGS=$SETUP_ROOT/build/logs
SETUP_KAFKA=$SETUP_ROOT/build/kafka

if [[ -t 1 && ${TERM:-dumb} != dumb && -z ${NO_COLOR:-} ]]; then
  SETUP_BOLD=$'\e[1m' SETUP_DIM=$'\e[2m' SETUP_RED=$'\e[31m' SETUP_GREEN=$'\e[32m' SETUP_OFF=$'\e[0m'
else
  SETUP_BOLD='' SETUP_DIM='' SETUP_RED='' SETUP_GREEN='' SETUP_OFF=''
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

# Shows the last line of a growing log, until the command that writes it is over. On a terminal it rewrites one
# line; elsewhere it says something every 15 seconds, so that a log of CI shows life without drowning.
setup_watch() {
  local log=$1 started=$2 owner=$$ last='' ticks=0 width
  while kill -0 "$owner" 2>/dev/null; do
    sleep 0.5
    ((++ticks))
    last=$(tail -c 400 "$log" 2>/dev/null | tr '\r' '\n' | tail -n 1)
    setup_seconds_since "$started"
    if [[ -t 1 ]]; then
      width=$(($(tput cols 2>/dev/null || echo 100) - 16))
      ((width < 20)) && width=20
      printf '\r\e[K    %s%s  %s%s' "$SETUP_DIM" "$REPLY" "${last:0:width}" "$SETUP_OFF"
    elif ((ticks % 30 == 0)); then
      printf '    %s  %s\n' "$REPLY" "${last:0:110}"
    fi
  done
}

# setup_run WHAT LOGNAME COMMAND…: runs it with its output in a log, shows progress, and on failure the log's end.
setup_run() {
  local what=$1 log=$SETUP_LOGS/$2.log started watcher status=0
  shift 2
  mkdir -p "$SETUP_LOGS"
  setup_now_ms
  started=$REPLY
  : >"$log"
  # The watcher's last sleep outlives it, and must not keep the build's lock.
  setup_watch "$log" "$started" 9>&- &
  watcher=$!
  "$@" >"$log" 2>&1 </dev/null || status=$?
  kill "$watcher" 2>/dev/null || true
  wait "$watcher" 2>/dev/null || true
  [[ -t 1 ]] && printf '\r\e[K'
  setup_seconds_since "$started"
  if ((status != 0)); then
    printf '%serror:%s %s failed after %s. The end of %s:\n\n' "$SETUP_RED" "$SETUP_OFF" "$what" "$REPLY" "$log" >&2
    tail -n 40 "$log" >&2
    exit 1
  fi
}

source "$SETUP_ROOT/cmake/packages.sh"

# Kafka's own Java client and tools, from Maven Central, for tests/clients. Fails if they can't be had.
setup_java_client() {
  local libraries=$SETUP_ROOT/build/clients/java
  [[ ! -e $libraries/complete || $SETUP_ROOT/tests/clients/java/pom.xml -nt $libraries/complete ]] || return 0
  [[ -z ${QUORATE_SKIP_SETUP:-} ]] || return 1
  setup_say "Fetching Kafka's Java client with Maven"
  mkdir -p "$SETUP_LOGS"
  if mvn -B -q -f "$SETUP_ROOT/tests/clients/java/pom.xml" dependency:copy-dependencies -DoutputDirectory="$libraries" \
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

# Locks the build until descriptor 9 is closed, and configures it when needed.
setup_open_build() {
  local tool
  for tool in cmake ninja; do
    command -v "$tool" >/dev/null || setup_fail "'$tool' is needed to build, and isn't in the PATH."
  done
  mkdir -p "$SETUP_LOGS"
  cd "$SETUP_ROOT" || exit 1
  # One build at a time in this tree: two ninjas in one directory spoil each other's work.
  exec 9>"$SETUP_ROOT/build/.lock"
  if ! flock -n 9; then
    setup_note "Another build runs in $SETUP_BUILD; waiting for it."
    flock 9
  fi
  # Only another configuration finds what was installed since the last one, whichever script or person installed it.
  local options=() stamp=$SETUP_BUILD/setup-options
  [[ -z ${QUORATE_WERROR:-} ]] || options+=("-DQUORATE_WERROR=$QUORATE_WERROR")
  if [[ -x $SETUP_CONDA/bin/g++ ]]; then
    options+=("-DCMAKE_IGNORE_PREFIX_PATH=/;/usr;/usr/local" -DCMAKE_INSTALL_RPATH_USE_LINK_PATH=ON)
  fi
  if [[ ! -e $SETUP_BUILD/build.ninja || ! -e $stamp || $(<"$stamp") != "${options[*]}" ||
    /var/lib/dpkg/status -nt $stamp || $SETUP_CONDA/conda-meta -nt $stamp ]]; then
    setup_say "Configuring ($SETUP_PRESET)"
    # CMake remembers the compiler and the libraries that it has found, and conda may have replaced them since.
    if [[ -x $SETUP_CONDA/bin/g++ ]] || grep -qsF "$SETUP_CONDA" "$SETUP_BUILD/CMakeCache.txt"; then
      rm -f "$SETUP_BUILD/CMakeCache.txt"
    fi
    setup_run "cmake" configure cmake --preset "$SETUP_PRESET" "${options[@]}"
    echo "${options[*]}" >"$stamp"
  fi
}

# Brings the configuration up to date, and builds nothing.
setup_configure() {
  setup_open_build
  setup_run "cmake" reconfigure ninja -C "$SETUP_BUILD" build.ninja
  exec 9>&-
}

# setup_build [TARGET…]: configures when needed and builds; quick and quiet when all is up to date.
setup_build() {
  local jobs=${QUORATE_JOBS:-$(nproc 2>/dev/null || echo 2)} targets=()
  (($# == 0)) || targets=(--target "$@")
  setup_open_build
  local pending
  # A build that has to run cmake again says so in its plan, and so counts as pending.
  pending=$(ninja -C "$SETUP_BUILD" -n "${@:-all}" 2>/dev/null | grep -c '^\[' || true)
  if ((pending > 0)) || ! ninja -C "$SETUP_BUILD" -n "${@:-all}" >/dev/null 2>&1; then
    setup_say "Building ($SETUP_PRESET, $jobs at a time) in $SETUP_BUILD"
    setup_run "the build" build cmake --build "$SETUP_BUILD" --parallel "$jobs" "${targets[@]}"
    setup_note "Built in $REPLY."
  else
    setup_say "Up to date: nothing to build."
  fi
  exec 9>&-
}
