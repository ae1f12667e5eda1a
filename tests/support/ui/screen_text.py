"""Read the text that an app has painted."""


def lines(app):
    """Return the rows of the screen."""
    return ["".join(segment.text for segment in strip) for strip in app.screen._compositor.render_strips()]


def text(app):
    return "\n".join(lines(app))
