# Runs the parts of .ci/run side by side, `npm test` on other systems, and the image of deploy/Dockerfile.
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
        part: [quick, confined, servers, long, matrix, simulator]
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          cache: npm
      # Ubuntu restricts the namespaces in which tests mount small file systems.
      - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: .ci/run ${{ matrix.part }}

  systems:
    strategy:
      fail-fast: false
      matrix:
        runner: [macos-15, windows-2025]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          cache: npm
      - run: npm test
      # An addon that does not compile would only have its tests left out.
      - if: runner.os == 'macOS'
        run: test -f build/pacioli.node

  # An ordinary user, the container's own file system, and Docker's default seccomp profile, which forbids io_uring.
  container:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: >-
          git archive HEAD | docker run --rm --interactive --user node node:26-bookworm
          sh -c 'mkdir ~/pacioli && cd ~/pacioli && tar -xf - && npm test && test -f build/pacioli.node'

  image:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: docker build -f deploy/Dockerfile -t pacioli .
      - run: docker run --rm --volume data:/data pacioli format --cluster=1 /data/0.pacioli
      - run: docker run --rm --volume tls:/data pacioli certificates /data
      - run: docker run --detach --name replica --volume data:/data --volume tls:/tls:ro --publish 127.0.0.1:3001:3001 pacioli
      - name: Check that the replica answers on its published port
        timeout-minutes: 3
        run: >-
          until docker run --rm --network host --volume tls:/tls:ro pacioli status --cluster=1 --addresses=3001
          --tls-ca=/tls/ca.pem --tls-cert=/tls/client.pem --tls-key=/tls/client.key; do sleep 1; done
      - name: Check that it stops cleanly
        run: |
          docker stop -t 60 replica
          test "$(docker wait replica)" = 0
      - if: failure()
        run: docker logs replica

  workflows:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: go run github.com/rhysd/actionlint/cmd/actionlint@v1.7.12
