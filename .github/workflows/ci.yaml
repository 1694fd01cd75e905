name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  checks:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/setup
      - run: .ci/run
      - if: always()
        uses: actions/upload-artifact@v5
        with:
          name: logs-and-times
          path: target/ci/

  platforms:
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        include:
          - runner: ubuntu-24.04-arm
            packages: --workspace
          - runner: macos-15
            packages: --workspace
          - runner: windows-2025
            packages: --package jettra-shell
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@v5
      - run: rustup toolchain install 1.100 --profile minimal && rustup default 1.100
      - run: cargo build --locked ${{ matrix.packages }}
      - if: runner.os != 'Windows'
        run: cargo test --locked --workspace --lib document::golden
