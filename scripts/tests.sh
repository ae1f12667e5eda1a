#!/bin/sh
# Runs every test. UI and ssh tests run first, because they are sensitive to load. Unit and program tests run beside the
# live tests, which often wait, and print their output at the end. PYTEST is the command that runs pytest.
set -u
folder=$(mktemp -d)
output=$folder/output
background_pid=
trap 'kill -- "-$background_pid" 2>/dev/null || kill "$background_pid" 2>/dev/null; rm -rf "$folder"' EXIT
trap 'exit 130' INT TERM HUP

# Runs a command beside the tests. On Linux, nice values apply only within a session, so it gets one with a low priority.
start_in_background() {
  low='{ echo 10 >/proc/self/autogroup; } 2>/dev/null; exec nice -n 10 "$@"'
  $(command -v setsid) sh -c "$low" low "$@" >"$output" 2>&1 &
  background_pid=$!
}

# Live tests need the image. The first build mostly waits for downloads. If it fails, the tests repeat it and say why.
[ -n "${PGHALAB_TEST_IMAGE-}" ] ||
  start_in_background env PGHALAB_STATE_DIR="$folder/state" .venv/bin/python -m pghalab build

$PYTEST tests --ignore tests/live --ignore tests/unit --ignore tests/programs --ignore tests/pages
ui=$?

[ -z "$background_pid" ] || wait "$background_pid"
start_in_background $PYTEST --maxprocesses 2 tests/unit tests/programs
# One more process than cores: live tests often wait.
$PYTEST -n $(($(getconf _NPROCESSORS_ONLN) + 1)) tests/live
live=$?
wait "$background_pid"
unit=$?
background_pid=
echo "Unit and program tests:"
cat "$output"

# Alone, because Chromium drops its requests whenever the network of a lab appears or disappears.
$PYTEST --maxprocesses 2 tests/pages
pages=$?
[ "$ui" = 0 ] && [ "$live" = 0 ] && [ "$unit" = 0 ] && [ "$pages" = 0 ]
