#!/bin/sh
# Installs Podman for its proof, as root on Debian or Ubuntu.
# Always exits with 0, because the proof is reported as skipped without it.
set -eu
cd "$(dirname "$0")/.."
. scripts/common.sh

if may_install && ! command -v podman >/dev/null; then
  say "Installing Podman. To prevent this, set PGHALAB_NO_INSTALL=1."
  apt_install podman 'netavark?' 'aardvark-dns?' || true
fi
