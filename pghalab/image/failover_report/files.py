"""Read log files, directories and archives as blocks of UTF-8 lines. Archives are streamed, never extracted."""

import codecs
import importlib
import io
import json
import os
import re
import shutil
import sys
import tarfile
import tempfile
import zipfile
import zlib
from pathlib import Path
from typing import IO, Any, Dict, Iterable, Iterator, List, NamedTuple, Optional, Tuple

BLOCK_BYTES = 256 * 1024
MAX_NESTING_LEVELS = 4
_COMPRESSIONS = {b"\x1f\x8b": "gzip", b"BZh": "bz2", b"\xfd7zXZ": "lzma"}
_UNREADABLE = {
    b"\x28\xb5\x2f\xfd": "compressed with zstd. Unpack it with `zstd -d`",
    b"\x04\x22\x4d\x18": "compressed with lz4. Unpack it with `lz4 -d`",
    b"7z\xbc\xaf": "a 7z archive. Unpack it first",
    b"Rar!": "a RAR archive. Unpack it first",
    b"LPKSHHRH": "a binary journal. Convert it with `journalctl --file`",
    b"PK\x03\x04": "a zip file inside another archive. Unpack the outer one first",
}
_JOURNAL_FIELD = re.compile(rb" *(__REALTIME_TIMESTAMP|_HOSTNAME|SYSLOG_IDENTIFIER|MESSAGE)=(.*)")


class Input(NamedTuple):
    """A file or a pipe to read, with the node from its `NODE=FILE` argument. `spool` is a pipe's temporary copy."""

    node: str
    name: str
    spool: Optional[IO[bytes]] = None


class Member(NamedTuple):
    """One log: a plain file, or a member of an archive. If `stream` is None, `problem` has the reason."""

    name: str
    stream: Optional["io.BufferedReader"]
    is_packed: bool = False
    problem: str = ""


class UnreadableError(Exception):
    """The rest of a log cannot be read. The message has the reason."""


def list_inputs(arguments: Iterable[str]) -> List[Input]:
    """Return the files of the command line, and those in its folders; raises OSError if one is missing."""
    inputs = []
    for argument in arguments:
        node = ""
        name = argument
        if not Path(argument).exists() and "=" in argument:
            node, _, name = argument.partition("=")
        path = Path(name)
        if name == "-":
            inputs.append(Input(node, "stdin", _spool(sys.stdin.buffer)))
        elif path.is_dir():
            inputs += [Input(node, str(below)) for below in _list_folder(name)]
        else:
            with path.open("rb") as stream:
                inputs.append(Input(node, name, None if path.is_file() else _spool(stream)))
    return inputs


def _list_folder(folder: str) -> List[Path]:
    paths: List[Path] = []
    errors: List[OSError] = []
    # A folder that cannot be read stays in the list, so that the report names it.
    for parent, folders, names in os.walk(folder, onerror=errors.append):
        paths += [Path(parent, name) for name in names]
        paths += [Path(parent, name) for name in folders if Path(parent, name).is_symlink()]
    return sorted(paths + [Path(error.filename) for error in errors])


def _spool(pipe: IO[bytes]) -> IO[bytes]:
    """Copy a pipe into an anonymous temporary file and return that, because each log is read more than once."""
    copy = tempfile.TemporaryFile()  # noqa: SIM115
    shutil.copyfileobj(pipe, copy)
    copy.flush()
    return copy


def open_members(source: Input) -> Iterator[Member]:
    """Yield the logs in a file. Each stream is valid until the next one is yielded."""
    try:
        path = Path(source.name)
        if not source.spool and not path.is_file():
            yield Member(source.name, None, problem="not a regular file, or no permission to read it")
            return
        with os.fdopen(os.dup(source.spool.fileno()), "rb") if source.spool else path.open("rb") as stream:
            stream.seek(0)
            if stream.peek(4).startswith(b"PK\x03\x04"):
                with zipfile.ZipFile(stream) as archive:
                    for entry in archive.infolist():
                        if not entry.is_dir():
                            yield from _unpack(f"{source.name}/{entry.filename}", archive.open(entry), 1)
            else:
                yield from _unpack(source.name, stream, 0)
    except _list_read_errors() as error:
        yield Member(source.name, None, problem=f"cannot be read to its end: {error}")


def _list_read_errors() -> Tuple[Any, ...]:
    # Python can be built without lzma. zipfile raises RuntimeError for a password or an unknown compression.
    lzma_error = getattr(sys.modules.get("lzma"), "LZMAError", OSError)
    return OSError, EOFError, ImportError, RuntimeError, zlib.error, tarfile.TarError, zipfile.BadZipFile, lzma_error


