"""Converts the texts of a request to the types of their parameters."""

from __future__ import annotations

import json
import os

from .errors import ConversionError
from .replies import warn_once

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

    Converter = Callable[[Any], Any]
    # Picks one argument from the values of a piece, or from those of all pieces of a batch.
    Getter = Callable[[list[Any]], Any]

# A reason is one line of a report, so it shows only the start of a long value.
MAX_SHOWN_CHARACTERS = 80
BOOLEANS = {"true": True, "1": True, "yes": True, "false": False, "0": False, "no": False}
NONE_WORDS = ("none", "null")


def decode_text(text: str | list[int]) -> str:
    return text if isinstance(text, str) else os.fsdecode(bytes(text))


def build_parser(kind: Any) -> Converter:
    """Returns a function that parses text as one alternative of an annotation, and raises if it does not fit."""
    if isinstance(kind, tuple) or hasattr(kind, "__members__"):
        return list_choices(kind).__getitem__
    if kind is bool:
        return lambda text: BOOLEANS[text.strip().lower()]
    if kind is int:
        return parse_integer
    if kind is bytes:
        return os.fsencode
    if kind is os.PathLike:
        from pathlib import Path

        return Path
    if issubclass(kind, (int, float, os.PathLike)) or kind.__name__ == "Decimal":
        return kind  # type: ignore[no-any-return]
    if issubclass(kind, dict) or kind.__name__ in ("Mapping", "MutableMapping"):
        return lambda text: parse_json(text, dict)
    if kind in (list, tuple, set, frozenset):
        return lambda text: kind(parse_json(text, list))
    if kind.__name__ in ("Sequence", "MutableSequence"):
        return lambda text: parse_json(text, list)
    return str


def list_choices(kind: Any) -> dict[str, Any]:
    """Returns the members of a `Literal` or an `Enum` by each of their spellings."""
    if not isinstance(kind, tuple):
        return {**kind.__members__, **{str(member.value): member for member in kind}}
    choices = {text: flag for text, flag in BOOLEANS.items() if any(member is flag for member in kind)}
    return {**choices, **{str(getattr(member, "value", member)): member for member in kind}}


def parse_integer(text: str) -> int:
    """Also reads `3.0`, as pandas writes whole numbers in a column with a gap."""
    if "." not in text:
        return int(text)
    whole, _, fraction = text.partition(".")
    return int(whole if not fraction.strip().strip("0") else text)


def parse_json(text: str, kind: type) -> Any:
    value = json.loads(text)
    if not isinstance(value, kind):
        raise TypeError(text)
    return value


def describe_type(kind: Any) -> str:
    if isinstance(kind, tuple):
        return "one of " + ", ".join(map(repr, kind))
    if hasattr(kind, "__members__"):
        return f"{kind.__name__} ({', '.join(str(member.value) for member in kind)})"
    if kind is bool:
        return "bool (true, false, 1, 0, yes, no)"
    return f"{kind.__name__} (as JSON)" if kind in (list, tuple, set, dict) else str(kind.__name__)


def build_getter(position: int, name: str, kinds: list[Any]) -> Getter:
    """Returns a function that converts one value of a request to the first of `kinds` that fits."""
    optional = None in kinds
    kinds = [kind for kind in kinds if kind is not None] or [str]
    parsers = [int if kind is int and float in kinds else build_parser(kind) for kind in kinds]

    def get_argument(values: list[Any]) -> Any:
        text = values[position]
        if type(text) is not str:
            text = decode_text(text)
        if optional and not text:
            return None
        for parse in parsers:
            try:
                return parse(text)
            except (ValueError, KeyError, TypeError, ArithmeticError):
                pass
        if optional and text.strip().lower() in NONE_WORDS:
            return None
        shown = repr(text[:MAX_SHOWN_CHARACTERS]) + "..." * (len(text) > MAX_SHOWN_CHARACTERS)
        raise ConversionError(f"parameter `{name}` expects {' or '.join(map(describe_type, kinds))}, but got {shown}")

    return get_argument


def build_default_getter(position: int, name: str, default: object, may_convert: bool) -> Getter:
    """Returns a function that gives a value the type of its parameter's default, a `bool`, `int` or `float`."""
    kinds = [float] if isinstance(default, float) else [bool] if isinstance(default, bool) else [int, float]
    convert = build_getter(position, name, kinds)

    def get_argument(values: list[Any]) -> Any:
        text = decode_text(values[position])
        try:
            value = convert(values)
        except ConversionError:
            return text
        # `007` is rather a name.
        if may_convert and not (text.startswith("0") and text[1:2].isdigit()):
            return value
        warn_once(f"`{name}` arrives as a text, although its default is {default!r}; annotate it with its type")
        return text

    return get_argument


def build_item_getter(position: int, name: str, kinds: list[Any]) -> Getter:
    """Returns a function that reads an item of `marea.map`. Only strings are converted, because JSON has no paths."""
    convert = build_getter(0, name, [str] if str in kinds else kinds)

    def get_item(values: list[Any]) -> Any:
        item = json.loads(decode_text(values[position]))
        return convert([item]) if isinstance(item, str) else item

    return get_item
