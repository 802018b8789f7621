"""Reads ballots from NDJSON or a JSON array, and chooses the path for them. `run` converts other files with
`marea cast --print`."""

import codecs
import itertools
import json
import mmap
import pathlib
from collections.abc import Iterator

SAMPLE_KINDS = {"bands": "votes", "olympics": "scores"}
CONVERSION_ADVICE = "convert it: marea cast FILE --contest NAME --print >ballots.ndjson"


def read(name: str) -> list[str]:
    """Return the ballots of a file as JSON texts. Exit with an error if there are none."""
    text = _read_text(pathlib.Path(name)).strip()
    if text.startswith("["):
        try:
            found = [json.dumps(ballot) for ballot in json.loads(text)]
        except ValueError as error:
            raise SystemExit(f"{name}: expected a JSON array: {error}") from None
    elif text.startswith("{") or not text:
        # `splitlines` would also split at characters that JSON strings may contain.
        found = [line for line in text.split("\n") if line.strip()]
    else:
        raise SystemExit(f"{name}: expected NDJSON or a JSON array; {CONVERSION_ADVICE}")
    if not found:
        raise SystemExit(f"{name} has no ballots; write some: marea contest generate bands --count 100000 >{name}")
    return found


def _read_text(path: pathlib.Path) -> str:
    """Return the text of a file in UTF-8, or in UTF-16 with a byte-order mark."""
    try:
        data = _read_bytes(path)
    except OSError as error:
        raise SystemExit(f"cannot read {path}: {error.strerror}") from None
    encoding = "utf-16" if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)) else "utf-8-sig"
    try:
        return data.decode(encoding)
    except UnicodeDecodeError as error:
        line = data.count(b"\n", 0, error.start) + 1
        raise SystemExit(f"{path}:{line}: expected JSON in UTF-8; {CONVERSION_ADVICE}") from None


def _read_bytes(path: pathlib.Path) -> bytes:
    if path.parent != pathlib.Path("/dev/fd") or not path.is_file() or not path.stat().st_size:
        return path.read_bytes()
    # `run` passes a descriptor. On macOS, all of Locust's processes share its position, so only one could `read` it.
    with path.open("rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as data:
        return data[:]


def have_ids(ballots: list[str]) -> bool:
    """Return whether any ballot may bring its own id, in any letter case."""
    return any('"id"' in ballot.lower() for ballot in ballots)


def choose_path(contest: str, kind: str) -> str:
    """Return the path at which ballots are cast. The kind `auto` fits every contest."""
    chosen = SAMPLE_KINDS.get(contest) if kind == "auto" else kind
    return f"/{chosen}/{contest}" if chosen else f"/contests/{contest}/ballots"


def endless(ballots: list[str]) -> Iterator[str]:
    """Repeat the ballots forever. All users of the process share them."""
    return itertools.cycle(ballots)
