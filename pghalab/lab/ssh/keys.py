"""The console's SSH key pair, and the pinned host keys of the nodes."""

from __future__ import annotations

import contextlib
import logging
import os
import tempfile
from collections.abc import Iterable
from pathlib import Path

from pghalab.codec import from_json
from pghalab.lab.host.files import (
    NewerFile,
    format_versioned,
    read_text,
    read_versioned,
    rename_damaged,
    unusable_file,
    write_atomic,
)

KEY_NAME = "console_ed25519"
PINS_NAME = "host-keys.json"
PINS_VERSION = 2

_log = logging.getLogger(__name__)


def ensure_console_key(folder: Path) -> str:
    """Return the text of the public key, and create the private key if it is missing.

    A private key that others can read gets mode 0600. A damaged key is renamed and replaced, and other code installs
    the new one on the nodes through the container engine. Raises LabError.
    """
    private = folder / KEY_NAME
    try:
        folder.mkdir(parents=True, exist_ok=True, mode=0o700)
        if os.path.lexists(private) and _public_text(private) is None:
            _log.warning("%s is damaged and was renamed to %s", private, rename_damaged(private).name)
        if not private.exists():
            _make_key(private)
        if private.stat().st_mode & 0o077:
            _log.warning("%s was readable by other users; its mode was reset to 0600", private)
            private.chmod(0o600)
        return _public_text(private) or ""
    except OSError as error:
        raise unusable_file(private, error) from error


def _make_key(private: Path) -> None:
    """Create the private key, unless another console creates it at the same time."""
    import asyncssh

    key = asyncssh.generate_private_key("ssh-ed25519", comment="pghalab")
    handle, name = tempfile.mkstemp(prefix=f".{private.name}.", dir=private.parent)  # mode 0600 from the start
    try:
        with os.fdopen(handle, "wb") as file:
            file.write(key.export_private_key("openssh"))
            file.flush()
            os.fsync(file.fileno())
        with contextlib.suppress(FileExistsError):
            private.hardlink_to(name)
    finally:
        Path(name).unlink()


def public_key(folder: Path) -> str | None:
    """Return the console's public key from `folder`, or None if there is no valid key; raises LabError."""
    try:
        return _public_text(folder / KEY_NAME)
    except FileNotFoundError:
        return None
    except OSError as error:
        raise unusable_file(folder / KEY_NAME, error) from error


def _public_text(private: Path) -> str | None:
    import asyncssh

    try:
        key = asyncssh.import_private_key(read_text(private))
    except (asyncssh.KeyImportError, asyncssh.KeyEncryptionError, ValueError):
        return None
    return key.export_public_key("openssh").decode("ascii").strip()


def is_public_key(text: str) -> bool:
    """Whether a text is a valid public key."""
    import asyncssh

    try:
        asyncssh.import_public_key(text)
    except (asyncssh.KeyImportError, ValueError):
        return False
    return True


class PinnedHostKeys:
    """The trusted SSH host keys by container ID, stored in a JSON file. With `read_only`, new pins stay in memory."""

    def __init__(self, folder: Path, *, read_only: bool = False) -> None:
        self._path = folder / PINS_NAME
        self._read_only = read_only
        self._unsaved_pins: dict[str, str] = {}
        self.notices: list[str] = []
        """Messages for the user, such as a damaged file that was renamed."""

    def get(self, container_id: str) -> str | None:
        """Return the pinned host key of a container, or None; raises LabError."""
        return self._unsaved_pins.get(container_id) or self._read().get(container_id)

    def set(self, container_id: str, public_key: str) -> None:
        """Pin a container's host key; raises LabError."""
        if self._read_only:
            self._unsaved_pins[container_id] = public_key.strip()
            return
        pins = self._read()
        if pins.get(container_id) != public_key.strip():
            self._write({**pins, container_id: public_key.strip()})

    def keep_only(self, container_ids: Iterable[str]) -> None:
        """Remove the pinned keys of all containers except these; raises LabError."""
        ids = set(container_ids)
        pins = self._read()
        remaining = {name: key for name, key in pins.items() if name in ids}
        if remaining != pins:
            self._write(remaining)

    def _read(self) -> dict[str, str]:
        try:
            data = read_versioned(self._path, PINS_VERSION)
            # Version 1 has only the pins.
            pins = data if data.pop("version") == 1 else data.get("pins")
            return dict(from_json(dict[str, str], pins))
        except FileNotFoundError:
            return {}
        except (OSError, NewerFile) as error:
            raise unusable_file(self._path, error) from error
        except ValueError as error:
            _log.warning("%s cannot be used: %s", self._path, error)
        if self._read_only:
            return {}
        try:
            new_path = rename_damaged(self._path)
        except OSError as error:
            raise unusable_file(self._path, error) from error
        self.notices.append(
            f"{self._path} was damaged and was renamed to {new_path.name}. The host keys are read again."
        )
        _log.warning(self.notices[-1])
        return {}

    def _write(self, pins: dict[str, str]) -> None:
        try:
            write_atomic(self._path, format_versioned(PINS_VERSION, {"pins": pins}))
        except OSError as error:
            raise unusable_file(self._path, error) from error
