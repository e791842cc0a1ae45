# shellcheck shell=bash
# Starts and stops the instances of a service that embeds a node. Instances 1 to 3 are controllers and brokers, and
# instance 4 is only a broker. The script that sources this file defines `serve ID`, which execs one instance.
# shellcheck source=/dev/null
source "$(dirname "${BASH_SOURCE[0]}")/../cmake/setup.sh"

# instances_begin EXAMPLE [FIRST_PORT | --help]: builds the example, and sets `program`, `dir`, `port` and `servers`.
instances_begin() {
  port=${2:-9401}
  if [[ $port == -h || $port == --help ]]; then
    sed -n '2,/^set -euo/{/^set -euo/d;s/^# \{0,1\}//p}' "$0"
    exit 0
  fi
  [[ $# -le 2 && $port =~ ^[1-9][0-9]{0,4}$ && $port -le 65524 ]] || setup_fail "'${*:2}' isn't a port." "See $0 --help"
  setup_prefer_quick "examples/$1/$1" bin/quorate
  setup_packages build
  setup_build "$1"
  setup_note_if_quick
  # shellcheck disable=SC2034
  program=$SETUP_BUILD/examples/$1/$1 servers=127.0.0.1:$port,127.0.0.1:$((port + 1)),127.0.0.1:$((port + 2))
  dir=$SETUP_ROOT/build/$1
  rm -rf "$dir"
  mkdir -p "$dir"
  pids=()
  trap instances_end EXIT
}

instances_end() {
  local job
  for job in $(jobs -pr) $(jobs -ps); do kill -KILL "$job" || true; done
  wait
} 2>/dev/null

instance_start() {
  local roles=broker listeners=PLAINTEXT://127.0.0.1:$((port + $1 - 1))
  if (($1 <= 3)); then
    roles+=,controller
    listeners+=,CONTROLLER://127.0.0.1:$((port + $1 + 3))
  fi
  cat >"$dir/$1.properties" <<EOF
node.id=$1
process.roles=$roles
listeners=$listeners
controller.listener.names=CONTROLLER
controller.quorum.voters=1@127.0.0.1:$((port + 4)),2@127.0.0.1:$((port + 5)),3@127.0.0.1:$((port + 6))
log.dirs=$dir/$1
EOF
  serve "$1" 2>>"$dir/$1.log" &
  pids[$1]=$!
}

instance_kill() { { kill -KILL "${pids[$1]}" && wait "${pids[$1]}"; } 2>/dev/null || true; }
instance_freeze() { kill -STOP "${pids[$1]}"; }
instance_thaw() { kill -CONT "${pids[$1]}"; }

# instances_await COMMAND…: repeats the command until it succeeds, and says how long that took.
instances_await() {
  local began
  setup_now_ms
  began=$REPLY
  until "$@"; do
    setup_now_ms
    ((REPLY - began < 60000)) || setup_fail "Waited a minute for: $*" "$(tail -n 3 "$dir"/?.log)"
    sleep 0.02
  done
  setup_now_ms
  setup_note "after $((REPLY - began)) ms"
}
