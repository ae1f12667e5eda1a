"""The full-screen view of a node's live log."""

from __future__ import annotations

from typing import ClassVar

from textual import work
from textual.app import ComposeResult
from textual.binding import BindingType
from textual.content import Content

from pghalab.cluster.polling import ServiceName
from pghalab.course.checks.probe import LABELS
from pghalab.lab.types import Lab
from pghalab.redact import Secrets
from pghalab.screens.base import ConsoleScreen
from pghalab.session.live_log import LiveLog
from pghalab.session.output_buffer import OutputBuffer
from pghalab.theme import QUIET, WARN
from pghalab.widgets.common import StableStatic
from pghalab.widgets.keys import KeyLine, bindings
from pghalab.widgets.lesson.output import OutputView
from pghalab.widgets.text import plain

SERVICES: tuple[ServiceName, ...] = ("patroni", "etcd", "postgres")
REPAINT_SECONDS = 0.2
"""A busy log has more lines than the screen could paint one by one."""


class LiveLogScreen(ConsoleScreen):
    """Follows the log of one service on one node. Keys select another service or node."""

    DEFAULT_CSS = """
    LiveLogScreen #head { height: 1; background: $panel; padding: 0 1; text-wrap: nowrap; text-overflow: ellipsis; }
    LiveLogScreen OutputView { height: 1fr; max-height: 100%; }
    """
    BINDINGS: ClassVar[list[BindingType]] = bindings("live-log")

    def __init__(self, lab: Lab, node: str, service: ServiceName) -> None:
        super().__init__()
        self._lab_nodes = list(lab.nodes.values())
        self._secrets = Secrets([lab.password])
        self._live_log = LiveLog(lab.nodes[node], service, self._secrets)
        self._painted: tuple[OutputBuffer, int] | None = None
        """The buffer on the screen, and the number of its pieces at that time."""

    def compose(self) -> ComposeResult:
        """Create the title, the text and the key bar."""
        yield StableStatic("", id="head")
        yield OutputView()
        yield KeyLine()

    def on_mount(self) -> None:
        """Follow the first log."""
        self.query_one(OutputView).focus()
        self._follow(self._live_log)
        self.set_interval(REPAINT_SECONDS, self._paint)

    def _follow(self, live_log: LiveLog) -> None:
        self._live_log = live_log
        self._read()
        self._paint()

    @work(exclusive=True, exit_on_error=False)
    async def _read(self) -> None:
        await self._live_log.run()

    def _paint(self) -> None:
        live_log = self._live_log
        title = plain(f"{LABELS[live_log.service]} on {live_log.node.name}  ", "bold")
        self.query_one("#head", StableStatic).set_text(title + self._describe_source())
        current = (live_log.buffer, live_log.buffer.pieces)
        if current != self._painted:
            self._painted = current
            self.query_one(OutputView).show(live_log.buffer.lines)

    def _describe_source(self) -> Content:
        live_log = self._live_log
        if live_log.node.link != "up":
            return plain("not live: the node does not answer", WARN)
        if live_log.path is None:
            return plain("reading…", QUIET)
        return plain(live_log.path, QUIET) if live_log.path else plain("no log file found", WARN)

    def action_next_service(self) -> None:
        """Follow the next service of this node."""
        index = SERVICES.index(self._live_log.service) + 1
        self._follow(LiveLog(self._live_log.node, SERVICES[index % len(SERVICES)], self._secrets))

    def action_change_node(self, by: int) -> None:
        """Follow this service on the next or the previous node."""
        nodes = self._lab_nodes
        index = nodes.index(self._live_log.node) + by
        self._follow(LiveLog(nodes[index % len(nodes)], self._live_log.service, self._secrets))

    def action_copy_text(self) -> None:
        """Copy the lines."""
        self.console.copy(self.query_one(OutputView).text, "the log")


def open_live_log(screen: ConsoleScreen, node: str = "") -> None:
    """Follow Patroni's log on a node, by default the leader. Where Patroni is not expected, follow etcd's."""
    state = screen.console.state
    if state.recorded:
        screen.show_notice("A recording has no live logs.")
        return
    if state.backend is None:
        screen.show_notice("The lab is not open yet.")
        return
    lab = state.backend.lab
    names = list(lab.nodes)
    node = next(name for name in (node, state.members.get("leader"), *names) if name in names)
    patroni = state.cluster.patroni.value
    has_patroni = patroni is not None and patroni.exists and node in names[: state.cluster.data_nodes]
    screen.app.push_screen(LiveLogScreen(lab, node, "patroni" if has_patroni else "etcd"))
