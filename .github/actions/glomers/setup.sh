#!/usr/bin/env bash
# The action's first step: installs the executable and the toolchains, and names the cache.
set -euo pipefail

root=$GITHUB_ACTION_PATH/../../..
if [ -z "$DOWNLOAD_URL" ]; then
    # The manifest gives the version even if the action is pinned to a commit.
    version=$(sed -n 's/^version = "\(.*\)".*/\1/p' "$root/Cargo.toml")
    DOWNLOAD_URL=$GITHUB_SERVER_URL/${ACTION_REPOSITORY:-$GITHUB_REPOSITORY}/releases/download/v$version
fi
home=$RUNNER_TEMP/glomers
sh "$root/host/packaging/install.sh" --from "$DOWNLOAD_URL" --to "$home/bin"

read -r -a languages <<<"${TOOLCHAINS//$'\n'/ }"
if [ ${#languages[@]} -gt 0 ]; then
    "$home/bin/glomers" toolchains --install -- "${languages[@]}"
fi

installed=$("$home/bin/glomers" --version)
echo "$home/bin" >>"$GITHUB_PATH"
echo "GLOMERS_CACHE=$home/cache" >>"$GITHUB_ENV"
echo "cache=$home/cache" >>"$GITHUB_OUTPUT"
echo "key=${installed// /-}-$RUNNER_OS-$RUNNER_ARCH" >>"$GITHUB_OUTPUT"
