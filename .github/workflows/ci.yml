# Runs the parts of .ci/run side by side.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        part: [quick, servers, long, matrix, simulator]
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      # .ci/run uses both the recommended Node.js and the oldest supported one.
      - uses: actions/setup-node@v4
        with:
          node-version: 24
      - run: echo "PACIOLI_NODE_24=$(command -v node)" >>"$GITHUB_ENV"
      - uses: actions/setup-node@v4
        with:
          node-version: "20.19"
          cache: npm
      # Ubuntu restricts the namespaces in which tests mount small file systems.
      - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: .ci/run ${{ matrix.part }}

  workflows:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: go run github.com/rhysd/actionlint/cmd/actionlint@v1.7.12
