"""The one rule for wiping a lab: a command may delete only the data that it has created itself.

Each new volume gets its purpose as a label. Unlike a file in the state folder, a label is there from the first moment
of the data, survives a restore, and disappears with the data.
"""

from __future__ import annotations

from dataclasses import dataclass, replace

from pghalab.lab.host.files import write_atomic
from pghalab.lab.host.paths import state_dir
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.types import LabError

REMOVE_ADVICE = "Remove that lab: pghalab down -f"
"""For an owner that cannot use another lab."""
_UNLABELLED = {""}
"""The purposes of data that pghalab 0.6 or earlier has created."""
_EARLIER_STAMP = "prepared"
"""The file in which pghalab 0.5 and 0.6 saved the date of the data that they had created."""


@dataclass(frozen=True)
class LabOwner:
    """A command that replaces the data of its lab at every start."""

    purpose: str
    """The label of its volumes, and the first word in the names of its snapshots."""
    title: str
    """Completes "data that is not from …"."""
    refusal_advice: str = "Choose another lab with --lab, or remove this one: pghalab down -f"
    subnet: str = ""
    """For a new lab, because the first subnets are for the user's own labs."""
    earlier_marker: str = ""
    """The file with which earlier releases marked its lab. An empty one means that the saved date is final."""
    earlier_lab: str = ""
    """The lab that earlier releases reserved for it without such a file."""

    async def may_wipe(self, lab: LocalLab) -> bool:
        """Return whether the lab has no data other than this owner's; raises LabError."""
        purposes = await lab.data_purposes()
        if purposes == _UNLABELLED:
            return await self._has_created_earlier(lab)
        return purposes <= {self.purpose}

    async def claim(self, lab: LocalLab) -> None:
        """Make the lab's next data this owner's, and perhaps delete its last; raises LabError if it has other data."""
        if not await self.may_wipe(lab):
            raise LabError(
                f"The lab {lab.name} has data that is not from {self.title}, and {self.title} would delete it.",
                todo=self.refusal_advice,
            )
        purposes = await lab.data_purposes()
        settings = replace(lab.settings, purpose=self.purpose)
        if self.subnet and not purposes and settings.origin == "defaults":
            settings = replace(settings, subnet=self.subnet)
        await lab.configure(settings)
        if purposes == _UNLABELLED:
            await self._remove_earlier_data(lab)

    async def _has_created_earlier(self, lab: LocalLab) -> bool:
        """Return whether data without a label is this owner's. A marker is not enough, because it outlives its lab."""
        folder = state_dir(lab.name)
        marker = folder / self.earlier_marker
        if self.earlier_marker and not marker.is_file():
            return False
        stamp = folder / _EARLIER_STAMP
        created = await lab.data_created()
        if created and stamp.is_file() and stamp.read_bytes() == created.encode():
            return True
        may_lack_date = marker.stat().st_size > 0 if self.earlier_marker else lab.name == self.earlier_lab
        # Snapshots are removed with their lab.
        return may_lack_date and any(saved.name.startswith(f"{self.purpose}-") for saved in await lab.snapshots())

    async def _remove_earlier_data(self, lab: LocalLab) -> None:
        """Remove the volumes, because only new ones can get a label. The snapshots stay."""
        marker = state_dir(lab.name) / self.earlier_marker
        # The date changes with the first volume that is removed, and the user may interrupt after that.
        if self.earlier_marker and not marker.stat().st_size:
            write_atomic(marker, "running")
        await lab.rm()
        await lab.rmvolumes()
