#!/usr/bin/env bash
# Runs a command with an empty temporary directory, and fails if it leaves anything there. Maelstrom starts nodes in that directory.
set -euo pipefail

# The extra level also catches a path that is derived from the directory's parent.
parent=$(mktemp -d)
trap 'rm -rf "$parent"' EXIT
mkdir "$parent/tmp"
TMPDIR="$parent/tmp" "$@"
leftovers=$(cd "$parent" && find . -mindepth 1 -maxdepth 3 ! -path ./tmp)
if [ -n "$leftovers" ]; then
    printf '%s left files in the temporary directory; use tempfile or scratch():\n%s\n' "$*" "$leftovers" >&2
    exit 1
fi
