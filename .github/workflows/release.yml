# A tag becomes a draft release with the package, its bill of materials and checksums. CONTRIBUTING.md has the steps.
# A run by hand builds and tries the same files, and drafts nothing.
name: Release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  package:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v3
      - name: Check that the tag names a finished version
        if: github.event_name == 'push'
        run: |
          version=$(node -p 'require("./package.json").version')
          test "$GITHUB_REF_NAME" = "v$version"
          grep "^## $version" CHANGELOG.md | grep -v unreleased
      - name: Pack
        run: |
          npm run build
          node scripts/prebuild.mjs --all
          mkdir build/release
          npm pack --pack-destination build/release
          node scripts/release-files.mjs build/release/*.tgz
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: build/release
          if-no-files-found: error

  # Each system tries the addon that the package has for it, and then one that its own compiler builds.
  systems:
    needs: package
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm, macos-15, macos-15-intel, windows-2025]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: actions/download-artifact@v8
        with:
          name: release
          path: build/release
      - shell: bash
        run: sh .ci/try-package build/release

  # The same with musl, and with the oldest glibc. Actions do not run inside Alpine on Arm, so a step starts the image.
  containers:
    needs: package
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
        system:
          - image: node:26-alpine
            setup: apk add g++ linux-headers
          - image: almalinux:8
            setup: >-
              dnf -y install libatomic gcc-toolset-13-gcc-c++ && . /opt/rh/gcc-toolset-13/enable
              && export PATH=/node/bin:$PATH
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: release
          path: build/release
      # AlmaLinux 8 has no package of Node.js 26, so it gets the official build.
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      # Docker's default profile forbids io_uring.
      - run: >-
          docker run --security-opt seccomp=unconfined --volume "$PWD:/pacioli" --workdir /pacioli
          --volume "$(dirname "$(command -v node)")/..:/node:ro"
          ${{ matrix.system.image }} sh -c '${{ matrix.system.setup }} && sh .ci/try-package build/release'

  # The only job that may write. It runs none of the project's code or dependencies.
  draft:
    if: github.event_name == 'push'
    needs: [ci, systems, containers]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: release
      - run: sha256sum --check SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes "See CHANGELOG.md." ./*
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
