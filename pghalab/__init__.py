"""pghalab: a terminal console for learning PostgreSQL high availability with Patroni and etcd.

It runs the lessons of a course on a *lab*, a named set of containers (the *nodes*, five by default) on Docker or
Podman. Start reading at `cli.py`, which finds each command in `command_table.py`, or at `app.py`, the console's Textual
app. The main packages, from the top down:

- `commands/`: one module for each command of the command line.
- `classroom/`, `drill/`, `presenter/`: classes in the browser, failover tests of the user's application, and talks.
- `config_export/`: the configuration files for real machines.
- `screens/`, `widgets/`, `terminal/`: the user interface and its terminal emulator. `actions/` defines the keys.
- `oncall/`, `play/`, `replay/`: on-call exercises, the "What if?" failure sandbox, and the playback of a recording.
- `session/`: the console's state and operations, independent of any screen.
- `course/`: parses lessons, runs their steps, checks the results and records the progress.
- `cluster/`: monitors etcd, Patroni and PostgreSQL, and derives the cluster's health.
- `lab/`: the containers, their image and snapshots, and SSH. `image/` has the files that are installed on the nodes.

Lower layers never import higher ones, and `session/` and the layers below it never import Textual. `make check`
enforces both with import-linter. `docs/development/architecture.md` defines the terms and describes the data flow.
"""

__version__ = "0.10.0"
