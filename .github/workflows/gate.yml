# Runs the same gate that a contributor runs before a submission.
name: Gate

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: gate-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

env:
  # A later Clippy may have new lints. release.yml names the same version, and Cargo.toml requires it.
  RUSTUP_TOOLCHAIN: 1.100.1

jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          # Tests take earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - name: Install Rust
        run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy,rustfmt
      - uses: actions/cache@v5
        with:
          path: |
            ~/.cache/tanist
            ~/.cargo/registry
          key: gate-${{ env.RUSTUP_TOOLCHAIN }}-${{ hashFiles('Cargo.lock', 'Cargo.toml', 'ruff.toml', 'tests/requirements.txt', '.cargo/*', '.ci/*') }}
      - run: .ci/run
