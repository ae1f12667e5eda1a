"""The base class of the apps other than the console, such as the presenter's notes and the dashboard of a class."""

from __future__ import annotations

import os

from textual.events import Event, Key

from pghalab import keymap
from pghalab.keymap import Keymap
from pghalab.screens import shutdown
from pghalab.screens.ambiguous_keys import resolve_key
from pghalab.screens.console_driver import ConsoleDriver
from pghalab.screens.root_app import RootApp
from pghalab.theme import DARK, LIGHT


class CompanionApp(RootApp):
    """An app with the console's themes and the user's key bindings."""

    ENABLE_COMMAND_PALETTE = False

    def __init__(self) -> None:
        super().__init__(driver_class=ConsoleDriver)
        self.user_keymap: Keymap = {}
        """The user's custom key bindings, by action id."""
        for theme in (DARK, LIGHT):
            self.register_theme(theme)
        self.animation_level = "none"
        theme_name = os.environ.get("TEXTUAL_THEME", "")
        self.theme = theme_name if theme_name in self.available_themes else DARK.name

    def on_load(self) -> None:
        """Load the user's key bindings."""
        self.user_keymap, _ = keymap.load()
        self.set_keymap({name: ",".join(keys) for name, keys in self.user_keymap.items()})

    def on_mount(self) -> None:
        """Restore the terminal when the program is terminated by a signal."""
        if not self.is_headless:
            shutdown.listen(self, self.leave)

    async def on_event(self, event: Event) -> None:
        """Resolve ambiguous key events, such as Alt versus Escape, as the console does."""
        if isinstance(event, Key) and not event.is_forwarded:
            for key in resolve_key(event, self.screen, self.user_keymap):
                await super().on_event(key)
        else:
            await super().on_event(event)

    def leave(self, code: int) -> None:
        """Exit with this status."""
        shutdown.exit_if_terminal_closed(self, code)
        self.exit(return_code=code)
