# `make lab` opens the console, `make test` runs the linters and the quick tests. Each target sets up what it needs.
#   make lab ARGS="run --all"     pass arguments to pghalab
#   make test ARGS="-k quorum"    pass arguments to pytest
#   make unit                     run only tests/unit, without the linters
#   make test-slow                run the tests of all screens, programs and web pages, and the tutorial on a real lab
#                                 (ARGS="tests/pages" limits them)
#   make prove                    prove each lesson, night and example course, and the rest of tests/live, on real labs
#   make prove ARGS=backup        prove one of them (ARGS=--help lists the names)
#   make prove ARGS=--continue    continue an interrupted run (ARGS=--failed repeats the failed proofs)
#   make soak                     kill runs, disturb labs, load shells, run the models of talks and repairs, build
#                                 clusters in random spellings, and take the lessons in any order, for hours
#                                 (PGHALAB_SOAK_SEED=N repeats a run, PGHALAB_SOAK_BUILDS=N limits the spellings,
#                                 PGHALAB_SOAK_MINUTES=N limits the shells and the models)
#   make bench                    measure performance (ARGS="--json" prints JSON)
#   make record                   record the course for `replay`, and take the manual's pictures, on real labs
#                                 (ARGS="course 23 29" or ARGS="pictures home" limits them)
#   make mutants                  change the code and count the changes that unit tests detect
#                                 (ARGS="checks --sample 50" limits them)

PY := .venv/bin/python
ARGS ?=
# Without cached bytecode, every start recompiles pghalab and is slow.
unexport PYTHONDONTWRITEBYTECODE

.PHONY: lab unit test test-slow prove check soak bench record mutants lock clean

lab:
	@sh scripts/setup.sh run
	@sh scripts/engine.sh "$$ARGS"
	@$(PY) -m pghalab $(ARGS)

# These install nothing outside the checkout, also as root.
unit test: export PGHALAB_NO_INSTALL = 1

unit:
	@sh scripts/setup.sh dev
	@$(PY) -m tests.run unit $(ARGS)

test:
	@sh scripts/setup.sh dev
	@$(PY) -m tests.run quick $(ARGS)

test-slow:
	@sh scripts/setup.sh dev
	@sh scripts/engine.sh
	@sh scripts/browser.sh
	@sh scripts/shellcheck.sh
	@$(PY) -m tests.run slow $(ARGS)

prove:
	@sh scripts/setup.sh dev
	@sh scripts/engine.sh
	@PGHALAB_REQUIRE_ENGINE=1 $(PY) -m tests.prove $(ARGS)

check:
	@sh scripts/setup.sh dev
	@.venv/bin/ruff format --check .
	@.venv/bin/ruff check .
	@.venv/bin/mypy
	@.venv/bin/lint-imports --no-logo
	@sh scripts/shellcheck.sh
	@$(PY) -m pghalab lint

soak:
	@sh scripts/setup.sh dev
	@sh scripts/engine.sh
	@PGHALAB_REQUIRE_ENGINE=1 $(PY) -m pytest -m soak -s tests/live tests/unit/presenter tests/unit/session $(ARGS)

bench:
	@sh scripts/setup.sh dev
	@sh scripts/engine.sh
	@sh scripts/browser.sh
	@$(PY) -m tests.bench $(ARGS)

record:
	@sh scripts/setup.sh dev
	@sh scripts/engine.sh
	@sh scripts/browser.sh
	@$(PY) -m tests.recorders $(ARGS)

mutants:
	@sh scripts/setup.sh dev
	@$(PY) -m tests.mutants $(ARGS)

COMPILE = uv pip compile --universal --python-version 3.11 --generate-hashes --no-header --no-emit-index-url --no-annotate

# Updates the lock files from pyproject.toml, and the record of their wheels.
lock:
	$(COMPILE) --upgrade scripts/build-backend.in -o scripts/build-backend.lock
	$(COMPILE) --upgrade pyproject.toml -c scripts/lock-constraints.in -c scripts/build-backend.lock -o requirements.lock
	$(COMPILE) pyproject.toml --group dev -c requirements.lock -c scripts/build-backend.lock -o requirements-dev.lock
	uv run --no-project --python '>=3.11' scripts/wheel_tags.py

clean:
	rm -rf .venv build dist .mypy_cache .ruff_cache .pytest_cache .import_linter_cache .hypothesis mutants mutants.log
