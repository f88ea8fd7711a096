# Runs .ci/run on each push and pull request, and the search (docs/design/testing.md) each night.
name: CI

on:
  push:
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      search:
        description: Run the search instead of .ci/run
        type: boolean

env:
  SEARCH: ${{ github.event_name == 'schedule' || inputs.search == true }}
  # The search continues with the part that ran longest ago, and with the fuzzer's corpus.
  SEARCH_STATE: |
    target/results/parts/history.jsonl
    target/results/fuzz-found-*
    target/fuzz-corpus

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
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
          # The search builds earlier releases from the git history.
          fetch-depth: ${{ env.SEARCH == 'true' && '0' || '1' }}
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
      - uses: Swatinem/rust-cache@v2
        with:
          key: search-${{ env.SEARCH }}
          cache-directories: ~/.cache/gofka-tests
          cache-on-failure: true
          save-if: ${{ github.ref_name == github.event.repository.default_branch }}
      # The action keeps only the build of the dependencies whole.
      - name: Remove what the cache has left of the installed tools
        run: rm -rf target/compat target/tools
      - name: Test
        if: env.SEARCH != 'true'
        run: .ci/run
      - uses: actions/cache/restore@v4
        if: env.SEARCH == 'true'
        with:
          path: ${{ env.SEARCH_STATE }}
          key: search-state-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: search-state-
      - name: Search
        if: env.SEARCH == 'true'
        # Leaves time to save the results.
        timeout-minutes: 330
        run: |
          rustup toolchain install nightly --profile minimal
          apt-get update
          apt-get install --yes qemu-user libc6-arm64-cross
          .ci/run test --search 180
      - uses: actions/cache/save@v4
        if: ${{ !cancelled() && env.SEARCH == 'true' }}
        with:
          path: ${{ env.SEARCH_STATE }}
          key: search-state-${{ github.run_id }}-${{ github.run_attempt }}
      - uses: actions/upload-artifact@v4
        if: ${{ !cancelled() }}
        with:
          name: results
          path: target/results/
          if-no-files-found: ignore
