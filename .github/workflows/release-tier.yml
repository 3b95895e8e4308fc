# Runs the stages of `npm run test:release` side by side. The artifact `report` exists only if all have passed.
# To resume a run, re-run its failed jobs.
name: Release tier

on:
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    outputs:
      stages: ${{ steps.list.outputs.stages }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - id: list
        run: node scripts/test.mjs --release --list | jq -r '"stages=\(keys_unsorted)"' >>"$GITHUB_OUTPUT"

  test:
    needs: list
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        stage: ${{ fromJSON(needs.list.outputs.stages) }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          cache: npm
      - if: startsWith(matrix.stage, 'tests-') || matrix.stage == 'systems' || matrix.stage == 'wine-clone'
        uses: mamba-org/setup-micromamba@v3
      # Ubuntu restricts the namespaces that the tests of 'soak --large' need.
      - if: startsWith(matrix.stage, 'tests-')
        run: |
          sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
          .ci/download release
          sudo env "PATH=$PATH" node scripts/download.mjs test-hosts
      - if: matrix.stage == 'systems' || matrix.stage == 'wine-clone'
        run: sudo apt-get update && sudo apt-get install -y --no-install-recommends qemu-user musl debian-archive-keyring
      - if: matrix.stage == 'model'
        run: node scripts/download.mjs spin
      - if: matrix.stage == 'power-cuts'
        run: node scripts/download.mjs xfsprogs
      # Some tests mount file systems, and a skipped test fails the run.
      - run: sudo --preserve-env env "PATH=$PATH" npm run test:release -- --stage=${{ matrix.stage }}
        env:
          PACIOLI_DEBIAN_MIRROR: ${{ vars.PACIOLI_DEBIAN_MIRROR }}
      - uses: actions/upload-artifact@v7
        with:
          name: stage-${{ matrix.stage }}
          path: build/release-stages.json
          if-no-files-found: error

  report:
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/download-artifact@v8
        with:
          pattern: stage-*
      - run: jq --slurp add stage-*/release-stages.json | tee release-stages.json
      - uses: actions/upload-artifact@v7
        with:
          name: report
          path: release-stages.json
