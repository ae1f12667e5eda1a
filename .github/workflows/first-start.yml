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
      # Homebrew has no Docker binary for Intel Macs, and would compile Go first.
      - name: Install Colima, Lima and the Docker CLI
        if: runner.os == 'macOS'
        env:
          COLIMA_VERSION: 0.10.3
          LIMA_VERSION: 2.2.1
          DOCKER_CLI_VERSION: 29.9.3
        run: |
          mkdir -p "$RUNNER_TEMP/engine/bin"
          cd "$RUNNER_TEMP/engine"
          download() { curl --fail --silent --show-error --location --retry 3 --output "$1" "$2"; }
          download bin/colima "https://github.com/abiosoft/colima/releases/download/v$COLIMA_VERSION/colima-Darwin-x86_64"
          download lima.tgz "https://github.com/lima-vm/lima/releases/download/v$LIMA_VERSION/lima-$LIMA_VERSION-Darwin-x86_64.tar.gz"
          download docker.tgz "https://download.docker.com/mac/static/stable/x86_64/docker-$DOCKER_CLI_VERSION.tgz"
          chmod +x bin/colima
          tar -xzf lima.tgz
          tar -xzf docker.tgz -C bin --strip-components 1 docker/docker
          echo "$PWD/bin" >> "$GITHUB_PATH"
      - name: Start Colima
        if: runner.os == 'macOS'
        run: colima start --cpus 3 --memory 4
      - run: make lab ARGS="goto first-kill"
      - run: .venv/bin/pghalab status
      - if: failure()
        run: .venv/bin/pghalab doctor
