#!/usr/bin/env bash
# Prints the notes of a release: the install commands, with the repository's address filled in.
# Usage: release-notes.sh SERVER_URL OWNER/NAME TAG
set -euo pipefail

url=$1/$2 repository=$2 tag=$3
downloads=$url/releases/download/$tag

cat <<END
Install with one of these commands:

    curl -fsSL $downloads/install.sh | sh
    uv tool install glomers==${tag#v}
    npm install --global glomers@${tag#v}
    cargo binstall --git $url --pkg-url '$downloads/glomers-{ target }{ archive-suffix }' glomers
    cargo install --locked --git $url --tag $tag glomers

In a GitHub workflow:

    - uses: $repository/.github/actions/glomers@$tag

See [Installing]($url/blob/$tag/host/docs/installing.md) and the [changelog]($url/blob/$tag/CHANGELOG.md).
END
