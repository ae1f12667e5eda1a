"""Print the learner's etcd.yaml and patroni.yaml for the handout, without their passwords."""

from __future__ import annotations

import re
from typing import Any, Final

import yaml

from ..paths import ETCD_YAML, PATRONI_YAML
from ..servers import read_nodes
from .cluster import run_on

_SECRET_KEY: Final = re.compile(r"password$|passwd|secret|^auth$", re.IGNORECASE)
_HIDDEN: Final = "(not shown)"


def remove_secrets(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: _HIDDEN if _SECRET_KEY.search(str(key)) else remove_secrets(item) for key, item in value.items()}
    if isinstance(value, list):
        return [remove_secrets(item) for item in value]
    return value


def format_file(text: str) -> str:
    """Return a file's settings. It is parsed and written again, because a comment can have a password too."""
    try:
        config = yaml.safe_load(text)
    except yaml.YAMLError:
        config = None
    if not isinstance(config, dict):
        return "# It is left out, because it is not valid YAML."
    return yaml.safe_dump(remove_secrets(config), sort_keys=False, allow_unicode=True, width=1000).rstrip()


def format_files() -> str:
    """Return each file from the first node that has it; raises Unknown."""
    parts = []
    for path in (ETCD_YAML, PATRONI_YAML):
        texts = ((node, run_on(node, f"[ ! -e {path} ] || cat {path}")) for node in read_nodes())
        node, text = next(((node, text) for node, text in texts if text), ("", ""))
        parts.append(f"# {path} on {node}\n{format_file(text)}" if text else f"# No node has {path}.")
    return "\n\n".join(parts)
