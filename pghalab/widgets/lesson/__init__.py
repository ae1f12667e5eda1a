"""The parts of a lesson's page: text, command, output, checks and questions."""
