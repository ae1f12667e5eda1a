"""Record the outputs of the course on a real lab: `python -m tests.support.fake_lab.printed --lab NAME > FILE`."""

from __future__ import annotations

import argparse
import json

from pghalab.course.authoring.output_recorder import read_outputs
from pghalab.course.journal import Journal
from pghalab.course.parsing.loader import load_course
from pghalab.course.templating import LabNames
from pghalab.lab.host.paths import state_dir
from pghalab.lab.settings import load_settings
from pghalab.out import say


def main() -> None:
    """Print the lab's names and its outputs as JSON."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--lab", required=True)
    settings = load_settings(parser.parse_args().lab)
    names = LabNames(settings.prefix, settings.subnet, settings.auth_method)
    journal = Journal(state_dir(settings.name) / "journal", read_only=True)
    outputs = read_outputs(load_course(), journal, names, settings.password)
    say(json.dumps({"prefix": settings.prefix, "subnet": settings.subnet, "printed": outputs}, indent=1))


if __name__ == "__main__":
    main()
