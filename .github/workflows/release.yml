name: Release

# A tag builds, tests and publishes. A manual run stops before publishing.
on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  version:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Compare the tag with Cargo.toml
        if: github.event_name == 'push'
        run: |
          if ! grep -qxF "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml; then
            echo "the tag $GITHUB_REF_NAME is not the version in Cargo.toml" >&2
            exit 1
          fi

  notices:
    needs: version
    uses: ./.github/workflows/notices.yml

  tests:
    needs: version
    uses: ./.github/workflows/ci.yml
    with:
      all: true

  # Each executable is built on its own platform, so that it is run before it is published.
  build:
    needs: notices
    strategy:
      fail-fast: false
      matrix:
        include:
          - { target: x86_64-unknown-linux-gnu, os: ubuntu-24.04 }
          - { target: aarch64-unknown-linux-gnu, os: ubuntu-24.04-arm }
          - { target: x86_64-apple-darwin, os: macos-15-intel, oldest-macos: "10.12" }
          - { target: aarch64-apple-darwin, os: macos-15, oldest-macos: "11.0" }
          - { target: x86_64-pc-windows-msvc, os: windows-2025, suffix: .exe }
    runs-on: ${{ matrix.os }}
    timeout-minutes: 120
    env:
      TARGET: ${{ matrix.target }}
      SUFFIX: ${{ matrix.suffix }}
      # The wheels' tags promise these versions. C code would otherwise target the runner's.
      MACOSX_DEPLOYMENT_TARGET: ${{ matrix.oldest-macos }}
      # Users then need no Visual C++ runtime.
      CARGO_TARGET_X86_64_PC_WINDOWS_MSVC_RUSTFLAGS: -Ctarget-feature=+crt-static
    steps:
      - run: git config --global core.autocrlf false
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.13"
      - run: rustup toolchain install && rustup target add wasm32-wasip2
      - name: Build for glibc 2.28
        if: runner.os == 'Linux'
        run: |
          pip install --requirement host/packaging/requirements.txt
          cargo zigbuild --release --locked --package host --target "$TARGET.2.28"
      - name: Build
        if: runner.os != 'Linux'
        run: cargo build --release --locked --package host --target "$TARGET"
      - uses: actions/download-artifact@v8
        with:
          name: notices
          path: target/notices
      - name: Package
        run: >-
          python host/packaging/package.py --binary "target/$TARGET/release/host$SUFFIX"
          --notices target/notices/THIRD-PARTY-NOTICES --release "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
      - name: Install the wheel and the npm package
        run: |
          pip install --no-index --find-links target/packages glomers-host
          mkdir "$RUNNER_TEMP/npm" "$RUNNER_TEMP/empty"
          npm install --offline --prefix "$RUNNER_TEMP/npm" ./target/packages/glomers-host-*.tgz ./target/packages/launchers/glomers-host-*.tgz
          host --version
          node "$RUNNER_TEMP/npm/node_modules/glomers-host/launcher.cjs" --version
      - name: Install the archive, and run the challenges on its bundled plugins
        uses: ./.github/actions/glomers
        with:
          download-url: file://${{ runner.os == 'Windows' && '/' || '' }}${{ github.workspace }}/target/packages
          args: challenges --bundled
          working-directory: ${{ runner.temp }}/empty
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.target }}
          path: target/packages
          if-no-files-found: error

  github:
    if: github.event_name == 'push'
    needs: [build, tests]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          path: artifacts
      - env:
          GH_TOKEN: ${{ github.token }}
        run: |
          .github/release-notes.sh "$GITHUB_SERVER_URL" "$GITHUB_REPOSITORY" "$GITHUB_REF_NAME" >notes.md
          gh release create "$GITHUB_REF_NAME" --verify-tag --notes-file notes.md \
            artifacts/*/*.{tar.gz,zip,sha256} artifacts/x86_64-unknown-linux-gnu/install.sh

  # Both registries use trusted publishing: they accept an OIDC token that names this file and the job's environment.
  pypi:
    needs: github
    strategy:
      fail-fast: false
      matrix:
        project: [glomers, glomers-host]
    runs-on: ubuntu-24.04
    # PyPI allows only one pending publisher per workflow and environment, so each project has its own environment.
    environment: pypi-${{ matrix.project }}
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          path: artifacts
      - env:
          PROJECT: ${{ matrix.project }}
        run: mkdir dist && cp artifacts/*/"${PROJECT//-/_}"-*.whl dist
      - uses: pypa/gh-action-pypi-publish@release/v1
        with:
          skip-existing: true

  npm:
    needs: github
    runs-on: ubuntu-24.04
    environment: release
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          path: artifacts
      # Trusted publishing needs npm 11.5.1 or newer, and the runner's default Node.js has npm 10.
      - uses: actions/setup-node@v6
        with:
          node-version: 24
          check-latest: true
          package-manager-cache: false
      # The launchers come last, because they depend on the other packages. A rerun skips what is already published.
      - run: |
          version=${GITHUB_REF_NAME#v}
          for file in ./artifacts/*/*.tgz ./artifacts/x86_64-unknown-linux-gnu/launchers/*.tgz; do
            name=$(basename "$file" "-$version.tgz")
            if [ -z "$(npm view "$name@$version" version 2>/dev/null)" ]; then
              npm publish "$file"
            fi
          done
