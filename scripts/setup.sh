#!/bin/sh
# Creates .venv with the pinned dependencies, unless it is up to date.
# Usage: scripts/setup.sh run|dev      PYTHON=PATH chooses the interpreter.
set -eu
cd "$(dirname "$0")/.."
kind=${1:-run}
case $kind in
  run) lock=requirements.lock ;;
  dev) lock=requirements-dev.lock ;;
  *) echo "usage: scripts/setup.sh run|dev" >&2; exit 2 ;;
esac
build=scripts/build-backend.lock
. scripts/common.sh

# The version that uv downloads. Every pinned package has a wheel for it.
DOWNLOAD_VERSION=3.13

has_venv() { "$1" -c 'import ensurepip, venv' 2>/dev/null; }

# Prints a suitable Python that uv knows. Without --system, that could be the one in .venv.
find_uv_python() {
  too_new=3.$((${NEWEST_PYTHON#3.} + 1))
  uv_python=$(uv python find --system --no-project ">=$OLDEST_PYTHON,<$too_new" 2>/dev/null) || return 1
  has_venv "$uv_python" || return 1
  printf '%s\n' "$uv_python"
}

# Prints a suitable Python from uv, which downloads one if necessary.
get_uv_python() {
  find_uv_python && return
  [ "${PGHALAB_NO_INSTALL:-0}" != 1 ] || return 1
  say "Downloading Python $DOWNLOAD_VERSION with uv. To prevent this, set PGHALAB_NO_INSTALL=1."
  # By default, uv would also add a command to the user's PATH.
  UV_PYTHON_INSTALL_BIN=0 uv python install $DOWNLOAD_VERSION >&2 || return 1
  find_uv_python
}

# Prints the version of an interpreter, or nothing if it does not run.
print_version() { "$1" -c 'import sys; print("%d.%d" % sys.version_info[:2])' 2>/dev/null || true; }

explain_missing_python() {
  requirement="pghalab needs Python $OLDEST_PYTHON to $NEWEST_PYTHON"
  version=$(print_version "${PYTHON:-python3}")
  if [ -n "${PYTHON:-}" ]; then
    if [ -n "$version" ]; then
      say "$requirement, but PYTHON=$PYTHON is version $version."
    else
      say "$requirement, but PYTHON=$PYTHON does not start one."
    fi
    say "Correct the variable, or unset it to let make find a Python."
    return
  fi
  if [ -n "$version" ]; then
    say "$requirement, but python3 is version $version."
  else
    say "$requirement, which was not found."
  fi
  if [ "$(uname -s)" = Darwin ]; then
    say "Install a supported version, then run make again: brew install python@$DOWNLOAD_VERSION"
  elif command -v dnf >/dev/null; then
    say "Install a supported version, then run make again: ${sudo}dnf install python3.12"
  elif command -v apt-get >/dev/null && [ ! -x /usr/bin/python3 ]; then
    # If the distribution's Python is installed but unsupported, this would not help.
    say "Install a supported version, then run make again: ${sudo}apt-get install python3 python3-venv"
  fi
  if command -v uv >/dev/null; then
    say "To download it with uv: uv python install $DOWNLOAD_VERSION"
  else
    say "If you install uv (https://docs.astral.sh/uv/), \`make lab\` downloads Python for you."
  fi
  say "If you already have a supported Python, set its path: PYTHON=/path/to/python3 make lab"
}

# Prefer the distribution's Python: those from version managers are up to 50 % slower.
candidates="/usr/bin/python3 python3 python3.15 python3.14 python3.13 python3.12 python3.11"
# shellcheck disable=SC2086 # PYTHON may name several
python=$(find_python ${PYTHON:-$candidates}) || python=
if [ -z "${PYTHON:-}" ] && command -v uv >/dev/null && ! has_venv "$python"; then
  if from_uv=$(get_uv_python); then python=$from_uv; fi
fi
sudo="sudo "
[ "$(id -u)" != 0 ] || sudo=
if [ -z "$python" ]; then
  explain_missing_python
  exit 1
fi

# Prints what .venv depends on. The environment is up to date while this does not change.
made_from() {
  cksum "$1" $build pyproject.toml
  # `base_prefix` is the same inside and outside of a virtual environment.
  "$python" -c 'import sys; print(sys.version, sys.base_prefix)'
  pwd
}

fresh() { [ -f ".venv/.ready-$1" ] && [ "$(cat ".venv/.ready-$1")" = "$(made_from "$2")" ]; }

if fresh "$kind" "$lock"; then exit 0; fi
# The development environment includes everything needed to run pghalab.
if fresh dev requirements-dev.lock; then exit 0; fi

if ! has_venv "$python"; then
  # python3-venv would only serve the distribution's default version.
  venv_package=$("$python" -c 'import sys; print("python%d.%d-venv" % sys.version_info[:2])')
  may_install || {
    say "This Python cannot make virtual environments. Install this package, then run make again:"
    say "    ${sudo}apt-get install $venv_package"
    exit 1
  }
  say "Installing $venv_package from the distribution's packages."
  apt_install "$venv_package"
fi
say "Installing the pinned dependencies into .venv (about half a minute)."
rm -f .venv/.ready-run .venv/.ready-dev
"$python" -m venv --clear .venv
install() { .venv/bin/python -m pip install --quiet --disable-pip-version-check "$@"; }
# Use the pinned pip and build tools, not the newest ones.
install --require-hashes -r $build
# pyghostty is skipped if it has no wheel for this machine. The console works without it.
pins=$lock
if .venv/bin/python scripts/pins.py "$lock" > .venv/pins.lock; then
  pins=.venv/pins.lock
  say "pyghostty does not support this machine: shells open in full screen, not beside the lesson."
fi
# The lock file is complete. With --no-deps, pip does not look for newer packages, which have no hash here.
install --no-compile --require-hashes --no-deps --no-build-isolation -r "$pins"
install --no-build-isolation --no-deps --editable .
# The console's first start would be slow without bytecode. Tests compile only the modules that they use.
if [ "$kind" = run ]; then
  # pip would compile on one core only. Files that do not compile are for other versions of Python.
  .venv/bin/python -m compileall -qq -j 0 .venv/lib || true
fi
made_from "$lock" > ".venv/.ready-$kind"
