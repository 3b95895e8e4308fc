#!/usr/bin/env bash
# Freezes the package of a release as COMMIT.tgz beside this script. Run it on 64-bit Linux on x86.
# Usage: bash test/releases/pack.sh BUILT_CLONE
set -euo pipefail

clone=$(realpath "$1")
target=$(realpath "$(dirname "$0")")/$(git -C "$clone" rev-parse --short=8 HEAD).tgz
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

mkdir -p package/prebuilt/linux-x64
strip -o package/prebuilt/linux-x64/pacioli.node "$clone/build/pacioli.node"
# The command's bundle has its own copy of the three folders that are left out.
tar -C "$clone" -c --exclude='*.d.*ts' --exclude='*.map' --exclude='.*' --exclude=dist/{cli,edges,tools} \
  dist LICENSE package.json scripts/{pacioli,build-addon}.mjs | tar -C package -x

set -o noclobber
tar -c --sort=name --owner=0 --group=0 --mtime="@$(git -C "$clone" log -1 --format=%ct)" package | gzip -9n >"$target"
