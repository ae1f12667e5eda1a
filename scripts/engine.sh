#!/bin/sh
# Installs and starts Docker, and installs debootstrap, as root on Debian or Ubuntu. Otherwise prints what to do.
# Always exits with 0, because the console opens without an engine and shows what is missing.
# Usage: scripts/engine.sh ["ARGUMENTS OF PGHALAB"]      It does nothing if these need no engine.
set -eu
cd "$(dirname "$0")/.."
. scripts/common.sh

LOG=${PGHALAB_DOCKERD_LOG:-/var/log/dockerd.log}
WITHIN=${PGHALAB_ENGINE_SECONDS:-30}

answers() { .venv/bin/python scripts/engine_status.py; }

# Waits up to WITHIN seconds for the engine.
wait_for_engine() {
  until=$(($(date +%s) + WITHIN))
  until answers 2>/dev/null; do
    [ "$(date +%s)" -lt "$until" ] || return 1
    sleep 1
  done
}

# Sets `engine_log` to the place of the engine's log.
start_engine() {
  engine_log="journalctl -u docker"
  if [ -d /run/systemd/system ]; then
    systemctl start docker || return 1
  elif [ -x /etc/init.d/docker ] && service docker start >/dev/null 2>&1; then
    engine_log=/var/log/docker.log
  else
    engine_log=$LOG
    # A new session keeps Ctrl+C in make from stopping it.
    setsid nohup dockerd >"$LOG" 2>&1 </dev/null &
  fi
  wait_for_engine
}

if [ -n "${1:-}" ] && .venv/bin/python scripts/runs_without_engine.py "$1"; then exit 0; fi

status=0
answers || status=$?
if [ "$status" = 1 ]; then
  say "No container engine answers."
  if may_install; then
    if ! command -v dockerd >/dev/null; then
      say "Installing Docker Engine and debootstrap. To prevent this, set PGHALAB_NO_INSTALL=1."
      # Since Debian 13 the client is a separate package. debootstrap checks signatures with gpgv.
      apt_install docker.io 'docker-cli?' iptables debootstrap gpgv debian-archive-keyring ca-certificates || exit 0
    fi
    say "Starting Docker Engine."
    start_engine || say "The engine did not start within $WITHIN s; see its log: $engine_log"
  else
    say "To see how to install or start one: .venv/bin/pghalab doctor"
  fi
fi
# Without an image registry, debootstrap builds the base image.
keyring=/usr/share/keyrings/debian-archive-keyring.gpg
if { ! command -v debootstrap >/dev/null || ! command -v gpgv >/dev/null || [ ! -f $keyring ]; } && may_install; then
  say "Installing debootstrap, which builds the base image if no registry is available."
  apt_install debootstrap gpgv debian-archive-keyring ||
    say "Without debootstrap, the base image must come from a registry."
fi
exit 0
