"""Write an author's course that extends the built-in one."""

DEFINITION = """id: acme
title: Rules of Acme
credit: Acme
extends: builtin
"""
LESSON = """---
id: {id}
title: Our rules
needs: [{needs}]
---
## Check the rules

```yaml step
id: {id}-check
kind: command
node: pgha1
command: echo rules
expect: rules
no_check: It only prints.
notes: |
  Asked: Why? Because.
```

## Read on
"""


def write_folder(folder, definition=DEFINITION, needs="replication", **more):
    folder.mkdir(exist_ok=True)
    (folder / "course.yaml").write_text(definition)
    (folder / "01-rules.md").write_text(LESSON.format(id="rules", needs=needs))
    for name, text in more.items():
        (folder / f"{name}.md").write_text(text)
    return folder
