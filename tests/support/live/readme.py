"""A reader of the README that `pghalab export --real` writes, and the machines that follow it."""

from __future__ import annotations

import json
import re
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace

# Places in the README that are not machines of the cluster.
COMPUTER = "your computer"
APPLICATION = "the application's machine"
TAKEOVER = "Take over an existing server"
"""The section that only machines with such a server follow."""
SWITCHOVER = "Switch over"


@dataclass(frozen=True)
class Block:
    """Commands of the README, the places that run them, and what the last one prints."""

    places: tuple[str, ...]
    commands: str
    expected: tuple[tuple[int, str], ...] = ()
    """Pairs of a text and how often it appears; 0 for at least once."""
    section: str = ""
    in_turn: bool = False
    """The places run it one after another, the leader last."""
    before_leader: tuple[Block, ...] = ()
    """The blocks that make the leader a replica before its turn."""


def read_blocks(readme: str) -> list[Block]:
    """Return the commands of the README in order. `On NAME and NAME:` precedes them, and `Expected:` follows."""
    blocks: list[Block] = []
    places: tuple[str, ...] = ()
    section = ""
    in_turn = False
    for text in readme.split("\n\n"):
        if match := re.fullmatch(r"#+ (?:\d+\. )?([^\n]+)", text):
            section = match[1]
        elif match := re.fullmatch(r"On ([^\n]+?)(, one after another)?:", text):
            places = tuple(re.split(r", | and ", match[1]))
            in_turn = bool(match[2])
        elif text.startswith("    "):
            if places:
                commands = "\n".join(line.removeprefix("    ") for line in text.splitlines())
                block = Block(places, commands, section=section, in_turn=in_turn)
                if in_turn and "systemctl stop patroni" in commands:
                    block = replace(block, before_leader=tuple(one for one in blocks if one.section == SWITCHOVER))
                blocks.append(block)
            places = ()
        elif text.startswith("Expected:"):
            found = re.findall(r"(?:(\d+) )?`([^`]+)`", text)
            blocks[-1] = replace(blocks[-1], expected=tuple((int(number or 0), words) for number, words in found))
    return blocks


class Follower:
    """Machines that run blocks of the README."""

    patience = 600
    """Seconds for the expected output of a block."""

    def run(self, name, commands, folder="/root"):
        """Return the exit status and the output of commands that root runs in a login shell."""
        raise NotImplementedError

    def must_run(self, name, commands, folder="/root"):
        """Run commands that have to succeed, and return their output."""
        status, printed = self.run(name, commands, folder)
        assert status == 0, f"{name}: {commands}\n{printed}"
        return printed

    def follow(self, block, folders):
        """Run a block on its machines; `folders` has pairs of machine and folder by place."""
        if not block.in_turn:
            with ThreadPoolExecutor() as pool:
                list(pool.map(lambda place: self._follow(block, *folders[place]), block.places))
            return
        leader = self.find_leader(block.places[0])
        for place in sorted(block.places, key=lambda place: place == leader):
            if place == leader and block.before_leader:
                for earlier in block.before_leader:
                    self.follow(earlier, folders)
                assert self.find_leader(place) != place
            self._follow(block, *folders[place])

    def find_leader(self, name):
        """Return the name of the leader, as Patroni on this machine reports it."""
        members = json.loads(self.must_run(name, "patronictl list -f json 2> /dev/null"))
        return next((member["Member"] for member in members if member["Role"] == "Leader"), "")

    def _follow(self, block, name, folder):
        # The last command is repeated until it prints what the README promises.
        first, last = re.fullmatch(r"(?s)(.*?)((?:[^\n]*\\\n)*[^\n]+)", block.commands).groups()
        began = time.monotonic()
        if first:
            self._show(name, first, *self.run(name, first, folder))
        old_leader = self.find_leader(name) if "patronictl switchover" in last else ""
        while True:
            status, printed = self.run(name, last, folder)
            if old_leader and "status unknown" in printed:
                self._show(name, last, status, printed)
                self._wait_for_new_leader(name, old_leader)
                return
            missing = [words for number, words in block.expected if not _appears(printed, number, words)]
            if (status == 0 and not missing) or time.monotonic() - began > self.patience:
                break
            time.sleep(1)
        self._show(name, last, status, printed)
        assert not missing, f"{name}: {last}\n{printed}\nExpected: {missing}"

    def _wait_for_new_leader(self, name, old_leader):
        """Wait as the README says after `status unknown`, instead of switching again."""
        deadline = time.monotonic() + self.patience
        while self.find_leader(name) in ("", old_leader):
            assert time.monotonic() < deadline, f"no server has replaced {old_leader}"
            time.sleep(1)

    def _show(self, name, commands, status, printed):
        print(f"{time.strftime('%T')} {name}\n{commands}\n{printed}")
        assert status == 0, f"{name}: {commands}\n{printed}"


def _appears(printed, number, words):
    count = len(re.findall(rf"(?<!\w){re.escape(words)}", printed))
    return count == number if number else count > 0
