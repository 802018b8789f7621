"""The loop behind `marea run --call FILE.py:FUNCTION`: loads the file once and calls the function once per piece.

Marea passes this text to the user's `python3`, so it is one file that needs only the standard library of Python 3.8.
The only argument is the setup as JSON. A request is a line of JSON. A reply is a line that starts with a letter:

    R0, R1              ready; R1 if the function takes `out`
    F message TAB hint  the function cannot be called at all
    O output            the piece succeeded
    E reason            the piece failed

A reply escapes backslashes and line breaks. In the setup and in requests, text that is not UTF-8 is a list of bytes.
"""

# The loop runs the user's code and must survive whatever that code raises.
# ruff: noqa: BLE001, S102, S112

from __future__ import annotations

import os
import sys

# `python3 -c` searches the working folder first, where a file such as json.py would replace a standard module.
if sys.path[:1] == [""]:
    del sys.path[0]

import json
import re
import types
from importlib.machinery import SourceFileLoader

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from inspect import Parameter
    from typing import Any, BinaryIO

    Converter = Callable[[Any], Any]
    # Picks one argument from the values of a request.
    Getter = Callable[[list[Any]], Any]

STANDARD_FOLDER = os.path.dirname(os.__file__)
STANDARD_PATH = [folder for folder in sys.path if folder.startswith(STANDARD_FOLDER)] or sys.path[:]
OWN_FILE = sys._getframe().f_code.co_filename
# A reason is one line of a report, so it shows only the start of a long value.
MAX_SHOWN_CHARACTERS = 80
MAX_LISTED_FUNCTIONS = 20
BOOLEANS = {"true": True, "1": True, "yes": True, "false": False, "0": False, "no": False}
# Annotations often use names that the file imports only for type checkers.
ANNOTATION_MODULES = ("typing", "pathlib", "decimal")


class SetupError(Exception):
    """The function cannot be called for any piece. The arguments are a message and a hint."""


class ConversionError(Exception):
    """A value does not fit the annotation of its parameter."""


class StandardImports:
    """Context in which imports find the standard library, even if the user has modules with the same names."""

    def __init__(self, folder: str) -> None:
        self.folder = folder
        self.shadowed: set[str] | None = None
        self.user_path: list[str] = []
        self.user_modules: dict[str, types.ModuleType] = {}

    def __enter__(self) -> None:
        self.user_path = sys.path
        sys.path = STANDARD_PATH[:]
        self.user_modules = self.remove_shadowed()
        # A standard module that was loaded first stays in use, because a second copy would have other classes.
        sys.modules.update({name: module for name, module in self.user_modules.items() if is_standard(module)})

    def __exit__(self, *_: object) -> None:
        self.remove_shadowed()
        sys.modules.update(self.user_modules)
        sys.path = self.user_path

    def remove_shadowed(self) -> dict[str, types.ModuleType]:
        if self.shadowed is None:
            entries = [entry for folder in STANDARD_PATH if os.path.isdir(folder) for entry in os.listdir(folder)]
            self.shadowed = {name for name in {entry.partition(".")[0] for entry in entries} if self.has_module(name)}
        if not self.shadowed:
            return {}
        return {name: sys.modules.pop(name) for name in list(sys.modules) if name.partition(".")[0] in self.shadowed}

    def has_module(self, name: str) -> bool:
        path = os.path.join(self.folder, name)
        return os.path.exists(path + ".py") or os.path.exists(path + "/__init__.py")


def is_standard(module: types.ModuleType) -> bool:
    return (getattr(module, "__file__", None) or STANDARD_FOLDER).startswith(STANDARD_FOLDER)


def decode_text(text: str | list[int]) -> str:
    return text if isinstance(text, str) else os.fsdecode(bytes(text))


# Loading the file.


def bypass_bytecode() -> None:
    """Compiles the user's modules from source, because bytecode misses an edit of the same size in the same second.

    Installed packages keep their bytecode; large ones would take many seconds to compile.
    """
    get_cached_code = SourceFileLoader.get_code

    def get_code(loader: SourceFileLoader, name: str) -> types.CodeType | None:
        path = os.fspath(loader.path)
        if path.startswith(STANDARD_FOLDER + os.sep) or "/site-packages/" in path or "/dist-packages/" in path:
            return get_cached_code(loader, name)
        return compile(loader.get_data(path), path, "exec", dont_inherit=True)

    SourceFileLoader.get_code = get_code  # type: ignore[method-assign, assignment]
    # Processes that multiprocessing spawns import the user's modules without this loader.
    os.environ.setdefault("PYTHONDONTWRITEBYTECODE", "1")


