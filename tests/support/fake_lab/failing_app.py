"""A small app for a terminal, which shows the pressed keys and fails on some of them."""

import asyncio
import signal
import sys

from textual.events import Key
from textual.widgets import Static

from pghalab.lab.host.log_file import setup_logging
from pghalab.screens.companion_app import CompanionApp


def fail(*_):
    raise RuntimeError("on purpose")


class FailingApp(CompanionApp):
    typed = ""

    def compose(self):
        yield Static("typed <>")

    def on_mount(self):
        process_message = self._driver.process_message

        def fail_on_key(message):
            if isinstance(message, Key) and message.key == "i":
                fail()
            process_message(message)

        self._driver.process_message = fail_on_key

    def on_key(self, event):
        match event.key:
            case "h":
                fail()
            case "w":
                self.run_worker(fail, thread=True)
            case "t":
                self.set_timer(0.01, fail)
            case "s":
                with self.suspend():
                    pass
            case "z":
                # A signal from outside could interrupt a write, and Textual's handler writes too.
                signal.raise_signal(signal.SIGTSTP)
                return
            case "f":
                self.run_worker(self.fail_in_shell(), exit_on_error=False)
            case "d":
                self.run_worker(self.crash_during_shell())
        self.typed += event.key
        self.query_one(Static).update(f"typed <{self.typed}>")

    async def fail_in_shell(self):
        with self.suspend():
            fail()

    async def crash_during_shell(self):
        with self.suspend(), self.batch_update():
            self.call_later(fail)
            await asyncio.Event().wait()


if __name__ == "__main__":
    setup_logging()
    app = FailingApp()
    app.run()
    sys.exit(app.return_code)
