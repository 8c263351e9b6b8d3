name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

# The jobs run the commands of .ci/run. The others start only after precheck has passed, and restore the Go cache that it has saved.
jobs:
  precheck:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - run: make precheck

  checks:
    name: ${{ matrix.name }}
    needs: precheck
    runs-on: ubuntu-24.04
    timeout-minutes: 75
    strategy:
      fail-fast: false
      matrix:
        include:
          - {name: lint, arguments: --keep-going --assume-old=precheck verify}
          - {name: test, arguments: test}
          - {name: install, arguments: test-install}
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # tests build released commits
      - name: Free disk space for the lab
        run: sudo rm -rf /usr/local/lib/android /usr/share/dotnet /opt/ghc
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - run: make ${{ matrix.arguments }}