def load_module(file: str, imports: StandardImports) -> types.ModuleType:
    path = os.path.abspath(file)
    try:
        with open(path, "rb") as stream:
            source = stream.read()
    except OSError as error:
        raise SetupError(f"cannot read {file}: {error.strerror}", "") from None
    name = os.path.splitext(os.path.basename(path))[0]
    if name == "__main__":
        name = "__marea_main__"
    module = types.ModuleType(name)
    module.__file__ = path
    module.__loader__ = SourceFileLoader(name, path)
    module.__spec__ = type(sys.__spec__)(name, module.__loader__, origin=path)
    sys.modules.setdefault(name, module)
    # `marea.map` passes on the arguments of a script that maps its own function.
    sys.argv = [file, *json.loads(os.environ.pop("MAREA_CALL_ARGUMENTS", "[]"))]
    sys.path.insert(0, imports.folder)
    try:
        exec(compile(source, path, "exec", dont_inherit=True), vars(module))
    except KeyboardInterrupt:
        raise
    except BaseException as error:
        print_traceback(error, imports)
        hint = ""
        if isinstance(error, ModuleNotFoundError):
            hint = f"install the module for {sys.executable}, or activate the environment that has it"
        elif isinstance(error, SystemExit):
            hint = 'move the code that runs the file as a script under `if __name__ == "__main__":`'
        raise SetupError(f"cannot load {file}: {describe_error(error)}", hint) from None
    return module


def find_function(module: types.ModuleType, file: str, name: str) -> Callable[..., Any]:
    found: Any = module
    try:
        for part in name.split("."):
            found = getattr(found, part)
    except AttributeError:
        raise SetupError(f"{file} has no function `{name}`", suggest_function(module, name)) from None
    if not callable(found):
        raise SetupError(f"`{name}` in {file} is not a function; its type is {type(found).__name__}", "")
    return found  # type: ignore[no-any-return]


def suggest_function(module: types.ModuleType, wanted: str) -> str:
    import difflib

    names = [
        name
        for name, value in vars(module).items()
        if callable(value) and not isinstance(value, type) and getattr(value, "__module__", None) == module.__name__
    ]
    if not names:
        return "define the function at the top level of the file"
    listing = "the file has: " + ", ".join(names[:MAX_LISTED_FUNCTIONS])
    nearest = difflib.get_close_matches(wanted, names, 1)
    return f"did you mean `{nearest[0]}`? {listing.replace('the', 'The', 1)}" if nearest else listing


# Converting text by annotations.


def list_types(annotation: Any, scope: dict[str, Any]) -> list[Any]:
    """Returns the alternatives of an annotation: classes, None, and a tuple of values per `Literal`."""
    annotation = getattr(annotation, "__forward_arg__", annotation)
    if isinstance(annotation, str):
        import ast

        try:
            return list_written_types(ast.parse(annotation.strip(), mode="eval").body, scope)
        except (SyntaxError, RecursionError):
            return [object]
    if annotation is None or annotation is type(None):
        return [None]
    origin = getattr(annotation, "__origin__", None)
    if hasattr(annotation, "__metadata__"):
        return list_types(origin, scope)
    if str(origin).endswith(".Literal"):
        return [annotation.__args__]
    if str(origin) == "typing.Union" or type(annotation).__name__ in ("UnionType", "Union"):
        return [kind for member in annotation.__args__ for kind in list_types(member, scope)]
    for alias in ("__supertype__", "__value__"):
        if hasattr(annotation, alias):
            return list_types(getattr(annotation, alias), scope)
    kind = origin or annotation
    return [kind if isinstance(kind, type) else object]


