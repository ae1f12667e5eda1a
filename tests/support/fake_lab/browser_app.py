"""A small app for the tests of participants' consoles."""

import io

from textual.app import App
from textual.widgets import Static


class BrowserApp(App):
    """Shows its size and the keys that were pressed; some of them do more."""

    typed = shown_size = ""

    def compose(self):
        yield Static("", id="seen")

    def on_resize(self, event):
        self.shown_size = f"{event.size.width}x{event.size.height}"
        self.show()

    def show(self):
        self.query_one(Static).update(f"{self.shown_size} typed <{self.typed}>")

    def on_key(self, event):
        self.typed += event.character if event.is_printable else event.key
        self.show()
        match event.character:
            case "c":
                self.copy_to_clipboard("copied text, ä")
            case "d":
                self.deliver_text(io.StringIO("x" * 200_000), save_filename="long.txt")
            case "e":
                self.exit()


if __name__ == "__main__":
    BrowserApp().run()
