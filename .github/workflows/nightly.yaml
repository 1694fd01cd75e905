# Fresh seeds. A failure blocks no merge: it becomes a fixed case (docs/internals/testing.md).
name: Nightly exploration

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  platforms:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/setup
      # Ubuntu denies user namespaces to ordinary users.
      - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: .ci/long platforms

  explore:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        steps:
          - properties tree apply-fuzz advisories
          - simulation determinism
          - power-soak bit-flips
          - faults
          - sled
          - differential released openapi
    steps:
      - uses: actions/checkout@v5
        with:
          # Earlier releases are built from the history.
          fetch-depth: 0
      - uses: ./.github/actions/setup
      - run: .ci/prerequisites
      - run: .ci/long explore ${{ matrix.steps }}
      - if: failure()
        uses: actions/upload-artifact@v5
        with:
          name: failures-${{ strategy.job-index }}
          path: |
            target/long/
            jettra-*/proptest-regressions/
