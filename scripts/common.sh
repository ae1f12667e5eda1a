# shellcheck shell=sh
# Functions shared by the set-up scripts.

# Debian's `su` leaves these out, but dockerd, debootstrap, service and the programs that dpkg needs are there.
PATH=$PATH:/usr/local/sbin:/usr/sbin:/sbin

# The lock files have wheels for these versions. A compiler cannot help on others: psycopg-binary has no source release.
OLDEST_PYTHON=3.11
NEWEST_PYTHON=3.15

say() { printf '%s\n' "$*" >&2; }

# Prints the first of these interpreters that is supported, preferably one that can create virtual environments.
find_python() {
  found=
  for candidate; do
    # With `set -e`, dash would end the search at the first command that fails.
    suitability=0
    "$candidate" -c 'import sys
oldest, newest = (tuple(map(int, version.split("."))) for version in sys.argv[1:])
if not oldest <= sys.version_info[:2] <= newest: sys.exit(1)
from importlib.util import find_spec
sys.exit(0 if find_spec("ensurepip") and find_spec("venv") else 3)' \
      $OLDEST_PYTHON $NEWEST_PYTHON 2>/dev/null || suitability=$?
    case $suitability in
      0) command -v "$candidate"; return ;;
      3) found=${found:-$candidate} ;;
    esac
  done
  [ -n "$found" ] && command -v "$found"
}

# Succeeds as root on Debian or Ubuntu, unless PGHALAB_NO_INSTALL=1 is set.
may_install() {
  [ "${PGHALAB_NO_INSTALL:-0}" != 1 ] && [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null && [ -f /etc/debian_version ]
}

# Installs packages. `NAME?` is skipped if it does not exist. The output is shown only on failure.
apt_install() {
  log=$(mktemp)
  if ! { apt-get update && apt_get_known "$@"; } >"$log" 2>&1; then
    tail -n 20 "$log" >&2
    say "apt-get could not install: $*"
    rm -f "$log"
    return 1
  fi
  rm -f "$log"
}

apt_get_known() {
  packages=
  for package; do
    case $package in
      *\?)
        package=${package%\?}
        apt-cache show "$package" >/dev/null || continue
        ;;
    esac
    packages="$packages $package"
  done
  # shellcheck disable=SC2086 # names of packages
  DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends $packages
}
