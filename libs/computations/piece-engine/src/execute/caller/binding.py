"""Decides once which value of a request goes to which parameter."""

from __future__ import annotations

import re
import sys
import types

from .annotations import list_element_types, list_types
from .conversion import BOOLEANS, build_default_getter, build_getter, build_item_getter, decode_text
from .errors import SetupError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from inspect import Parameter
    from typing import Any

    from .conversion import Getter

# A function that uses one of these may parse its texts itself.
TEXT_METHODS = {"lower", "upper", "casefold", "strip", "split", "replace", "isdigit", "startswith", "loads"}
TEXT_METHODS |= {"eval", "literal_eval"}


def normalize_name(name: str) -> str:
    return re.sub(r"[\s_-]+", "_", name.strip().lower())


class Binding:
    """The parameters of a function, and their values. With a batch, each parameter gets a list."""

    def __init__(self, function: Callable[..., Any], module: types.ModuleType, setup: dict[str, Any]) -> None:
        import inspect

        self.name = setup["function"]
        self.is_batch = setup["batch"] is not None
        # True if the values are JSON, as `marea.map` sends them.
        self.has_items = False
        self.parameters = read_parameters(function)
        self.named = {p.name: p for p in self.parameters if p.kind not in (p.VAR_POSITIONAL, p.VAR_KEYWORD)}
        inner = inspect.unwrap(function if self.named else find_decorated(function))
        # Only their types count, because the decorator may pass further arguments.
        self.hidden = {} if self.named else {p.name: p for p in read_parameters(inner)}
        self.scope = getattr(inner, "__globals__", vars(module))
        self.parses_texts = parses_texts(inner)
        self.keywords: dict[str, Getter] = {}
        self.positional: list[Getter] = []
        self.unused_columns: list[str] = []
        self.takes_out = False

    def bind_parameters(self, setup: dict[str, Any], map_mode: str | None) -> None:
        has_value = setup["value"] != "none"
        columns = setup["columns"]
        self.has_items = map_mode is not None
        if map_mode == "1":
            self.bind_out()
            self.bind_value(has_value + columns.index("item"), required=True)
            self.check_remaining([])
            return
        self.bind_columns(columns, setup["required"], int(has_value))
        self.bind_out()
        if has_value:
            self.bind_value(0, required=setup["value"] == "required")
        elif self.is_batch and self.unused_columns == columns:
            self.bind_rows(columns)
        self.check_remaining(columns)

    def list_parameter_types(self, parameter: Parameter) -> list[Any]:
        if parameter.annotation is parameter.empty:
            return [object]
        return (list_element_types if self.is_batch else list_types)(parameter.annotation, self.scope)

    def build_getter(self, position: int, name: str, parameter: Parameter) -> Getter:
        kinds = self.list_parameter_types(parameter)
        default = None if parameter.default is parameter.empty else parameter.default
        is_number = type(default) in (bool, int, float)
        if self.has_items:
            get = allow_gaps(build_item_getter(position, name, kinds), position, default)
        elif parameter.annotation is parameter.empty and is_number:
            get = build_default_getter(position, name, default, not self.parses_texts)
            get = get if self.parses_texts else allow_gaps(get, position, default)
        else:
            get = build_getter(position, name, kinds)
            get = allow_gaps(get, position, default) if is_number and None not in kinds and str not in kinds else get
        return self.repeat_getter(get)

    def repeat_getter(self, get: Getter) -> Getter:
        return (lambda rows: [get(values) for values in rows]) if self.is_batch else get

    def bind_columns(self, columns: list[str], required: list[str], first_position: int) -> None:
        free = {normalize_name(name): name for name in self.named if name not in columns}
        rest = next((p for p in self.parameters if p.kind is p.VAR_KEYWORD), None)
        for position, column in enumerate(columns, first_position):
            name = column if column in self.named else free.pop(normalize_name(column), column)
            parameter = self.named.get(name, rest)
            if parameter is not None:
                self.keywords[name] = self.build_getter(position, name, self.hidden.get(name, parameter))
            elif column in required:
                hint = f"its parameters are: {', '.join(self.named)}" if self.named else "add it to the function"
                raise SetupError(f"`{self.name}` has no parameter `{column}`", hint)
            else:
                self.unused_columns.append(column)

    def bind_out(self) -> None:
        """Passes the folder, which the worker appends to the values of a piece."""
        if "out" not in self.named or "out" in self.keywords:
            return
        from pathlib import Path

        convert = str if self.list_parameter_types(self.named["out"])[0] is str else Path
        self.keywords["out"] = self.repeat_getter(lambda values: convert(values[-1]))
        self.takes_out = True

    def bind_value(self, position: int, required: bool) -> None:
        parameter = self.find_positional()
        if parameter is not None:
            hidden = [p for p in self.hidden.values() if p.name not in self.keywords and p.default is p.empty]
            described = hidden[0] if len(hidden) == 1 else parameter
            self.positional.append(self.build_getter(position, described.name, described))
        elif required:
            hint = f"add a positional parameter, as in `def {self.name}(value)`"
            raise SetupError(f"`{self.name}` has no parameter for the value of a piece", hint)

    def bind_rows(self, columns: list[str]) -> None:
        """Passes a batch as dictionaries, because no parameter has the name of a column."""
        convert = build_item_getter(0, "", [str]) if self.has_items else lambda values: decode_text(values[0])
        if self.find_positional() is not None:
            get_row: Getter = lambda values: {
                name: convert([text]) for name, text in zip(columns, values) if text or not self.has_items
            }
            self.positional.append(self.repeat_getter(get_row))
            self.unused_columns.clear()

    def find_positional(self) -> Parameter | None:
        """Returns the first parameter that is free for a value. Those before it are passed by position, too."""
        for index, parameter in enumerate(self.parameters):
            if parameter.kind is parameter.VAR_POSITIONAL or (
                parameter.kind < parameter.VAR_POSITIONAL and parameter.name not in self.keywords
            ):
                self.positional = [self.keywords.pop(earlier.name) for earlier in self.parameters[:index]]
                return parameter
        return None

    def check_remaining(self, columns: list[str]) -> None:
        for parameter in self.parameters[len(self.positional) :]:
            name = parameter.name
            if name in self.named and name not in self.keywords and parameter.default is parameter.empty:
                hint = f"give it a default, or pass it with `--grid {name}=VALUE`"
                if columns:
                    hint += f"; the columns are: {', '.join(columns)}"
                raise SetupError(f"nothing fills the parameter `{name}` of `{self.name}`", hint)
            if name in self.named and name not in self.keywords and self.unused_columns:
                unused = ", ".join(self.unused_columns)
                print(f"note: `{name}` keeps its default, and no parameter takes: {unused}", file=sys.stderr)
            if parameter.kind is parameter.POSITIONAL_ONLY:
                self.positional.append(self.keywords.pop(name, build_constant(parameter.default)))

    def build_call(self, function: Callable[..., Any]) -> Getter:
        positional = self.positional
        keywords = list(self.keywords.items())
        if len(positional) == 1 and not keywords:
            get_only = positional[0]
            return lambda values: function(get_only(values))
        return lambda values: function(
            *[get(values) for get in positional], **{name: get(values) for name, get in keywords}
        )


