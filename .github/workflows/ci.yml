name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 3 * * 0'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  ci:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    container:
      image: debian:12
      # --init reaps the processes of killed nodes. Tests trace processes, mount file systems and enter bare systems.
      options: --init --privileged -v /dev:/dev
    steps:
      # Without git, the checkout is an archive with no history. .ci/run needs the commits of earlier releases.
      - run: apt-get update -q && apt-get install -y -q --no-install-recommends ca-certificates git
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - run: .ci/container
      - run: .ci/run

  # To publish the site, choose "GitHub Actions" as the source of the repository's Pages, and set its variable PUBLISH_SITE to true.
  site:
    if: vars.PUBLISH_SITE == 'true' && github.event_name != 'pull_request' && github.ref == 'refs/heads/main'
    needs: ci
    runs-on: ubuntu-latest
    timeout-minutes: 20
    container: debian:12
    permissions:
      contents: read
      id-token: write
      pages: write
    concurrency: pages
    environment:
      name: github-pages
      url: ${{ steps.deployment.outputs.page_url }}
    steps:
      - run: apt-get update -q && apt-get install -y -q --no-install-recommends ca-certificates git
      - uses: actions/checkout@v4
      - run: cmake/site/run.sh
      - uses: actions/upload-pages-artifact@v3
        with:
          path: build/site
      - id: deployment
        uses: actions/deploy-pages@v4

  release:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        part: [tests, tidy, seeds, sanitizers, upgrades, outside, chart, runtimes, posix, ports, workflow, debian12,
               debian13, unprivileged, aarch64]
    container:
      image: debian:12
      options: --init --privileged -v /dev:/dev
    steps:
      - run: apt-get update -q && apt-get install -y -q --no-install-recommends ca-certificates git
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - run: .ci/container
      - if: matrix.part == 'chart' || matrix.part == 'unprivileged'
        uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: .ci/release ${{ matrix.part }}
