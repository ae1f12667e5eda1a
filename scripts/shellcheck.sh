#!/bin/sh
# Checks the shell scripts. As root on Debian or Ubuntu, it installs ShellCheck first.
set -eu
cd "$(dirname "$0")/.."
. scripts/common.sh

if ! command -v shellcheck >/dev/null; then
  may_install || {
    say "ShellCheck was not found, so the shell scripts are not checked. Install the package shellcheck."
    exit 0
  }
  say "Installing ShellCheck. To prevent this, set PGHALAB_NO_INSTALL=1."
  apt_install shellcheck
fi
grep -rlE --null '^(#!/bin/(ba)?sh|# shellcheck shell=.*)$' .ci scripts pghalab/image pghalab/lessons/files |
  xargs -0 shellcheck --severity=warning --external-sources --source-path=pghalab/image
