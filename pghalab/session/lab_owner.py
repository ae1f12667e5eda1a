"""Protect the user's data: a command such as `pghalab drill` may wipe only lab data that it has created itself.

Data and snapshots record their owner in a string, the purpose. Restoring one of the user's snapshots makes the user the
owner of the data. A command that finds data of another owner either refuses the lab (`LabOwner.claim`) or saves an
undo point first (`undo.py`).

The purpose of data is a label of its volumes. Unlike a file in the state directory, a label exists from the creation of
the data, and disappears with the data.
"""

from __future__ import annotations

from dataclasses import dataclass, replace

from pghalab.lab.deploy.lifecycle import join_names
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.types import LabError

REMOVE_ADVICE = "Remove that lab: pghalab down -f"
"""The `refusal_advice` for a command that cannot use another lab."""
_UNLABELLED = {""}
"""The purposes of data from pghalab 0.6 or earlier, or from an exported file."""


@dataclass(frozen=True)
class LabOwner:
    """A command that replaces the data of its lab at every start."""

    purpose: str
    """The label of its volumes, and the first word in the names of its snapshots."""
    title: str
    """The command's name in error messages, where it completes "data that is not from …"."""
    refusal_advice: str = "Choose another lab with --lab, or remove this one: pghalab down -f"
    subnet: str = ""
    """The subnet for a new lab of this command, because the first subnets are for the user's own labs."""
    removes_snapshots: bool = False
    """Whether it deletes the lab's snapshots with the data."""

    async def may_wipe(self, lab: LocalLab) -> bool:
        """Return whether the lab has no data other than this owner's; raises LabError."""
        return await lab.data_purposes() <= {self.purpose}

    async def claim(self, lab: LocalLab) -> None:
        """Label the lab's future volumes with this owner; raises LabError if the lab has another owner's data."""
        purposes = await lab.data_purposes()
        if not await self.may_wipe(lab):
            raise LabError(self._describe_other_data(lab.name, purposes), fix=self.refusal_advice)
        if self.removes_snapshots:
            await self._require_no_users_snapshot(lab)
        settings = replace(lab.settings, purpose=self.purpose)
        if self.subnet and not purposes and settings.origin == "defaults":
            settings = replace(settings, subnet=self.subnet)
        await lab.configure(settings)

    def _describe_other_data(self, lab: str, purposes: set[str]) -> str:
        if purposes == _UNLABELLED:
            return (
                f"The lab {lab} has data that does not record who created it, and {self.title} would delete it. "
                "It is from pghalab 0.6 or earlier, or from an exported file."
            )
        return f"The lab {lab} has data that is not from {self.title}, and {self.title} would delete it."

    async def _require_no_users_snapshot(self, lab: LocalLab) -> None:
        names = [saved.name for saved in await lab.snapshots() if saved.belongs_to_user]
        if len(names) == 1:
            what = f"your snapshot {names[0]}, and {self.title} would delete it"
        elif names:
            what = f"your snapshots {join_names(names)}, and {self.title} would delete them"
        else:
            return
        raise LabError(f"The lab {lab.name} has {what}.", fix=self.refusal_advice)
