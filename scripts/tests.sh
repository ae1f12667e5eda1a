#!/bin/sh
# Runs the checks, the tests that need no engine, and the tutorial on a real lab. Prints the time of each part.
# PYTEST is the command that runs pytest.
set -u
folder=$(mktemp -d)
tutorial_pid=
# With SIGINT, pytest removes its lab.
trap '[ -z "$tutorial_pid" ] || kill -s INT -- "-$tutorial_pid" 2>/dev/null; rm -rf "$folder"' EXIT
trap 'exit 130' INT TERM HUP

# part TITLE COMMAND...: runs a command, and notes its result and time.
part() {
  title=$1
  shift
  began=$(date +%s)
  if "$@"; then result=passed; else result=FAILED; fi
  printf '%s in %3d s: %s\n' "$result" $(($(date +%s) - began)) "$title" >>"$folder/results"
  [ "$result" = passed ]
}

# The tutorial mostly waits, for the downloads of its image and for Patroni, so it runs beside the other tests.
# It gets a process group of its own, and SIGINT back, which a shell lets its background processes ignore.
detach='import os, signal, sys; signal.signal(signal.SIGINT, signal.SIG_DFL); os.setsid(); os.execv(sys.argv[1], sys.argv[1:])'
.venv/bin/python -c "$detach" .venv/bin/python -m tests.prove tutorial >"$folder/tutorial" 2>&1 &
tutorial_pid=$!

wait_for_tutorial() {
  wait "$tutorial_pid"
  status=$?
  tutorial_pid=
  cat "$folder/tutorial"
  return $status
}

if part "checks" make --no-print-directory check; then
  sh scripts/browser.sh
  # Otherwise each process compiles all tests itself. Errors are reported when the tests run.
  .venv/bin/python -m pytest --collect-only -q tests >/dev/null 2>&1
  part "unit, ssh and program tests" $PYTEST --maxprocesses 2 tests/unit tests/ssh tests/programs
  part "UI tests" $PYTEST tests --ignore tests/live --ignore tests/unit --ignore tests/ssh --ignore tests/programs \
    --ignore tests/pages
  part "the rest of the tutorial" wait_for_tutorial
  # Alone, because Chromium drops its requests whenever the network of a lab appears or disappears.
  part "browser tests" $PYTEST --maxprocesses 2 tests/pages
fi
cat "$folder/results"
! grep -q ^FAILED "$folder/results"
