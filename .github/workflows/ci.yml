name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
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
      - run: sudo apt-get update
      - run: .ci/run