def _unpack(name: str, raw: Any, depth: int) -> Iterator[Member]:
    stream = io.BufferedReader(raw) if depth else raw
    head = stream.peek(512)
    module = next((module for magic, module in _COMPRESSIONS.items() if head.startswith(magic)), "")
    problem = next((problem for magic, problem in _UNREADABLE.items() if head.startswith(magic)), "")
    if depth > MAX_NESTING_LEVELS:
        yield Member(name, None, problem="too many archives inside each other")
    elif module:
        yield from _unpack(name, importlib.import_module(module).open(stream), depth + 1)
    elif head[257:262] == b"ustar":
        with tarfile.open(fileobj=stream, mode="r|") as archive:
            for entry in archive:
                if entry.isfile():
                    yield from _unpack(f"{name}/{entry.name}", archive.extractfile(entry), depth + 1)
                elif not entry.isdir():
                    yield Member(f"{name}/{entry.name}", None, problem="not a regular file")
    elif problem or not head:
        yield Member(name, None, problem=problem or "empty")
    else:
        yield Member(name, stream, is_packed=depth > 0)


def read_blocks(member: Member, offsets: Optional[List[int]] = None) -> Iterator[Tuple[int, bytes]]:
    """Yield blocks of whole lines, each after its byte offset in the UTF-8 text; raises UnreadableError.

    With `offsets` from an earlier pass, only the blocks that begin there are yielded.
    """
    stream = member.stream
    assert stream is not None
    try:
        blocks = _convert(stream)
        if blocks is None and offsets is not None and not member.is_packed:
            for offset in offsets:
                stream.seek(offset)
                yield offset, _read_block(stream)
            return
        if blocks is None:
            blocks = iter(lambda: _read_block(stream), b"")
        selected = set(offsets or ())
        offset = 0
        for block in blocks:
            if offsets is None or offset in selected:
                yield offset, block
            offset += len(block)
            if offsets and offset > offsets[-1]:
                return
    except _list_read_errors() as error:
        raise UnreadableError(f"cannot be read to its end: {error}") from error


def _read_block(stream: IO[bytes]) -> bytes:
    return stream.read(BLOCK_BYTES) + stream.readline(BLOCK_BYTES)


def _convert(stream: "io.BufferedReader") -> Optional[Iterator[bytes]]:
    """Convert a log in UTF-16, multi-line JSON or a journal export format to blocks of UTF-8, one message a line.

    Return None if the log needs no conversion.
    """
    head = stream.peek(512)[:512]
    if head.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        reader = io.TextIOWrapper(stream, "utf-16", "replace")
        return _join_lines(line.encode() for line in iter(lambda: reader.readline(BLOCK_BYTES), ""))
    if re.match(rb"(?:\xef\xbb\xbf)?\s*(?:\[\s*\{|\{\r?\n)", head):
        return _join_lines(_flatten_json(stream))
    if re.search(rb"(?m)^__(?:CURSOR|REALTIME_TIMESTAMP)=| \[s=[0-9a-f]+;i=", head):
        return _join_lines(_flatten_journal(stream))
    return None


def _join_lines(lines: Iterable[bytes]) -> Iterator[bytes]:
    block = bytearray()
    for line in lines:
        block += line
        if len(block) >= BLOCK_BYTES:
            yield bytes(block)
            block.clear()
    if block:
        yield bytes(block)


def _flatten_json(stream: IO[bytes]) -> Iterator[bytes]:
    """Yield a line for each object of a JSON array, or of `journalctl -o json-pretty`."""
    decoder = json.JSONDecoder()
    gap = re.compile(r"[\s,\[\]\ufeff]*")
    text = ""
    for chunk in codecs.iterdecode(iter(lambda: stream.read(BLOCK_BYTES), b""), "utf-8", "replace"):
        text += chunk
        position = 0
        while True:
            spaces = gap.match(text, position)
            if spaces:
                position = spaces.end()
            try:
                record, position = decoder.raw_decode(text, position)
            except ValueError:
                break
            yield json.dumps(record).encode() + b"\n"
        text = text[position:]
        if len(text) > 4 * BLOCK_BYTES:
            break
    if text:
        raise UnreadableError("its JSON is incomplete, or one record is too large")


def _flatten_journal(stream: IO[bytes]) -> Iterator[bytes]:
    """Yield a line of JSON for each entry of `journalctl -o export` or `-o verbose`."""
    record: Dict[str, str] = {}
    for line in iter(lambda: stream.readline(BLOCK_BYTES), b""):
        field = _JOURNAL_FIELD.match(line)
        heading = re.match(rb"(\w.*) \[s=[0-9a-f]+;", line)
        if (heading or not line.strip()) and "MESSAGE" in record:
            yield json.dumps(record).encode() + b"\n"
            record = {}
        if field:
            record[field[1].decode()] = field[2].decode(errors="replace")
        elif heading:
            record["time"] = heading[1].decode(errors="replace")
    if record:
        yield json.dumps(record).encode() + b"\n"
