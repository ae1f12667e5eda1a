"""The three Patroni settings that the "What if?" sandbox can change, and checks that they are in effect."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any, Final, Literal, get_args

from pghalab.cluster import etcd
from pghalab.cluster.data_dirs import PATRONI_MARKER_PATH
from pghalab.cluster.patroni import PREFIX, DcsState, parse_dcs
from pghalab.lab.types import Lab, LabError, Node
from pghalab.play.nodes import get_client, list_servers, run_command

SettingName = Literal["synchronous", "failsafe", "ttl"]
SETTING_NAMES: Final[tuple[SettingName, ...]] = get_args(SettingName)
NORMAL_TTL: Final = 30
SHORT_TTL: Final = 20
"""The smallest `ttl` that Patroni accepts."""
_TIMES: Final = {NORMAL_TTL: "-s loop_wait=10 -s retry_timeout=10", SHORT_TTL: "-s loop_wait=4 -s retry_timeout=7"}
"""Patroni needs `loop_wait + 2 * retry_timeout <= ttl`, and otherwise chooses other values itself."""


@dataclass(frozen=True, slots=True)
class Settings:
    """The values of `synchronous_mode`, `failsafe_mode` and `ttl`. The defaults are those of the course."""

    synchronous: bool = False
    failsafe: bool = False
    ttl: int = NORMAL_TTL

    def toggle(self, name: SettingName) -> Settings:
        """Return a copy with the named setting switched: a mode between on and off, `ttl` between 30 and 20 s."""
        if name == "synchronous":
            return replace(self, synchronous=not self.synchronous)
        if name == "failsafe":
            return replace(self, failsafe=not self.failsafe)
        return replace(self, ttl=SHORT_TTL if self.ttl == NORMAL_TTL else NORMAL_TTL)

    def format_value(self, name: SettingName) -> str:
        """Return `on`, `off` or `30 s`."""
        if name == "ttl":
            return f"{self.ttl} s"
        is_on = self.synchronous if name == "synchronous" else self.failsafe
        return "on" if is_on else "off"

    def list_differences(self, other: Settings) -> list[SettingName]:
        """Return the names of the settings whose value differs in `other`."""
        return [name for name in SETTING_NAMES if self.format_value(name) != other.format_value(name)]

    def describe_differences(self, other: Settings) -> str:
        """Return this object's values of the settings that differ in `other`: `failsafe on, ttl 20 s`."""
        return ", ".join(f"{name} {self.format_value(name)}" for name in self.list_differences(other))


def format_change(old: Settings, new: Settings) -> str:
    """Return the `patronictl edit-config` command that changes the settings from `old` to `new`."""
    options = []
    if new.synchronous != old.synchronous:
        options.append(f"-s synchronous_mode={json.dumps(new.synchronous)}")
    if new.failsafe != old.failsafe:
        options.append(f"-s failsafe_mode={json.dumps(new.failsafe)}")
    if new.ttl != old.ttl:
        options.append(f"-s ttl={new.ttl} {_TIMES[new.ttl]}")
    return f"patronictl edit-config {' '.join(options)} --force"


def parse_settings(config: Mapping[str, Any]) -> Settings:
    """Return the settings in Patroni's dynamic configuration, which the user can also edit in a shell."""
    dcs = DcsState(config=config)
    ttl = str(config.get("ttl"))
    seconds = max(int(ttl), SHORT_TTL) if ttl.isdecimal() else NORMAL_TTL
    return Settings(dcs.has_synchronous_mode, dcs.has_failsafe_mode, seconds)


async def fetch_settings(lab: Lab) -> tuple[Settings, set[SettingName]]:
    """Return the settings in etcd, and the names of those that are not in effect yet; raises LabError."""
    client = get_client(lab)
    servers = list_servers(lab)
    keys = await etcd.get_prefix(client, PREFIX)
    dcs = parse_dcs(keys)
    settings = parse_settings(dcs.config)
    pending: set[SettingName] = set()
    for applied in await asyncio.gather(*map(_fetch_applied, servers)):
        pending.update(settings.list_differences(applied))
    if _has_synchronous_replica(dcs) != settings.synchronous:
        pending.add("synchronous")
    # A leader without etcd asks the members in this key.
    failsafe_members = keys.get(f"{PREFIX}failsafe", "")
    if settings.failsafe and not all(f'"{server.name}"' in failsafe_members for server in servers):
        pending.add("failsafe")
    if not _fits_ttl(await etcd.fetch_lease_ttl(client, f"{PREFIX}leader"), settings.ttl):
        pending.add("ttl")
    return settings, pending


async def _fetch_applied(server: Node) -> Settings:
    """Return the settings that a server's Patroni has saved after it applied them."""
    text = await run_command(server, f"cat {PATRONI_MARKER_PATH}")
    try:
        return parse_settings(dict(json.loads(text)))
    except (ValueError, TypeError) as error:
        raise LabError(f"{PATRONI_MARKER_PATH} is damaged: {error}", node=server.name) from error


def _has_synchronous_replica(dcs: DcsState) -> bool:
    return bool(dcs.sync.get("sync_standby"))


def _fits_ttl(seconds_left: int | None, ttl: int) -> bool:
    """Return whether the time left on the leader key's lease matches `ttl`.

    Patroni renews the lease before a third of it has passed.
    """
    return seconds_left is not None and ttl * 2 / 3 <= seconds_left <= ttl
