#!/bin/sh
# Runs the checks, the tests that need no engine, and the tutorial on a real lab.
# Ends with the time of each part, the skipped and the failed tests, and the counts.
# PYTEST is the command that runs pytest.
set -u
folder=$(mktemp -d)
results=$folder/results.jsonl
tutorial_pid=
failed=
# With SIGINT, pytest removes its lab.
trap '[ -z "$tutorial_pid" ] || kill -s INT -- "-$tutorial_pid" 2>/dev/null; rm -rf "$folder"' EXIT
trap 'exit 130' INT TERM HUP

# part TITLE COMMAND...: runs a command, and notes its time. Its success is not "passed": it may have skipped tests.
part() {
  title=$1
  shift
  began=$(date +%s)
  "$@"
  status=$?
  printf '%4d s  %s\n' $(($(date +%s) - began)) "$title" >>"$folder/times"
  [ $status = 0 ] || failed="${failed:+$failed; }$title"
  return $status
}

run_tests() { $PYTEST --results="$results" "$@"; }

# The tutorial mostly waits, for the downloads of its image and for Patroni, so it runs beside the other tests.
# It gets a process group of its own, and SIGINT back, which a shell lets its background processes ignore.
detach='import os, signal, sys; signal.signal(signal.SIGINT, signal.SIG_DFL); os.setsid(); os.execv(sys.argv[1], sys.argv[1:])'
.venv/bin/python -c "$detach" .venv/bin/python -m pytest -n 1 --results="$results" tests/live/test_tutorial.py \
  >"$folder/tutorial" 2>&1 &
tutorial_pid=$!

wait_for_tutorial() {
  wait "$tutorial_pid"
  status=$?
  tutorial_pid=
  cat "$folder/tutorial"
  return $status
}

if ! part "checks" make --no-print-directory check; then
  echo "FAILED: checks. The tests have not run."
  exit 1
fi
sh scripts/browser.sh
# Otherwise each process compiles all tests itself. Errors are reported when the tests run.
.venv/bin/python -m pytest --collect-only -q tests >/dev/null 2>&1
part "unit, ssh and program tests" run_tests --maxprocesses 2 tests/unit tests/ssh tests/programs
part "UI tests" run_tests tests --ignore tests/live --ignore tests/unit --ignore tests/ssh --ignore tests/programs \
  --ignore tests/pages
part "the rest of the tutorial" wait_for_tutorial
# Alone, because Chromium drops its requests whenever the network of a lab appears or disappears.
part "browser tests" run_tests --maxprocesses 2 tests/pages

echo
cat "$folder/times"
command -v shellcheck >/dev/null || echo "SKIPPED: the check of the shell scripts. Install ShellCheck, and run: make check"
.venv/bin/python -m tests.results "$results" || exit
if [ -n "$failed" ]; then
  echo "FAILED: $failed"
  exit 1
fi
