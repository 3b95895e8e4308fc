# A tag becomes a draft release with the package, its bill of materials and checksums. CONTRIBUTING.md has the steps.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  package:
    # An addon that is built on a newer system may need a newer glibc than docs/guide/start.md says.
    runs-on: ubuntu-24.04
    container: node:24-bookworm
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Check that the tag names a finished version
        run: |
          version=$(node -p 'require("./package.json").version')
          test "$GITHUB_REF_NAME" = "v$version"
          grep "^## $version" CHANGELOG.md | grep -v unreleased
      - name: Pack
        run: |
          npm run build
          mkdir build/release
          npm pack --pack-destination build/release
          node scripts/release-files.mjs build/release/*.tgz
      # A build without the addon succeeds, because the addon is optional.
      - name: Install the package, and check that its addon loads
        run: |
          cd "$(mktemp -d)"
          npm install --ignore-scripts "$GITHUB_WORKSPACE"/build/release/*.tgz
          node_modules/.bin/pacioli version | grep 'checksum *native'
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: build/release
          if-no-files-found: error

  # The only job that may write. It runs none of the project's code or dependencies.
  draft:
    needs: [ci, package]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release
      - run: sha256sum --check SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes "See CHANGELOG.md." ./*
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
