#!/bin/sh
# Runs every test. UI and ssh tests run first, because they are sensitive to load. Unit and program tests run beside the
# live tests, which often wait, and print their output afterwards. Browser tests run last.
# PYTEST is the command that runs pytest.
set -u
folder=$(mktemp -d)
build_pid=
unit_pid=
trap 'for pid in $build_pid $unit_pid; do kill -- "-$pid" || kill "$pid"; done 2>/dev/null; rm -rf "$folder"' EXIT
trap 'exit 130' INT TERM HUP

# start_in_background NAME COMMAND...: runs a command beside the tests, and saves its output under that name.
# On Linux, nice values apply only within a session, so it gets one with a low priority.
start_in_background() {
  output=$folder/$1
  shift
  low='{ echo 10 >/proc/self/autogroup; } 2>/dev/null; exec nice -n 10 "$@"'
  $(command -v setsid) sh -c "$low" low "$@" >"$output" 2>&1 &
}

# Live tests need the image. The first build mostly waits for downloads. If it fails, the tests repeat it and say why.
if [ -z "${PGHALAB_TEST_IMAGE-}" ]; then
  start_in_background build env PGHALAB_STATE_DIR="$folder/state" .venv/bin/python -m pghalab build
  build_pid=$!
fi

$PYTEST tests --ignore tests/live --ignore tests/unit --ignore tests/programs --ignore tests/pages
ui=$?

start_in_background unit $PYTEST --maxprocesses 2 tests/unit tests/programs
unit_pid=$!
[ -z "$build_pid" ] || wait "$build_pid"
build_pid=
# One more process than cores: live tests often wait.
$PYTEST -n $(($(getconf _NPROCESSORS_ONLN) + 1)) tests/live
live=$?
wait "$unit_pid"
unit=$?
unit_pid=
echo "Unit and program tests:"
cat "$folder/unit"

# Alone, because Chromium drops its requests whenever the network of a lab appears or disappears.
$PYTEST --maxprocesses 2 tests/pages
pages=$?
[ "$ui" = 0 ] && [ "$live" = 0 ] && [ "$unit" = 0 ] && [ "$pages" = 0 ]
