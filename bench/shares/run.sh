#!/usr/bin/env bash
# Measures share groups beside Apache Kafka 4.4: jobs per second of broker CPU, and the time to resume after a kill.
#
#   bench/shares/run.sh              the whole table; about six minutes
#   bench/shares/run.sh --quick      a smoke test, with a cold Kafka; shares.py --help lists more flags
#
# The first run downloads Kafka's jars from Maven Central (130 MB) into build/kafka. QUORATE_BENCH_FOLDER says where the
# data goes; it must be on a disk, or the syncs cost nothing.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=/dev/null
source "$here/../../cmake/setup.sh"

if [[ ${1:-} == -h || ${1:-} == --help ]]; then
  sed -n '2,/^set -euo/{/^set -euo/d;s/^# \{0,1\}//p}' "${BASH_SOURCE[0]}"
  exit 0
fi

setup_packages build java
setup_kafka
(setup_build quorate) # it changes the directory, and QUORATE_BENCH_FOLDER may be relative to the caller's
exec python3 -B "$here/shares.py" "$SETUP_BUILD/bin/quorate" "$SETUP_KAFKA" "$@"
