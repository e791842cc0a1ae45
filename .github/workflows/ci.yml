name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  ci:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    container:
      image: debian:12
      # --init reaps the processes of killed nodes. The black-box tests attach strace to running processes.
      options: --init --cap-add SYS_PTRACE
    steps:
      # Without git, the checkout is an archive with no history. .ci/run needs the commits of earlier releases.
      - run: apt-get update -q && apt-get install -y -q --no-install-recommends ca-certificates git
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      # The workspace belongs to another user than the container's.
      - run: git config --global --add safe.directory '*'
      - run: .ci/run
