#!/usr/bin/env bash
# Measures quorate and Apache Kafka 4.4 on this machine, with the same client. Each row of the results is one workload.
#
#   bench/data/run.sh                      all rows; about 50 minutes, and 20 GB of disk
#   bench/data/run.sh --quick              a second for each row, as a smoke test
#   bench/data/run.sh --rows write,tls     rows with these name prefixes; other flags go to the program (data --help)
#
# The first run downloads Kafka's jars from Maven Central (130 MB) into build/kafka. Results go to build/data.
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/../../cmake/setup.sh"

case ${1:-} in
  -h | --help)
    sed -n '2,8s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"
    exit 0
    ;;
esac

setup_packages build clients java
setup_kafka
setup_build data
exec "$SETUP_BUILD/bench/data/data" --kafka "$SETUP_KAFKA" --out "$SETUP_ROOT/build/data" "$@"
