"""A measured figure and its limit."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Figure:
    name: str
    value: float
    unit: str
    limit: float | None
    details: str = ""

    @property
    def is_exceeded(self):
        return self.limit is not None and self.value > self.limit

    def __str__(self):
        verdict = "no limit" if self.limit is None else f"at most {self.limit}"
        if self.is_exceeded:
            verdict += "  EXCEEDED"
        return f"{self.name:<42} {self.value:6.3g} {self.unit}, {verdict}  {self.details}"


def compare(name, value, baseline, unit, *, limit):
    """Return the ratio of a value to a baseline of the same run, which depends little on the machine."""
    return Figure(name, value / baseline, "x", limit, f"{value:.3g} / {baseline:.3g} {unit}")
