# Runs the stages of `npm run test:nightly` side by side: what is too slow for CI, and seeds that nobody has tried yet.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        stage: [tests, matrix, systems, model, exhaustive-canaries, simulator-canaries, fresh-seeds]
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          cache: npm
      - if: matrix.stage == 'tests' || matrix.stage == 'systems'
        uses: mamba-org/setup-micromamba@v3
      # Ubuntu restricts the namespaces that the tests of 'soak --large' need.
      - if: matrix.stage == 'tests'
        run: |
          sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
          .ci/download nightly
          sudo env "PATH=$PATH" node scripts/download.mjs test-hosts
      - if: matrix.stage == 'systems'
        run: sudo apt-get update && sudo apt-get install -y --no-install-recommends qemu-user musl debian-archive-keyring
      - if: matrix.stage == 'model'
        run: node scripts/download.mjs spin
      # Some tests mount file systems, and a skipped test fails the run.
      - run: sudo --preserve-env env "PATH=$PATH" npm run test:nightly -- --stage=${{ matrix.stage }}
        env:
          PACIOLI_DEBIAN_MIRROR: ${{ vars.PACIOLI_DEBIAN_MIRROR }}
