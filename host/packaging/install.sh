#!/bin/sh
# Downloads the archive for this platform, verifies its checksum, and installs the executable and its licences. It changes no other file.
set -eu

# package.py fills this in for a release.
RELEASE_URL=

usage() {
    cat <<END
Usage: install.sh [--to DIR] [--name NAME] [--from URL]

  --to DIR     Directory to install into [default: ~/.local/bin]
  --name NAME  Name of the command: glomers or host [default: glomers]
  --from URL   Address of the directory with the archives${RELEASE_URL:+ [default: $RELEASE_URL]}

The licences and third-party notices go to ~/.local/share/doc/NAME, or with --to, to DIR/NAME-licenses.
END
}

fail() {
    printf 'install.sh: %s\n' "$1" >&2
    exit 1
}

has() {
    command -v "$1" >/dev/null 2>&1
}

parse_arguments() {
    from=$RELEASE_URL to='' name=glomers
    while [ $# -gt 0 ]; do
        case $1 in
            --from) from=${2-} ;;
            --to) to=${2-} ;;
            --name) name=${2-} ;;
            -h | --help) usage && exit ;;
            *) fail "unknown argument $1; see --help" ;;
        esac
        [ -n "${2-}" ] || fail "$1 needs a value"
        shift 2
    done
    if [ -n "$to" ]; then
        licenses=$to/$name-licenses
    else
        [ -n "${HOME-}" ] || fail "HOME is not set; pass --to DIR"
        to=$HOME/.local/bin licenses=$HOME/.local/share/doc/$name
    fi
    case $from in
        *://*) from=${from%/} ;;
        '') fail "this copy does not belong to a release; pass --from URL" ;;
        *) fail "--from needs a URL, not $from; for a directory, use file:// and its absolute path" ;;
    esac
    case $name in
        glomers | host) ;;
        *) fail "--name must be glomers or host, not $name" ;;
    esac
}

detect_platform() {
    system=$(uname -s) machine=$(uname -m) extension=tar.gz suffix=
    if [ "$system" = Linux ] && ldd --version 2>&1 | grep -q musl; then
        system="Linux with musl"
    fi
    case $system/$machine in
        Linux/x86_64) target=x86_64-unknown-linux-gnu ;;
        Linux/aarch64 | Linux/arm64) target=aarch64-unknown-linux-gnu ;;
        Darwin/x86_64) target=x86_64-apple-darwin ;;
        Darwin/arm64) target=aarch64-apple-darwin ;;
        MINGW*/x86_64 | MSYS*/x86_64 | CYGWIN*/x86_64) target=x86_64-pc-windows-msvc extension=zip suffix=.exe ;;
        *) fail "there is no archive for $system on $machine; build from source with \`cargo install --locked\`" ;;
    esac
    archive=glomers-$target.$extension
}

download() {
    if has curl; then
        curl --fail --silent --show-error --location --globoff --output "$work/$1" --url "$from/$1"
    elif has wget; then
        wget -q -O "$work/$1" -- "$from/$1"
    else
        fail "downloading needs curl or wget; install one of them"
    fi || fail "cannot download $from/$1; check the connection, and that the release has an archive for $target"
}

verify() {
    if has sha256sum; then
        actual=$(sha256sum <"$work/$archive")
    elif has shasum; then
        actual=$(shasum -a 256 <"$work/$archive")
    else
        fail "verifying the download needs sha256sum or shasum; install one of them"
    fi
    expected=$(cat "$work/$archive.sha256")
    [ "${actual%% *}" = "${expected%% *}" ] ||
        fail "the checksum of $archive does not match $from/$archive.sha256; nothing was installed, so try again"
}

unpack() {
    case $extension in
        zip) unzip -q "$work/$archive" -d "$work" ;;
        *) tar -xzf - -C "$work" <"$work/$archive" ;;
    esac || fail "cannot unpack $archive"
    mv "$work/glomers-$target/glomers$suffix" "$work/$name$suffix" || fail "$archive does not contain the executable"
}

# After `unpack`, only the licences remain. A local build may have no notices, and must not keep those of another version.
install_licenses() {
    { mkdir -p -- "$licenses" && rm -f -- "$licenses/THIRD-PARTY-NOTICES" && mv -f -- "$work/glomers-$target"/* "$licenses"; } ||
        fail "cannot write the licences to $licenses, so the executable was not installed; pass another directory with --to"
}

main() {
    parse_arguments "$@"
    detect_platform
    # Working in the destination makes the last step an atomic rename, and works where /tmp forbids executables.
    { mkdir -p -- "$to" && directory=$(CDPATH='' cd -- "$to" && pwd) && work=$(mktemp -d "$directory/.glomers.XXXXXX"); } ||
        fail "cannot write to $to; pass --to DIR"
    trap 'rm -rf "$work"' EXIT
    trap 'exit 1' HUP INT TERM
    destination=$directory/$name$suffix
    [ ! -d "$destination" ] || fail "$destination is a directory; move it, or pass --to DIR"

    download "$archive"
    download "$archive.sha256"
    verify
    unpack
    version=$("$work/$name$suffix" --version </dev/null) ||
        fail "the executable does not run here, so nothing was installed; on Linux it needs glibc 2.28 or newer"
    install_licenses
    mv -f "$work/$name$suffix" "$destination"

    printf 'installed %s as %s\n' "$version" "$destination"
    printf 'its licences are in %s\n' "$licenses"
    case :$PATH: in
        *:"$directory":*) ;;
        *) printf 'add %s to your PATH\n' "$directory" ;;
    esac
    printf "next, run \`%s challenges\` in your repository\n" "$name"
}

# This comes last, so that a partial download of the script does nothing.
main "$@"
