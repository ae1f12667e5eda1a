"""The example lessons in the pages for authors."""

import re

from tests.support.paths import ROOT

PAGE = ROOT / "docs/reference/course-format.md"
GUIDE = ROOT / "docs/lessons.md"
_LESSON = re.compile(r"^````markdown\n(---\n.*?)^````$", re.DOTALL | re.MULTILINE)
EXAMPLES = [example for page in (GUIDE, PAGE) for example in _LESSON.findall(page.read_text(encoding="utf-8"))]


def write_night_course(folder):
    """Write the two files of "Write a night" into a new folder, and return the folder."""
    section = PAGE.read_text(encoding="utf-8").partition("\n## Write a night\n")[2]
    folder.mkdir()
    (folder / "course.yaml").write_text(re.search(r"^```yaml\n(.*?)^```$", section, re.DOTALL | re.MULTILINE)[1])
    (folder / "01-night.md").write_text(EXAMPLES[-1], encoding="utf-8")
    return folder
