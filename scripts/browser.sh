#!/bin/sh
# Installs headless Chromium for the browser tests, as root on Debian or Ubuntu.
# Always exits with 0, because the browser tests report that it is missing.
set -eu
cd "$(dirname "$0")/.."
. scripts/common.sh

for name in ${PGHALAB_CHROMIUM:-} chromium-headless-shell chromium google-chrome chromium-browser; do
  if command -v "$name" >/dev/null; then exit 0; fi
done
if may_install; then
  say "Installing headless Chromium. To prevent this, set PGHALAB_NO_INSTALL=1."
  apt_install 'chromium-headless-shell?' || true
else
  say "Chromium was not found, so the browser tests cannot run. Install it, or set PGHALAB_CHROMIUM to its path."
fi
