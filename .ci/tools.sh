# shellcheck shell=bash
# Installs the programs that .ci/run needs and that are missing, and adds them to PATH. Source it from Bash, on Debian or Ubuntu.
# Only the system packages need root. Everything else goes under target, and nothing is compiled.
# With the argument --all, it also unpacks the sources of etcd and NATS.

ci_root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
ci_programs=$ci_root/target/programs
export PATH="$ci_programs/bin:$ci_programs/usr/sbin:$PATH"

ci_has() {
    command -v "$1" >/dev/null
}

ci_fail() {
    echo ".ci/tools.sh: $1" >&2
    return 1
}

ci_install_system_packages() {
    local missing=() apt=(apt-get -qq)
    if ! { ci_has chromium || ci_has chromium-browser || ci_has google-chrome || ci_has chrome; }; then
        if grep -qx ID=ubuntu /etc/os-release; then
            # A snap has a private /tmp, so it cannot open the tests' reports. GitHub's runners have a Chromium that is not a snap.
            ci_fail "no browser is on PATH, and Ubuntu packages Chromium only as a snap; install Google Chrome"
            return
        fi
        missing+=(chromium)
    fi
    python3 -m ensurepip --version >/dev/null 2>&1 || missing+=(python3-venv)
    python3 -c 'import pip' 2>/dev/null || missing+=(python3-pip)
    ci_has npm || missing+=(npm)
    ci_has curl || missing+=(curl)
    # Ubuntu has this package too, but does not install it by default.
    [ -f /usr/share/keyrings/debian-archive-keyring.gpg ] || missing+=(debian-archive-keyring)
    [ ${#missing[@]} -gt 0 ] || return 0
    [ "$(id -u)" = 0 ] || apt=(sudo "${apt[@]}")
    "${apt[@]}" update && "${apt[@]}" install --yes --no-install-recommends "${missing[@]}"
}

ci_install_conda_packages() {
    local missing=()
    # .ci/lint.py needs it even if nothing is missing here.
    ci_has micromamba || ci_fail "micromamba is not on PATH; see https://mamba.readthedocs.io to install it" || return
    # The stored runs of Go servers replay only with the version that recorded them.
    [ "$(go env GOVERSION 2>/dev/null)" = go1.26.3 ] || missing+=(go-nocgo=1.26.3)
    ci_has mdbook || missing+=(mdbook=0.5.2)
    # .github/workflows/dependencies.yml pins the same version.
    ci_has cargo-deny || missing+=(cargo-deny=0.19.0)
    [ ${#missing[@]} -gt 0 ] || return 0
    # This file marks the directory as an environment. `micromamba create` would not keep the programs that are already there.
    mkdir -p "$ci_programs/conda-meta" && touch "$ci_programs/conda-meta/history" &&
        micromamba install --yes --quiet --prefix "$ci_programs" --override-channels --channel conda-forge "${missing[@]}"
}

ci_install_npm_packages() {
    ci_has asc || npm install --silent --global --prefix "$ci_programs" assemblyscript@0.28.20 || return
    ci_has tsc || npm install --silent --global --prefix "$ci_programs" typescript@5.9.3 || return
    ci_has pyright || npm install --silent --global --prefix "$ci_programs" pyright@1.1.407
}

ci_install_python_packages() {
    [ ! -x "$ci_programs/bin/mypy" ] || return 0
    python3 -m venv "$ci_programs/mypy" && "$ci_programs/mypy/bin/pip" install --quiet mypy==2.3.0 &&
        mkdir -p "$ci_programs/bin" && ln -sf ../mypy/bin/mypy "$ci_programs/bin/mypy"
}

# These are pinned to Debian 14, but not to versions, because its archive keeps only the current ones.
ci_unpack_debian_packages() {
    local missing=() sources=$ci_root/target/go-sources
    [ -d "$sources/usr/share/gocode/src/github.com/hashicorp/raft" ] ||
        missing+=(golang-github-hashicorp-raft-dev golang-github-coreos-bbolt-dev golang-golang-x-net-dev)
    [ -d "$sources/usr/share/gocode/src/go.etcd.io/etcd" ] || [ "${1-}" != --all ] ||
        missing+=(golang-etcd-server-dev golang-github-nats-io-nats-server-dev golang-github-nats-io-go-nats-dev)
    ci_has nats-server || missing+=(nats-server)
    [ ${#missing[@]} -gt 0 ] || return 0
    "$ci_root/plugins/third-party/servers/debian-sources" "$sources" "${missing[@]}" || return
    ci_has nats-server || install -D "$sources/usr/sbin/nats-server" "$ci_programs/usr/sbin/nats-server"
}

ci_install_system_packages && ci_install_conda_packages && ci_install_npm_packages && ci_install_python_packages &&
    ci_unpack_debian_packages "$@"
