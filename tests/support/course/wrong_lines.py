"""Generate mistakes from etcd.yaml and patroni.yaml: each line outside `parameters`, wrong in each way."""

import re
from dataclasses import dataclass

LINE = re.compile(r"(?P<indent> *)(?P<dash>- )?(?:(?P<key>[\w-]+):(?: |$))?(?P<value>.*)")


@dataclass(frozen=True)
class WrongLine:
    kind: str
    number: int
    right: str
    wrong: str | None
    """None if the line is deleted."""
    key: tuple[str, ...]

    def apply(self, text):
        lines = text.splitlines()
        lines[self.number - 1 : self.number] = [] if self.wrong is None else [self.wrong]
        return "\n".join(lines) + "\n"

    def __str__(self):
        return f"{self.kind} {'.'.join(self.key)} (line {self.number})"


def list_wrong_lines(text, text_of_other_node):
    """Return all mistakes of a file. A few of the indentations mean the same in YAML."""
    mistakes = []
    parents = {}
    for number, (line, other) in enumerate(zip(text.splitlines(), text_of_other_node.splitlines(), strict=True), 1):
        if not line:
            continue
        parts = LINE.fullmatch(line)
        parents = {indent: name for indent, name in parents.items() if indent < parts["indent"]}
        is_parameter = "parameters" in parents.values()
        parents[parts["indent"]] = parts["key"] or parts["value"]
        if is_parameter:
            continue
        versions = {"deleted": None, "indented": f"  {line}", "outdented": line.removeprefix("  "), "copied": other}
        if parts["key"]:
            versions["misspelt"] = line.replace(parts["key"], misspell(parts["key"]), 1)
        if parts["value"]:
            versions["changed"] = line.removesuffix(parts["value"]) + change(parts["value"])
        key = tuple(parents.values())
        mistakes += [WrongLine(kind, number, line, wrong, key) for kind, wrong in versions.items() if wrong != line]
    return mistakes


def misspell(key):
    swapped = key.translate(str.maketrans("-_", "_-"))
    return key[:-1] if swapped == key else swapped


def change(value):
    """Return a value with another last number, or with one letter more."""
    if value in ("true", "false"):
        return "false" if value == "true" else "true"
    if re.search(r"\d", value):
        return re.sub(r"\d+(?=\D*$)", lambda number: str(int(number[0]) + 3), value)
    return re.sub(r"\w(?=\W*$)", r"\g<0>x", value)