def list_written_types(node: Any, scope: dict[str, Any]) -> list[Any]:
    """Evaluates an annotation in parts, because Python 3.8 can evaluate neither `int | None` nor `list[int]`."""
    import ast

    if isinstance(node, ast.BinOp):
        return list_written_types(node.left, scope) + list_written_types(node.right, scope)
    if not isinstance(node, ast.Subscript):
        return list_types(evaluate_node(node, scope), scope)
    inner: Any = node.slice
    if type(inner).__name__ == "Index":
        inner = inner.value
    members = inner.elts if isinstance(inner, ast.Tuple) else [inner]
    form = getattr(node.value, "attr", None) or getattr(node.value, "id", None)
    if form == "Literal":
        return [tuple(evaluate_node(member, scope) for member in members)]
    if form == "Annotated":
        return list_written_types(members[0], scope)
    if form in ("Optional", "Union"):
        kinds = [kind for member in members for kind in list_written_types(member, scope)]
        return [*kinds, None] if form == "Optional" else kinds
    return list_written_types(node.value, scope)


def evaluate_node(node: Any, scope: dict[str, Any]) -> Any:
    import ast

    try:
        return eval(compile(ast.Expression(node), OWN_FILE, "eval"), scope)
    except Exception:
        name = getattr(node, "attr", None) or getattr(node, "id", "")
        modules = map(__import__, ANNOTATION_MODULES)
        return next((getattr(module, name) for module in modules if hasattr(module, name)), object)


def is_instance(value: object, module: str, name: str) -> bool:
    """Checks for a class without importing its module: no instance exists unless the module is loaded."""
    return isinstance(value, getattr(sys.modules.get(module), name, ()))


def build_parser(kind: Any) -> Converter:
    """Returns a function that parses text as one alternative of an annotation, and raises if it does not fit."""
    if isinstance(kind, tuple) or hasattr(kind, "__members__"):
        return list_choices(kind).__getitem__
    if kind is bool:
        return lambda text: BOOLEANS[text.strip().lower()]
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
    parsers = [build_parser(kind) for kind in kinds]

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
        shown = repr(text[:MAX_SHOWN_CHARACTERS]) + "..." * (len(text) > MAX_SHOWN_CHARACTERS)
        raise ConversionError(f"parameter `{name}` expects {' or '.join(map(describe_type, kinds))}, but got {shown}")

    return get_argument


def build_item_getter(position: int, name: str, kinds: list[Any]) -> Getter:
    """Returns a function that reads an item of `marea.map`. Only strings are converted, because JSON has no paths."""
    convert = build_getter(0, name, [str] if str in kinds else kinds)

    def get_item(values: list[Any]) -> Any:
        item = json.loads(decode_text(values[position]))
        return convert([item]) if isinstance(item, str) else item

    return get_item


# Matching values with parameters.


def normalize_name(name: str) -> str:
    return re.sub(r"[\s_-]+", "_", name.strip().lower())


class Binding:
    """Decides once which value of a request goes to which parameter."""

    def __init__(self, function: Callable[..., Any], module: types.ModuleType, setup: dict[str, Any]) -> None:
        import inspect

        self.name = setup["function"]
        self.scope = getattr(inspect.unwrap(function), "__globals__", vars(module))
        self.parameters = read_parameters(function)
        self.named = {p.name: p for p in self.parameters if p.kind not in (p.VAR_POSITIONAL, p.VAR_KEYWORD)}
        self.keywords: dict[str, Getter] = {}
        self.positional: list[Getter] = []
        self.unused_columns: list[str] = []
        self.takes_out = False

    def list_parameter_types(self, parameter: Parameter) -> list[Any]:
        return [object] if parameter.annotation is parameter.empty else list_types(parameter.annotation, self.scope)

    def bind_columns(self, columns: list[str], required: list[str], first_position: int) -> None:
        free = {normalize_name(name): name for name in self.named if name not in columns}
        rest = next((p for p in self.parameters if p.kind is p.VAR_KEYWORD), None)
        for position, column in enumerate(columns, first_position):
            name = column if column in self.named else free.pop(normalize_name(column), column)
            parameter = self.named.get(name, rest)
            if parameter is not None:
                self.keywords[name] = build_getter(position, name, self.list_parameter_types(parameter))
            elif column in required:
                hint = f"its parameters are: {', '.join(self.named)}" if self.named else "add it to the function"
                raise SetupError(f"`{self.name}` has no parameter `{column}`", hint)
            else:
                self.unused_columns.append(column)

    def bind_out(self, folder: str) -> None:
        if "out" not in self.named or "out" in self.keywords:
            return
        from pathlib import Path

        out = folder if self.list_parameter_types(self.named["out"])[0] is str else Path(folder)
        self.keywords["out"] = lambda _: out
        self.takes_out = True

    def bind_value(self, build: Callable[[int, str, list[Any]], Getter], position: int, required: bool) -> None:
        for index, parameter in enumerate(self.parameters):
            if parameter.kind is parameter.VAR_POSITIONAL or (
                parameter.kind < parameter.VAR_POSITIONAL and parameter.name not in self.keywords
            ):
                self.positional = [self.keywords.pop(earlier.name) for earlier in self.parameters[:index]]
                self.positional.append(build(position, parameter.name, self.list_parameter_types(parameter)))
                return
        if required:
            hint = f"add a positional parameter, as in `def {self.name}(value)`"
            raise SetupError(f"`{self.name}` has no parameter for the value of a piece", hint)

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


