"""`pghalab play` on a lab of another name, so that tests leave the user's own as it is."""

import sys

SHOP_IS_RUNNING = "rows/s"


def build_command(lab):
    """Return the command of a pghalab whose "What if?" uses this lab, also when a presentation opens it."""
    return [sys.executable, "-m", "tests.support.live.play_lab", lab]


def main(lab, *arguments):
    from pghalab import suggested_commands

    # Before the other modules import the name.
    suggested_commands.PLAY_LAB = lab
    from pghalab import cli
    from pghalab.presenter import play_process

    play_process.COMMAND = (*build_command(lab), "play")
    sys.argv[1:] = arguments
    return cli.main()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
