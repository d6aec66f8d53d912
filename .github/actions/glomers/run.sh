#!/usr/bin/env bash
# The action's main step: runs glomers with the words in ARGS, and exits with its status.
set -euo pipefail

# Unlike eval, xargs understands quotes without expanding or running anything.
list=$RUNNER_TEMP/glomers-args
if ! xargs printf '%s\0' <<<"$ARGS" >"$list"; then
    echo "cannot split the input \`args\` into words; close each quote on its line" >&2
    exit 254
fi
words=()
while IFS= read -r -d '' word; do
    words+=("$word")
done <"$list"
exec glomers "${words[@]}"