def bind_parameters(binding: Binding, setup: dict[str, Any], out: str, for_map: bool) -> None:
    has_value = setup["value"] != "none"
    columns = setup["columns"]
    if for_map:
        binding.bind_out(out)
        binding.bind_value(build_item_getter, has_value + columns.index("item"), required=True)
        binding.check_remaining([])
        return
    binding.bind_columns(columns, setup["required"], int(has_value))
    binding.bind_out(out)
    if has_value:
        binding.bind_value(build_getter, 0, required=setup["value"] == "required")
    binding.check_remaining(columns)


# Encoding results.


def simplify_value(value: Any, keep_nan: bool = False) -> Any:
    """Returns the value in the types of JSON. NaN and infinities become None unless `keep_nan` is set."""
    if isinstance(value, float):
        return value if keep_nan or float("-inf") < value < float("inf") else None
    if value is None or isinstance(value, (str, int)):
        return value
    if is_instance(value, "enum", "Enum"):
        return simplify_value(value.value, keep_nan)
    if is_instance(value, "_collections_abc", "Mapping"):
        return {simplify_value(key, True): simplify_value(item, keep_nan) for key, item in value.items()}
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
        return str(value) if keep_nan or value.is_finite() else None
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
    raise TypeError(f"cannot write a result of type {type(value).__name__} as JSON; return a string, list or dict")


def convert_array(value: Any) -> Any:
    """Converts arrays for the fast encoder. It must not consume an iterator, because the slow path may follow."""
    simpler = value.tolist() if hasattr(type(value), "tolist") else value
    if type(simpler) is type(value):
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
    if isinstance(result, str):
        output = result.encode("utf-8", "surrogateescape")
        return output if output.endswith(b"\n") else output + b"\n"
    return encode_json(result).encode("utf-8", "backslashreplace") + b"\n"


def encode_map_output(result: Any) -> bytes:
    """Encodes a result for `marea.map`. If strict JSON would change it, `exact` has it as Python's JSON."""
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
    return b'{"result": %b}\n' % text.encode("utf-8", "replace")


# Reporting errors.


def describe_error(error: BaseException) -> str:
    try:
        message = str(error).strip().partition("\n")[0]
    except Exception:
        message = ""
    return f"{type(error).__name__}: {message}" if message else type(error).__name__


def print_traceback(error: BaseException, imports: StandardImports) -> None:
    flush_streams()
    with imports:
        import traceback

        report = traceback.TracebackException.from_exception(error)
        hidden = (OWN_FILE, "<frozen importlib", os.path.join(STANDARD_FOLDER, "asyncio", "base_events.py"))
        for part in walk_causes(report):
            part.stack[:] = [frame for frame in part.stack if not frame.filename.startswith(hidden)]
        text = "".join(report.format())
    write_all(2, text.encode("utf-8", "backslashreplace"))


def walk_causes(report: Any) -> Iterator[Any]:
    while report is not None:
        yield report
        report = report.__cause__ or report.__context__


# The loop.


def flush_streams() -> None:
    for stream in (sys.stdout, sys.stderr):
        try:
            stream.flush()
        except Exception:
            # The user's code closed or replaced the stream.
            continue


def write_all(descriptor: int, data: bytes) -> None:
    written = os.write(descriptor, data)
    while written < len(data):
        written += os.write(descriptor, memoryview(data)[written:])


