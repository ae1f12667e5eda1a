"""Each locked package installs without a compiler on each machine that docs/install.md promises."""

import re
import tomllib
from dataclasses import dataclass

import pytest
from packaging.markers import Marker
from packaging.requirements import Requirement
from packaging.tags import compatible_tags, cpython_tags, mac_platforms, parse_tag

from scripts.wheel_tags import HOST_LOCKS, IMAGE_LOCKS, IMAGE_PYTHON, read_pins, read_record
from tests.support.host.python_versions import NEXT_PYTHON, PYTHONS
from tests.support.paths import ROOT

GLIBC = 28
MACOS = 13
"""The oldest systems that are checked: glibc 2.28, and the first macOS on which scripts/pins.py keeps pyghostty."""
SOURCE_ONLY = {"etcd3", "python-etcd", "ydiff"}
"""Packages without any wheel. Only list pure Python that the locked setuptools builds: there are no other tools."""


@dataclass(frozen=True)
class Machine:
    system: str
    processor: str
    python: str

    def __str__(self):
        return f"{self.system} {self.processor}, Python {self.python}"

    def matches(self, marker):
        """Return whether a requirement with this marker applies here."""
        environment = {
            "implementation_name": "cpython",
            "implementation_version": f"{self.python}.0",
            "os_name": "posix",
            "platform_machine": self.processor,
            "platform_python_implementation": "CPython",
            "platform_system": self.system.title(),
            "python_full_version": f"{self.python}.0",
            "python_version": self.python,
            "sys_platform": self.system,
        }
        return not marker or Marker(str(marker)).evaluate(environment)

    def list_tags(self):
        """Return the tags of the wheels that pip accepts here."""
        if self.system == "darwin":
            platforms = list(mac_platforms((MACOS, 0), self.processor))
        else:
            names = ["manylinux1", "manylinux2010", "manylinux2014", *(f"manylinux_2_{n}" for n in range(GLIBC + 1))]
            platforms = [f"{name}_{self.processor}" for name in names]
        version = tuple(map(int, self.python.split(".")))
        interpreter = "cp" + self.python.replace(".", "")
        return {*cpython_tags(version, [interpreter], platforms), *compatible_tags(version, interpreter, platforms)}


LINUX = [("linux", "x86_64"), ("linux", "aarch64")]
MACS = [("darwin", "x86_64"), ("darwin", "arm64")]
HOSTS = [Machine(*platform, python) for platform in LINUX + MACS for python in PYTHONS]
NODES = [Machine(*platform, IMAGE_PYTHON) for platform in LINUX]


def test_record_matches_the_lock_files():
    locked = {pin.key for lock in HOST_LOCKS + IMAGE_LOCKS for pin in read_pins(lock)}
    assert set(read_record()) == locked, "Record the wheels again: python3 scripts/wheel_tags.py"


def list_missing_wheels(lock, machines):
    record = read_record()
    accepted = {machine: machine.list_tags() for machine in machines}
    return [
        f"{pin.name} {pin.version}: {machine}"
        for pin in read_pins(lock)
        for machine, tags in accepted.items()
        if pin.name not in SOURCE_ONLY
        and machine.matches(pin.marker)
        and not any(parse_tag(text) & tags for text in record[pin.key])
    ]


@pytest.mark.parametrize("lock", HOST_LOCKS + IMAGE_LOCKS, ids=lambda lock: lock.name)
def test_locked_packages_have_wheels(lock):
    missing = list_missing_wheels(lock, NODES if lock in IMAGE_LOCKS else HOSTS)
    assert not missing, "These have no wheel. Limit them with a marker in pyproject.toml:\n" + "\n".join(missing)


def test_next_python_lacks_wheels():
    machines = [Machine(*platform, NEXT_PYTHON) for platform in LINUX + MACS]
    assert any(list_missing_wheels(lock, machines) for lock in HOST_LOCKS), "Raise NEWEST_PYTHON in scripts/common.sh."


@pytest.mark.parametrize("page", ["README.md", "docs/install.md", "docs/troubleshooting.md"])
def test_manual_names_the_supported_pythons(page):
    text = (ROOT / page).read_text(encoding="utf-8")
    assert set(re.findall(r"Python (3\.\d+) to (3\.\d+)", text)) == {(PYTHONS[0], PYTHONS[-1])}


def test_source_only_packages_have_no_wheel():
    assert {key.partition("==")[0] for key, tags in read_record().items() if not tags} >= SOURCE_ONLY


@pytest.mark.parametrize("lock", ["requirements.lock", "requirements-dev.lock"])
def test_each_machine_gets_one_allowed_version_of_each_dependency(lock):
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    pins = read_pins(ROOT / lock)
    for requirement in map(Requirement, project["dependencies"]):
        for machine in HOSTS:
            if machine.matches(requirement.marker):
                versions = [pin.version for pin in pins if pin.name == requirement.name and machine.matches(pin.marker)]
                assert len(versions) == 1 and versions[0] in requirement.specifier, f"{requirement.name}: {machine}"
