# A new user's first start: the set-up, the image build and a running cluster, without any cache.
name: First start

on:
  schedule:
    - cron: "43 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  first-start:
    strategy:
      fail-fast: false
      matrix:
        # The runners with Apple silicon cannot start Colima's virtual machine.
        os: [ubuntu-24.04-arm, macos-15-intel]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - name: Start Colima
        if: runner.os == 'macOS'
        run: |
          brew install colima docker
          colima start --cpu 3 --memory 4
      - run: make lab ARGS="goto first-kill"
      - run: .venv/bin/pghalab status
      - if: failure()
        run: .venv/bin/pghalab doctor
