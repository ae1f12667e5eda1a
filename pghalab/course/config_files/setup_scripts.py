"""Render the `etcd.yaml` and `patroni.yaml` that the setup scripts would write on a node.

The templates are taken from the scripts' here-documents, and their variables are set here. So no node is queried or
changed. A live test checks that the result equals the output of the real scripts.
"""

from __future__ import annotations

import re
from functools import cache
from string import Template

from pghalab.lab.image.sources import IMAGE_FOLDER, ROOT
from pghalab.lab.types import Lab, Node

_WRITTEN_TEXT = re.compile(r"write_file [^\n]*<<END\n(.*?)^END$", re.DOTALL | re.MULTILINE)


@cache
def _read_templates(script: str) -> list[str]:
    """Return the template of each file that a script can write, with its shell variables unexpanded."""
    return _WRITTEN_TEXT.findall((IMAGE_FOLDER / ROOT / script).read_text(encoding="utf-8"))


def _name_members(lab: Lab, *, aliases: bool) -> dict[str, str]:
    """Return the name of each node's etcd member."""
    return {name: f"etcd{number}" if aliases else name for number, name in enumerate(lab.nodes, 1)}


def render_etcd_yaml(lab: Lab, node: Node, *, aliases: bool = False) -> str:
    """Return what `/etcdSetup.sh -y` writes.

    `aliases` is its option `-e`, which names the etcd members `etcd1`, `etcd2` and so on, instead of after their nodes.
    """
    members = _name_members(lab, aliases=aliases)
    hosts = members if aliases else {name: other.address for name, other in lab.nodes.items()}
    etcd_yaml, _, _ = _read_templates("etcdSetup.sh")
    return Template(etcd_yaml).substitute(
        name=members[node.name],
        initial_cluster=",".join(f"{members[name]}=http://{hosts[name]}:2380" for name in lab.nodes),
        peer_url=f"http://{hosts[node.name]}:2380",
        client_url=f"http://{hosts[node.name]}:2379",
        listen_peers=f"http://{node.address}:2380",
        listen_clients=f"http://{node.address}:2379,http://localhost:2379",
    )


def render_patroni_yaml(lab: Lab, node: Node, *, aliases: bool = False) -> str:
    """Return what `/patroniSetup.sh` writes; `aliases` is the option `-e` of `/etcdSetup.sh`."""
    _, _, patroni_vars = _read_templates("etcdSetup.sh")
    (patroni_yaml,) = _read_templates("patroniSetup.sh")
    password = lab.password.replace("'", "''")
    return Template(patroni_yaml).substitute(
        dict(re.findall(r'(\w+)="(.*)"', patroni_vars)),
        NODE_NAME=node.name,
        hosts="".join(f"\n    - {member}:2379" for member in _name_members(lab, aliases=aliases).values()),
        network=f"{lab.subnet}.0/24",
        auth=lab.auth_method,
        password=f"'{password}'",
        password_encryption="\n        password_encryption: md5" if lab.auth_method == "md5" else "",
    )
