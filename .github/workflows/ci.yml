# Runs .ci/run on each push. That needs neither the git history nor the binaries of earlier
# releases, which only the full tier uses.
name: CI

on:
  push:
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    container:
      # The instruction guard is skipped without Debian 12's glibc and Valgrind and this compiler,
      # and a skipped test fails the run.
      image: rust:1.95.0-bookworm
      # The tests run as root, and create namespaces and mounts. They wait for orphans to be reaped.
      options: --privileged --init
      volumes:
        # Loop devices that are created after the start appear only in the host's /dev.
        - /dev:/dev
        # Temporary files have to be on a disk, not on the container's overlay.
        - /tmp
        - /usr/local/lib/android:/unused/android
        - /usr/share/dotnet:/unused/dotnet
    steps:
      - name: Free disk space, because a runner guarantees only 14 GB
        # The tools of a self-hosted runner are not ours to delete.
        if: runner.environment == 'github-hosted'
        run: |
          find /unused -mindepth 2 -delete
          df --human-readable . /tmp
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: compat-tests/clients/go/go.mod
          cache: false
      - uses: actions/setup-node@v5
        with:
          node-version: "20"
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      # The builds of actions/setup-python are for the runner's glibc, which is newer.
      - name: Install the oldest and a recent Python
        run: |
          for version in 3.9 3.13; do
            micromamba create --yes --quiet --override-channels --channel conda-forge \
              --prefix "/opt/python-$version" "python=$version"
            ln --symbolic "/opt/python-$version/bin/python$version" /usr/local/bin/
          done
      - name: Add Rust's linters, and let root use the checkout
        run: |
          rustup component add clippy rustfmt
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - name: Test
        run: .ci/run
      - uses: actions/upload-artifact@v4
        if: ${{ !cancelled() }}
        with:
          name: results
          path: target/results/
          if-no-files-found: ignore
