# Attaches the artifacts and the manual to the run. A maintainer publishes them (docs/internals/release.md).
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  checks:
    uses: ./.github/workflows/ci.yaml

  artifacts:
    needs: checks
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/setup
      - run: .ci/prerequisites buildah debian-archive-keyring debootstrap python3-yaml
      - run: packaging/release
        env:
          RELEASE_TAG: ${{ github.ref_name }}
      - run: packaging/manual/build
      - uses: actions/upload-artifact@v5
        with:
          name: jettradb-${{ github.ref_name }}
          if-no-files-found: error
          path: |
            target/ship/artifacts/
            target/manual/site/
