name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  # The release workflow calls this one.
  workflow_call:
    inputs:
      all:
        description: Run every suite
        type: boolean

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

defaults:
  run:
    shell: bash

jobs:
  linux:
    runs-on: ubuntu-24.04
    # The nightly run has every suite.
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v5
        with:
          # The number of commits selects the suite in rotation.
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v3
      - run: rustup toolchain install
      - run: .ci/run ${{ (inputs.all || github.event_name == 'schedule') && '--all' || '' }}

  # The two commands of the README.
  macos:
    runs-on: macos-15
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
      - run: rustup toolchain install
      - run: cargo demo
      - run: cargo test

  # The other test targets need Unix.
  windows:
    runs-on: windows-2025
    timeout-minutes: 120
    steps:
      - run: git config --global core.autocrlf false
      - uses: actions/checkout@v5
      - run: rustup toolchain install
      - run: cargo test --locked --package glomers-checker
      - run: cargo test --locked --package host --test compatibility --test vectors
      - run: cargo demo
