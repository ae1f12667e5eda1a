"""Report a session's status, as a participant's console does for its class."""

from pghalab.classroom.status.messages import NAME
from pghalab.classroom.status.reporter import StatusReporter


class Clock:
    now = 1000.0

    def __call__(self):
        return self.now


def reporting(session):
    reporter = StatusReporter(session, Clock())
    session.ipc_server.add_handler(NAME, reporter.serve_client)
    return reporter
