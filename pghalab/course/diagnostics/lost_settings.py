"""Detect that an edit has deleted a whole section of the dynamic configuration, and find the version before that edit.

In a patch, a key without a value deletes everything below it, so one wrong indentation is enough. etcd keeps the
earlier versions of the key, which prove the loss and also repair it.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Sequence
from typing import Final

import yaml

from pghalab.cluster.patroni import PREFIX
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.config_files.setup_scripts import render_patroni_yaml
from pghalab.course.config_files.values import Key
from pghalab.course.diagnostics.base import DiagnosisContext, Symptom, cluster_config
from pghalab.course.diagnostics.config_keys import list_entries
from pghalab.course.diagnostics.etcd_repair import find_etcdctl, find_peer
from pghalab.course.diagnostics.fixes import PATRONICTL
from pghalab.image.node_programs.discovery import USE_LOCAL_ETCD
from pghalab.text import format_count

MAX_VERSIONS: Final = 20
"""The most versions that are read, because each needs a request."""
_KEY: Final = f"{PREFIX}config"
_READ_VERSIONS: Final = f"""{USE_LOCAL_ETCD}
revision=0
for _ in $(seq {MAX_VERSIONS}); do
  entry=$(etcdctl get {_KEY} --rev=$revision -w json |
    jq -er '.kvs[0] // empty | "\\(.mod_revision) \\(.value | @base64d | fromjson | tojson)"') || break
  printf '%s\\n' "$entry"
  revision=$((${{entry%% *}} - 1))
done"""
"""Prints the revision and the value of each version, the newest first."""
_VERSION: Final = re.compile(r"^(\d+) (\{.*\})$", re.MULTILINE)


async def settings_lost(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect a section that has none of the settings with which the tutorial creates it, although it once had them.

    The removal of single settings is not reported, because it is usually meant.
    """
    probe = context.probe
    config = await cluster_config(probe)
    present = dict(list_entries(config))
    emptied = [keys for keys in _list_created_sections(probe) if keys.isdisjoint(present)]
    if not config or not emptied:
        return []
    peer = find_peer(probe, await probe.etcd_view())
    _, output = await probe.command(peer, _READ_VERSIONS, user="postgres")
    for revision, text in _VERSION.findall(output):
        earlier = dict(list_entries(json.loads(text)))
        if all(keys <= earlier.keys() for keys in emptied):
            lost = sorted((key for key in earlier if key not in present), key=len)
            detail = f"{format_count(len(lost), 'setting')}, such as {'.'.join(lost[0])}"
            leader = await probe.leader()
            read = f"{await find_etcdctl(probe, leader)} get {_KEY} --rev={revision} --print-value-only"
            restore = f"{read} | {PATRONICTL} edit-config --replace - --force"
            return [Symptom((), detail, f"Run this as postgres on {leader.name}: {restore}")]
    return []


def _list_created_sections(probe: ClusterProbe) -> Iterator[set[Key]]:
    """Yield the keys of each section under `bootstrap.dcs` in the tutorial's patroni.yaml."""
    scripted = yaml.safe_load(render_patroni_yaml(probe.lab, probe.data_nodes()[0]))
    keys = [key for key, _ in list_entries(scripted["bootstrap"]["dcs"])]
    for section in dict.fromkeys(key[:-1] for key in keys):
        yield {key for key in keys if key[:-1] == section}
