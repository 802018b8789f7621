"""Reads ballots from a file: NDJSON, a JSON array, or CSV with a heading."""

import codecs
import csv
import io
import itertools
import json
import pathlib
import re


def read(path):
    """Return the ballots of a file as JSON texts. Exit with an error if there are none."""
    path = pathlib.Path(path)
    text = _decoded(path)
    if path.suffix.lower() == ".csv":
        heading = text.partition("\n")[0]
        separator = max(",;\t", key=heading.count)
        found = _typed(list(csv.DictReader(io.StringIO(text, newline=""), delimiter=separator)))
    elif text.lstrip().startswith("["):
        found = [json.dumps(ballot) for ballot in json.loads(text)]
    else:
        # `splitlines` would also split at characters that JSON strings may contain.
        found = [line for line in text.split("\n") if line.strip()]
    if not found:
        raise SystemExit(f"{path} has no ballots; write some: marea contest generate bands --count 100000 >{path}")
    return found


def _decoded(path):
    """Return the text of a file in UTF-8, or in UTF-16 with a byte-order mark."""
    try:
        data = path.read_bytes()
    except OSError as error:
        raise SystemExit(f"cannot read {path}: {error.strerror}") from None
    encoding = "utf-16" if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)) else "utf-8-sig"
    try:
        return data.decode(encoding)
    except UnicodeDecodeError as error:
        line = data.count(b"\n", 0, error.start) + 1
        raise SystemExit(f"{path}:{line}: expected UTF-8; save the file as UTF-8 (in Excel: `CSV UTF-8`)") from None


def _typed(rows):
    """Convert rows of CSV to JSON texts. A column with whole numbers only becomes numeric; empty cells are left out."""
    numbers = re.compile("-?[0-9]+")
    numeric = {
        key
        for key in (rows[0] if rows else [])
        if key and all(numbers.fullmatch(row[key]) for row in rows if row[key])
    }
    return [
        json.dumps({key: int(value) if key in numeric else value for key, value in row.items() if key and value})
        for row in rows
    ]


def endless(ballots):
    """Repeat the ballots forever. All users of the process share them."""
    return itertools.cycle(ballots)
