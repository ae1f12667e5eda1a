"""The browser for tests."""

import os
import shutil

import pytest

from tests.support.web.console_view import ConsoleView

NAMES = ("chromium-headless-shell", "chromium", "google-chrome", "chromium-browser")
PHONE = {"width": 390, "height": 844}
LAPTOP = {"width": 1280, "height": 800}


def chromium():
    """Return the path of a Chromium. Without one, skip the test, or fail if PGHALAB_REQUIRE_BROWSER is set."""
    for name in (os.environ.get("PGHALAB_CHROMIUM", ""), *NAMES):
        if name and (found := shutil.which(name)):
            return found
    message = "Chromium was not found. Install it, or set PGHALAB_CHROMIUM to its path."
    if os.environ.get("PGHALAB_REQUIRE_BROWSER"):
        pytest.fail(message, pytrace=False)
    pytest.skip(message)


class Browser:
    """A participant's browser, and what its terminal shows."""

    def __init__(self, context, errors):
        self.context = context
        self._errors = errors

    async def open(self, address):
        """Open a tab, and return it with its terminal."""
        page = await self.context.new_page()
        shown = ConsoleView((80, 24))
        page.on("pageerror", lambda error: self._errors.append(str(error)))
        page.report = lambda message: self._errors.append(message.text) if message.type == "error" else None
        page.on("console", page.report)

        def connected(socket):
            size = dict(part.split("=") for part in socket.url.partition("?")[2].split("&"))
            shown.start_again((int(size["width"]), int(size["height"])))
            socket.on("framereceived", lambda data: shown.write(data) if isinstance(data, bytes) else None)

        page.on("websocket", connected)
        await page.goto(address)
        return page, shown
