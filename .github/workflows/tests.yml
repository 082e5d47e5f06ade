# All jobs but "containers" and "publish" run as root in a fresh Debian or Ubuntu, where the Makefile's goals install what they need.
name: tests

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 1 * * *'    # nightly: the long runs
    - cron: '43 3 * * 0'    # weekly: PostgreSQL's own suites, and the systems, which change without us
  workflow_dispatch:        # by hand: everything

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.event.schedule }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

env:
  BOOTSTRAP: apt-get update -q && apt-get install -q -y --no-install-recommends make procps

jobs:
  check:
    name: make check EXTRA=1, on Debian's server and ${{ matrix.runner }}
    if: github.event_name != 'schedule'
    # ARM orders memory accesses less strictly than x86, so a missing barrier may show only there.
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-latest, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    # The tests kill postmasters, so an init process must reap the orphans.  They keep their data
    # in /dev/shm only if it allows programs.
    container: { image: 'debian:12', options: '--init --tmpfs /dev/shm:rw,exec,size=8g' }
    timeout-minutes: 75
    steps:
      # The test of updates builds the last release, so it needs a clone with the history.
      - run: sh -c "$BOOTSTRAP git ca-certificates"
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - run: git config --global --add safe.directory "$PWD"
      - run: make check EXTRA=1
      - name: Keep the logs
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-check-${{ matrix.runner }}
          path: /tmp/raft_pg-*/**/*.log

  systems:
    name: README's commands on ${{ matrix.system }}, as ${{ matrix.user }}
    if: github.event_name != 'schedule' || github.event.schedule == '43 3 * * 0'
    strategy:
      fail-fast: false
      matrix:
        # Debian 12, 13 and testing; Ubuntu 24.04 and 26.04.  Ubuntu 22.04 has only PostgreSQL 14.
        system: [bookworm, trixie, testing, noble, resolute]
        user: [root, ordinary]
        # The container only runs mmdebstrap, which needs the keys of the distribution's archive.
        include:
          - { system: bookworm, image: 'debian:13' }
          - { system: trixie, image: 'debian:13' }
          - { system: testing, image: 'debian:testing' }
          - { system: noble, image: 'ubuntu:24.04' }
          - { system: resolute, image: 'ubuntu:26.04' }
    runs-on: ubuntu-latest
    container: { image: '${{ matrix.image }}', options: '--init --privileged' }
    timeout-minutes: 75
    steps:
      - uses: actions/checkout@v4
      - run: sh -c "$BOOTSTRAP"
      - run: make check-systems SYSTEMS=${{ matrix.system }} USERS=${{ matrix.user }}
      - name: Keep the logs
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ matrix.system }}-${{ matrix.user }}
          path: |
            build/systems/*.log
            build/systems/*/tmp/raft_pg-*/tap/**/*.log

  versions:
    name: PostgreSQL ${{ matrix.version }}, assertions ${{ matrix.assertions }}
    if: github.event_name != 'schedule'
    strategy:
      fail-fast: false
      matrix:
        version: ['15', '16', '17', '18', '19']
        assertions: ['yes', 'no']
    runs-on: ubuntu-latest
    container: { image: 'debian:12', options: '--init --tmpfs /dev/shm:rw,exec,size=8g' }
    timeout-minutes: 90
    steps:
      - run: sh -c "$BOOTSTRAP git ca-certificates"
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - run: git config --global --add safe.directory "$PWD"
      - run: make check-versions PG_VERSIONS=${{ matrix.version }} ASSERTIONS=${{ matrix.assertions }}
      - name: Keep the logs
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ matrix.version }}-${{ matrix.assertions }}
          path: /tmp/raft_pg-*/**/*.log

  layout:
    name: pgindent
    if: github.event_name != 'schedule'
    runs-on: ubuntu-latest
    container: debian:12
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
      - uses: actions/checkout@v4
        with:
          repository: postgres/postgres
          ref: REL_18_STABLE
          path: postgres
      - run: sh -c "$BOOTSTRAP gcc libc6-dev perl postgresql-server-dev-15"
      - run: make indent CHECK=1 PG_SOURCE=postgres

  # "make check" includes this stage, but reports it only at its end.
  analyzers:
    name: clang-tidy, ShellCheck, perlcritic, ruff, mypy and Biome
    if: github.event_name != 'schedule'
    runs-on: ubuntu-latest
    container: debian:13
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - run: sh -c "$BOOTSTRAP"
      - run: make check ONLY=analyzers

  packages:
    name: make ${{ matrix.goal }}
    if: github.event_name != 'schedule'
    strategy:
      fail-fast: false
      matrix:
        goal: [deb, rpm]
    runs-on: ubuntu-latest
    container: debian:12
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - run: sh -c "$BOOTSTRAP"
      - run: make ${{ matrix.goal }}
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.goal }}
          path: build/*.${{ matrix.goal }}

  site:
    name: make check-site
    if: github.event_name != 'schedule'
    runs-on: ubuntu-latest
    container: { image: 'python:3.15', options: '--init' }
    timeout-minutes: 30
    permissions:
      contents: read
      pages: read
    steps:
      - uses: actions/checkout@v4
      - run: sh -c "$BOOTSTRAP"
      - name: Ask GitHub for the site's address
        id: pages
        if: github.ref == 'refs/heads/main'
        uses: actions/configure-pages@v5
      - run: make check-site
        env:
          SITE_URL: ${{ steps.pages.outputs.base_url }}
      - uses: actions/upload-pages-artifact@v3
        with:
          path: build/site

  publish:
    name: Publish the site
    needs: site
    if: github.ref == 'refs/heads/main'
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - id: deploy
        uses: actions/deploy-pages@v4

  long:
    name: make ${{ matrix.goal }}, on ${{ matrix.runner }}
    if: github.event.schedule == '17 1 * * *' || github.event_name == 'workflow_dispatch'
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-latest]
        goal:
          - check-long
          - torture                               # each round mixes the features that its seed chooses
          - torture TESTS=torture FEATURES=all    # all features at once
          - soak
          - differential
          - mutants
          - apps
          - explore
          - fuzz SECONDS=600
          - simulate SEEDS=100000
          - check-versions PARTS=upgrade
        include:
          - { runner: ubuntu-24.04-arm, goal: torture TESTS=torture FEATURES=all }
    runs-on: ${{ matrix.runner }}
    container: { image: 'debian:12', options: '--init --tmpfs /dev/shm:rw,exec,size=8g' }
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v4
      - run: sh -c "$BOOTSTRAP"
      - name: Install the packages that the tests need
        run: make check ONLY=lint
      - name: Install libFuzzer
        if: startsWith(matrix.goal, 'fuzz')
        run: apt-get install -q -y --no-install-recommends clang libclang-rt-dev
      - run: make ${{ matrix.goal }}
      - name: Keep the logs
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-long-${{ strategy.job-index }}
          path: /tmp/raft_pg-*/**/*.log

  # The runner has Docker, kubectl, kind and psql.
  containers:
    name: make check-containers
    if: github.event.schedule == '17 1 * * *' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - run: kind create cluster --config test/kind.yaml --wait 5m
      - run: make check-containers
      - name: Keep the logs
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-containers
          path: /tmp/raft_pg-*/*.log

  # A minor release can add a column to a catalog, or store something new in one.
  pg-suites:
    name: make pg-suites, on PostgreSQL ${{ matrix.version }}
    if: github.event.schedule == '43 3 * * 0' || github.event_name == 'workflow_dispatch'
    strategy:
      fail-fast: false
      matrix:
        version: ['15', '16', '17', '18', '19', master]
    runs-on: ubuntu-latest
    container: { image: 'debian:12', options: '--init --tmpfs /dev/shm:rw,exec,size=8g' }
    timeout-minutes: 120
    env:
      BUILDS: /opt/postgres
    steps:
      - uses: actions/checkout@v4
      - run: sh -c "$BOOTSTRAP"
      - name: Build the newest release
        run: make check-versions PG_VERSIONS=${{ matrix.version }} PARTS=build
      - name: make pg-suites
        run: |
          make pg-suites PG_CONFIG="$(ls "$BUILDS"/*/server/bin/pg_config)" \
              PG_SOURCE="$(dirname "$BUILDS"/*/configure)"
      - name: Keep the logs
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-suites-${{ matrix.version }}
          path: |
            /tmp/raft_pg-*/**/*.log
            /tmp/raft_pg-*/**/*.diffs
