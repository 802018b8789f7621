"""Loads the user's file, and finds the function in it."""

# ruff: noqa: BLE001, S102

from __future__ import annotations

import json
import os
import sys
import types
from importlib.machinery import ModuleSpec, SourceFileLoader

from .errors import STANDARD_FOLDER, SetupError, describe_error, format_traceback
from .streams import print_log

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any, NoReturn

STANDARD_PATH = [folder for folder in sys.path if folder.startswith(STANDARD_FOLDER)] or sys.path[:]
MAX_LISTED_FUNCTIONS = 20
MAIN_HINT = 'move the code that runs the file as a script under `if __name__ == "__main__":`'


class StandardImports:
    """Context in which imports find the standard library, even if the user has modules with the same names."""

    def __init__(self, folder: str) -> None:
        self.folder = folder
        self.shadowed: set[str] | None = None
        self.user_path: list[str] = []
        self.user_modules: dict[str, types.ModuleType] = {}
        # True while other threads run the user's code, which must keep its own imports.
        self.is_disabled = False

    def __enter__(self) -> None:
        if self.is_disabled:
            return
        self.user_path = sys.path
        sys.path = STANDARD_PATH[:]
        self.user_modules = self.remove_shadowed()
        # A standard module that was loaded first stays in use, because a second copy would have other classes.
        sys.modules.update({name: module for name, module in self.user_modules.items() if is_standard(module)})

    def __exit__(self, *_: object) -> None:
        if self.is_disabled:
            return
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


class MissingPackageImporter:
    """Lets a file that starts its own run say `import marea` in an image without that package."""

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        return ModuleSpec(name, self) if name == "marea" else None  # type: ignore[arg-type]

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: types.ModuleType) -> None:
        def refuse(*_: object, **__: object) -> NoReturn:
            raise RuntimeError(f"a worker without the package marea cannot start a run; {MAIN_HINT}")

        for name in ("Error", "Failure", "PiecesFailed", "Pool", "Result", "map", "run"):
            setattr(module, name, type(name, (Exception,), {"__init__": refuse}))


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


def read_source(file: str) -> bytes:
    try:
        with open(file, "rb") as stream:
            return stream.read()
    except OSError as error:
        raise SetupError(f"cannot read {file}: {error.strerror}", "") from None


def find_package(folder: str) -> tuple[str, str]:
    """Returns the name of the package that a folder is, and the folder in which Python finds that package."""
    parts: list[str] = []
    while os.path.basename(folder).isidentifier() and os.path.isfile(os.path.join(folder, "__init__.py")):
        folder, part = os.path.split(folder)
        parts.insert(0, part)
    return ".".join(parts), folder


def create_module(path: str, folder: str) -> types.ModuleType:
    name = os.path.splitext(os.path.basename(path))[0]
    if name == "__main__":
        name = "__marea_main__"
    package, root = find_package(folder)
    sys.path.insert(0, folder)
    if package:
        sys.path.append(root)
    module = types.ModuleType(name)
    module.__file__ = path
    loader = SourceFileLoader(name, path)
    module.__loader__ = loader  # type: ignore[assignment]  # The protocol has a method that Python 3.15 has removed.
    module.__package__ = package
    module.__spec__ = ModuleSpec(f"{package}.{name}" if package else name, loader, origin=path)
    sys.modules.setdefault(name, module)

    def find_in_module(attribute: str) -> Any:
        if attribute.startswith("__"):
            raise AttributeError(attribute)
        return getattr(module, attribute)

    # The file may have pickled its own classes while it ran as a script.
    vars(sys.modules["__main__"])["__getattr__"] = find_in_module
    return module


def load_module(file: str, source: bytes, imports: StandardImports) -> types.ModuleType:
    path = os.path.abspath(file)
    module = create_module(path, imports.folder)
    # `marea.map` passes on the arguments of a script that maps its own function, and the variables that it has changed.
    sys.argv = [file, *json.loads(os.environ.pop("MAREA_CALL_ARGUMENTS", "[]"))]
    variables = json.loads(os.environ.pop("MAREA_CALL_VARIABLES", "{}"))
    sys.meta_path.append(MissingPackageImporter())
    try:
        exec(compile(source, path, "exec", dont_inherit=True), vars(module))
    except KeyboardInterrupt:
        raise
    except BaseException as error:
        # The worker of `marea.Pool` explains its own errors.
        if hasattr(error, "marea_hint"):
            raise SetupError(str(error), error.marea_hint) from None
        print_log(format_traceback(error, imports))
        hint = ""
        if isinstance(error, ModuleNotFoundError):
            hint = f"install the module for {sys.executable}, or activate the environment that has it"
        elif isinstance(error, SystemExit):
            hint = MAIN_HINT
        raise SetupError(f"cannot load {file}: {describe_error(error)}", hint) from None
    if variables:
        with imports:
            from ast import literal_eval
        vars(module).update({name: literal_eval(text) for name, text in variables.items()})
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
