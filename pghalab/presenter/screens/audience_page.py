"""Start and stop the web page on which the audience follows a lesson."""

from __future__ import annotations

from collections.abc import Sequence

from textual.app import ComposeResult
from textual.containers import Horizontal, Vertical
from textual.widgets import Static

from pghalab.lab.types import LabError
from pghalab.presenter.audience.address import is_local_url
from pghalab.presenter.screens.app import PresentingApp
from pghalab.screens.dialogs import BOX_CSS, Choose, Confirm
from pghalab.suggested_commands import complete_commands
from pghalab.theme import ACCENT, QUIET, WARN
from pghalab.widgets.qr_code import render_qr_code
from pghalab.widgets.text import plain

LOCAL = "127.0.0.1"
NETWORK = "0.0.0.0"
_WARNING = (
    "Anyone with the address can then read the page: the steps, their commands and output, and the state of the "
    "cluster. It is not encrypted. Passwords and keys are removed. Open it to the network?"
)
_LOCAL_ONLY = "Only this machine can open it, so phones cannot. For them, run: pghalab serve --listen 0.0.0.0"
_SERVED_ELSEWHERE = "Another terminal is serving this page. To stop it, press Ctrl+C there."


class PageAddress(Choose):
    """Shows the URL of the audience's page and its QR code, also on a projector."""

    DEFAULT_CSS = (
        BOX_CSS
        + """
    .box { padding: 0 2; max-height: 100%; }
    .box Horizontal, .box Vertical { height: auto; width: 1fr; }
    .box #code { width: auto; margin: 0 3 0 0; }
    .box #elsewhere { margin: 1 0 0 0; }
    """
    )

    def __init__(self, addresses: Sequence[str], *, can_stop: bool) -> None:
        """`can_stop` is False for a page that this console has not started."""
        choices = [("close", "Continue"), ("copy", "Copy the address")]
        if can_stop:
            choices.append(("end", "Stop the page"))
        super().__init__("Follow this lesson in your browser", choices)
        self._addresses = addresses
        self._can_stop = can_stop

    def compose(self) -> ComposeResult:
        """Create the URL at full width, and below it the QR code beside the dialog's list of options."""
        with Vertical(classes="box"):
            yield Static(plain(" or ".join(self._addresses), f"bold {ACCENT}"))
            is_local = is_local_url(self._addresses[0])
            if is_local:
                yield Static(plain(complete_commands(_LOCAL_ONLY), WARN))
            with Horizontal():
                if not is_local:
                    yield Static(render_qr_code(self._addresses[0]), id="code")
                with Vertical():
                    yield from self.compose_choices()
                    if not self._can_stop:
                        yield Static(plain(_SERVED_ELSEWHERE, QUIET), id="elsewhere")


async def control_page(app: PresentingApp) -> None:
    """Start the audience's page unless one is running, show its URL, and stop it on request; raises LabError."""
    process = app.page_process
    if app.session.state.read_only:
        raise LabError(
            "Only the console that controls the lab can serve the audience's page.", fix="Press `T` to take control."
        )
    addresses = _find_addresses(app) or await _start_page(app)
    if not addresses:
        return
    choice = await app.push_screen_wait(PageAddress(addresses, can_stop=bool(process.addresses)))
    if choice == "copy":
        app.copy(addresses[0], "the address")
    elif choice == "end":
        await process.stop()
        app.notify("The audience's page is stopped.", markup=False)


def _find_addresses(app: PresentingApp) -> tuple[str, ...]:
    """Return the URLs of the server that this console started, or else of a connected `pghalab serve`, or none."""
    if app.page_process.addresses:
        return app.page_process.addresses
    address = app.session.state.page_address
    return (address,) if address else ()


async def _start_page(app: PresentingApp) -> tuple[str, ...]:
    """Ask who can open the page, and start it. Return its URLs, or none if the presenter declines."""
    choices = (
        (LOCAL, "On this machine only"),
        (NETWORK, "In the network: for anyone with the address, unencrypted"),
    )
    address = await app.push_screen_wait(Choose("Serve a page on which the audience follows the lesson", choices))
    if address is None:
        return ()
    if address == NETWORK and not await app.push_screen_wait(Confirm(_WARNING, "Open", danger=True)):
        return ()
    return await app.page_process.start(address)
