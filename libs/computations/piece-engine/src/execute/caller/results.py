"""Encodes what the function returns."""

from __future__ import annotations

import json
import os
import re
import sys

from .replies import warn_once

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

# Strict JSON has no such numbers.
INFINITIES = {float("inf"): "Infinity", float("-inf"): "-Infinity"}
JSON_SCALARS = {type(None), bool, int, float, str}
# No text has these.
CONTROL_BYTES = rb"[\0-\x08\x0e-\x1a]"
# The limit of a cell in the table.
MAX_TEXT_BYTES = 64 << 20


def is_instance(value: object, module: str, name: str) -> bool:
    """Checks for a class without importing its module: no instance exists unless the module is loaded."""
    return isinstance(value, getattr(sys.modules.get(module), name, ()))


def simplify_value(value: Any, keep_nan: bool = False) -> Any:
    """Returns the value in the types of JSON. Unless `keep_nan` is set, NaN is None and an infinity a text."""
    if isinstance(value, float):
        return value if keep_nan or float("-inf") < value < float("inf") else INFINITIES.get(value)
    if value is None or isinstance(value, (str, int)):
        return value
    if is_instance(value, "enum", "Enum"):
        return simplify_value(value.value, keep_nan)
    if is_instance(value, "_collections_abc", "Mapping"):
        return {simplify_value(key, True): simplify_value(item, keep_nan) for key, item in value.items()}
    if has_labels(value):
        return simplify_value(convert_series(value), keep_nan)
    if isinstance(value, (set, frozenset)):
        items = [simplify_value(item, keep_nan) for item in value]
        try:
            return sorted(items)
        except TypeError:
            return sorted(items, key=repr)
    if isinstance(value, os.PathLike):
        return os.fsdecode(value)
    if is_instance(value, "decimal", "Decimal"):
        # As text, because a reader would round a number to a float.
        return str(value) if keep_nan or not value.is_nan() else None
    if hasattr(type(value), "__dataclass_fields__"):
        fields = sys.modules["dataclasses"].fields(value)
        return {field.name: simplify_value(getattr(value, field.name), keep_nan) for field in fields}
    for method in ("isoformat", "total_seconds", "tolist", "item"):
        if hasattr(type(value), method):
            simpler = getattr(value, method)()
            # numpy's longdouble converts to itself.
            return simplify_value(float(value) if type(simpler) is type(value) else simpler, keep_nan)
    if not isinstance(value, (bytes, bytearray)) and any(
        is_instance(value, "_collections_abc", name) for name in ("Sequence", "Iterator", "MappingView")
    ):
        return [simplify_value(item, keep_nan) for item in value]
    advice = 'return `frame.to_dict("records")`' if hasattr(value, "columns") else "return a string, list or dict"
    raise TypeError(f"cannot write a result of type {type(value).__name__} as JSON; {advice}")


def has_labels(value: Any) -> bool:
    """Returns true for a Series of pandas whose index is not merely the positions."""
    if not is_instance(value, "pandas", "Series"):
        return False
    return type(value.index).__name__ != "RangeIndex" or list(value.index) != list(range(len(value)))


def convert_series(series: Any) -> dict[Any, Any]:
    labels = [simplify_value(label, True) for label in series.index]
    keys = [json.dumps(label, ensure_ascii=False) if isinstance(label, list) else label for label in labels]
    if len(set(keys)) < len(keys):
        raise TypeError("cannot write a Series with repeated labels as JSON; return `series.tolist()`")
    return dict(zip(keys, series.tolist()))


def convert_array(value: Any) -> Any:
    """Converts arrays for the fast encoder. It must not consume an iterator, because the slow path may follow."""
    simpler = value.tolist() if hasattr(type(value), "tolist") else value
    if type(simpler) is type(value) or has_labels(value):
        raise TypeError
    return simpler


encode_strict = json.JSONEncoder(ensure_ascii=False, allow_nan=False, default=convert_array).encode
# Marea reads the output with a parser that has neither integers beyond 64 bits nor unpaired surrogates.
find_inexact = re.compile(r"(?<![\d.])\d{19}|[\ud800-\udfff]").search


def encode_json(value: Any) -> str:
    try:
        return encode_strict(value)
    except (TypeError, ValueError):
        # The slow path runs outside the handler, so that its traceback omits this error.
        pass
    return json.dumps(simplify_value(value), ensure_ascii=False)


def encode_output(result: Any) -> bytes:
    if type(result) is int:
        return b"%d\n" % result
    if isinstance(result, bytes):
        if result[-1:] not in b"\n" and not re.search(CONTROL_BYTES, result[:256]):
            warn_once("the function returns bytes that do not end with a line break, so the next output continues them")
        return result
    if isinstance(result, str):
        output = result.encode("utf-8", "surrogateescape")
        return check_size(output if output.endswith(b"\n") else output + b"\n")
    return check_size(encode_json(result).encode("utf-8", "backslashreplace") + b"\n")


def check_size(text: bytes) -> bytes:
    if len(text) > MAX_TEXT_BYTES:
        raise ValueError("its answer exceeds 64 MiB; return bytes, or write large results to `out`")
    return text


def find_changed_type(value: Any) -> str | None:
    """Returns the first type in a value that is another one after JSON."""
    if type(value) is dict:
        keys = (f"a key of the type {type(key).__name__}" for key in value if type(key) is not str)
        return next(keys, None) or find_changed_type(list(value.values()))
    if type(value) is list:
        is_flat = JSON_SCALARS.issuperset(map(type, value))
        return None if is_flat else next(filter(None, map(find_changed_type, value)), None)
    return None if type(value) in JSON_SCALARS else f"the type {type(value).__name__}"


def encode_map_output(result: Any) -> bytes:
    """Encodes a result for `marea.map`. If strict JSON would change it, `exact` has it as Python's JSON."""
    original = result
    try:
        text = encode_strict(result)
    except (TypeError, ValueError):
        text = ""
    if text:
        exact = find_inexact(text) is not None
    else:
        result = simplify_value(result, keep_nan=True)
        text = encode_json(result)
        exact = find_inexact(text) is not None or text != json.dumps(result, ensure_ascii=False)
    if exact:
        text += ', "exact": ' + json.dumps(json.dumps(result, default=convert_array))
    changed = find_changed_type(original)
    if changed:
        text += ', "changed": ' + json.dumps(changed)
    return check_size(b'{"result": %b}\n' % text.encode("utf-8", "replace"))


def split_batch(results: Any, count: int) -> list[Any]:
    """Returns the result of each piece of a batch."""
    if isinstance(results, (str, bytes, dict, set)) or hasattr(results, "columns") or not hasattr(results, "__iter__"):
        kind = "None" if results is None else f"a {type(results).__name__}"
        raise TypeError(f"with a batch, the function must return a list with one result per item, not {kind}")
    listed = list(results)
    if len(listed) != count:
        raise ValueError(f"the function must return one result per item; it got {count} and returned {len(listed)}")
    return listed