def send_reply(replies: int, letter: bytes, payload: bytes) -> None:
    flush_streams()
    write_all(replies, b"%b%b\n" % (letter, payload.replace(b"\\", b"\\\\").replace(b"\n", b"\\n")))


def redirect_descriptor(descriptor: int, path: str, inheritable: bool = True) -> None:
    opened = os.open(path, os.O_RDONLY)
    if opened == descriptor:
        os.set_inheritable(descriptor, inheritable)
    else:
        os.dup2(opened, descriptor, inheritable)
        os.close(opened)


def redirect_stdin(path: str) -> None:
    redirect_descriptor(0, path)
    # A new object, because the old one may hold unread input of the previous piece.
    sys.stdin = open(0, encoding="utf-8", errors="surrogateescape", closefd=False)  # noqa: SIM115


def take_pipes() -> tuple[BinaryIO, int]:
    """Moves the requests and replies to private descriptors, so that the user's code cannot disturb them."""
    requests = os.dup(0)
    replies = os.dup(1)
    os.dup2(2, 1)
    redirect_descriptor(0, os.devnull)

    # A forked child that kept the pipes open would hide the death of this process from Marea.
    def release_pipes() -> None:
        for descriptor in (requests, replies):
            redirect_descriptor(descriptor, os.devnull, inheritable=False)

    os.register_at_fork(after_in_child=release_pipes)
    return open(requests, "rb", closefd=False), replies


class Worker:
    """The loaded function, and the state that its calls share."""

    def __init__(self, setup: dict[str, Any]) -> None:
        for_map = os.environ.pop("MAREA_CALL_JSON", None) == "1"
        if for_map and "item" not in setup["columns"]:
            raise SetupError("MAREA_CALL_JSON is set, but the pieces have no column `item`", "unset the variable")
        file = decode_text(setup["file"])
        out = os.path.abspath(decode_text(setup["out"]))
        self.imports = StandardImports(os.path.dirname(os.path.realpath(file)))
        module = load_module(file, self.imports)
        with self.imports:
            function = find_function(module, file, setup["function"])
            binding = Binding(function, module, setup)
            bind_parameters(binding, setup, out, for_map)
        self.takes_out = binding.takes_out
        self.call = binding.build_call(function)
        self.encode = encode_map_output if for_map else encode_output
        self.event_loop: Any = None

    def serve_requests(self, requests: BinaryIO, replies: int) -> None:
        parse_request = json.JSONDecoder().raw_decode
        working_folder = os.open(".", getattr(os, "O_PATH", os.O_RDONLY))
        for line in requests:
            request = parse_request(line.decode())[0]
            has_stdin = type(request) is dict
            try:
                if has_stdin:
                    redirect_stdin(decode_text(request["stdin"]))
                    request = request["values"]
                result = self.call(request)
                if type(result) is types.CoroutineType:
                    result = self.await_result(result)
                payload = self.encode(result)
                letter = b"O"
            except KeyboardInterrupt:
                raise
            except BaseException as error:
                print_traceback(error, self.imports)
                payload = describe_error(error).encode("utf-8", "backslashreplace")
                letter = b"E"
            # A large result must not stay in memory during the next call.
            result = None
            if has_stdin:
                redirect_stdin(os.devnull)
            send_reply(replies, letter, payload)
            os.fchdir(working_folder)

    def await_result(self, coroutine: Any) -> Any:
        # All pieces share one loop, because clients that the function keeps are bound to it.
        if self.event_loop is None:
            with self.imports:
                import asyncio

                self.event_loop = asyncio.new_event_loop()
                asyncio.set_event_loop(self.event_loop)
        return self.event_loop.run_until_complete(coroutine)


def main() -> None:
    requests, replies = take_pipes()
    bypass_bytecode()
    try:
        worker = Worker(json.loads(sys.argv[1]))
    except SetupError as error:
        text = "\t".join(part.replace("\t", " ") for part in error.args)
        send_reply(replies, b"F", text.encode("utf-8", "backslashreplace"))
        sys.exit(1)
    send_reply(replies, b"R", b"1" if worker.takes_out else b"0")
    worker.serve_requests(requests, replies)


if __name__ == "__main__":
    try:
        main()
    except KeyboardInterrupt:
        sys.exit(130)
