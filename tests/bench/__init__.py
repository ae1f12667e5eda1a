from pghalab.lab.host import environment

# Some consoles are measured in this process, without the command line that does this. The bare app inherits it.
environment.prepare_textual()