def allow_gaps(get: Getter, position: int, default: object) -> Getter:
    return lambda values: get(values) if values[position] else default


def build_constant(value: object) -> Getter:
    return lambda _: value


def read_parameters(function: Callable[..., Any]) -> list[Parameter]:
    import inspect

    options: dict[str, Any] = {}
    if sys.version_info >= (3, 14):
        import annotationlib

        options["annotation_format"] = annotationlib.Format.FORWARDREF
    try:
        return list(inspect.signature(function, **options).parameters.values())
    except (ValueError, TypeError):
        # Some functions written in C have no signature.
        return [inspect.Parameter("value", inspect.Parameter.VAR_POSITIONAL)]


def find_decorated(wrapper: Callable[..., Any]) -> Callable[..., Any]:
    """Returns the function that a decorator without `functools.wraps` calls, if there is only one."""
    for _ in range(sys.getrecursionlimit()):
        inner = [value for value in read_closure(wrapper) if isinstance(value, types.FunctionType)]
        code = getattr(wrapper, "__code__", None)
        if len(inner) != 1 or code is None or code.co_argcount or code.co_kwonlyargcount:
            break
        wrapper = inner[0]
    return wrapper


def read_closure(function: Callable[..., Any]) -> list[object]:
    try:
        return [cell.cell_contents for cell in getattr(function, "__closure__", None) or ()]
    except ValueError:
        return []


def parses_texts(function: Callable[..., Any]) -> bool:
    """Returns true if a function may rely on getting texts, as with `flag == "yes"`."""
    code = getattr(function, "__code__", None)
    if code is None:
        return False
    groups = [value if isinstance(value, (tuple, frozenset)) else [value] for value in code.co_consts]
    texts = {value.lower() for group in groups for value in group if isinstance(value, str)}
    has_number = any(text.replace(".", "", 1).isdigit() for text in texts)
    return has_number or not texts.isdisjoint(BOOLEANS) or not TEXT_METHODS.isdisjoint(code.co_names)
