"""Notices the state of a worker that makes a result depend on other items: generators of random numbers, and caches.

A finding is a kind, and a name or a hash. It is stored with the result, so a reused result warns again.
"""

from __future__ import annotations

import collections
import functools
import hashlib
import pickle
import sys
import time
import types
from collections.abc import Callable, Iterator, Mapping
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING or __package__:
    from .marea_pool_caches import FileCache, FileTracker, select_named
else:
    from marea_pool_caches import FileCache, FileTracker, select_named

COPIED_GENERATOR = "copied generator"
INITIALIZED_GENERATOR = "initialized generator"
NUMPY_GENERATOR = "numpy generator"
KEPT_FILES = "kept files"
READ_ARGUMENTS = "read arguments"
# After the first calls, examining takes about a hundredth of the time.
EXAMINED_CALLS = 8
PAUSE_FACTOR = 100
# Limits of the search below a variable.
MAX_DEPTH = 4
MAX_MEMBERS = 32
CONTAINERS = (Mapping, list, set, collections.deque)
GENERATOR_CLASSES = {"random.Random", "numpy.RandomState", "numpy.Generator", "torch.Generator"}


@functools.lru_cache(maxsize=1024)
def is_generator_class(kind: type) -> bool:
    names = {f"{str(base.__module__).partition('.')[0]}.{base.__name__}" for base in kind.__mro__}
    return "random.SystemRandom" not in names and not names.isdisjoint(GENERATOR_CLASSES)


def is_generator(value: object) -> bool:
    return is_generator_class(type(value))  # type: ignore[arg-type]


def find_global_generators() -> dict[str, Any]:
    """Returns the generators behind the functions of the loaded modules `random` and `numpy.random`."""
    found: dict[str, Any] = {
        name: getattr(sys.modules.get(name), "shuffle", None) for name in ("random", "numpy.random")
    }
    return {name: method.__self__ for name, method in found.items() if hasattr(method, "__self__")}


def is_numpy_seeded() -> bool:
    # `numpy.random.seed` removes the sequence that the generator got from the operating system.
    bits = getattr(find_global_generators().get("numpy.random"), "_bit_generator", None)
    return getattr(bits, "_seed_seq", True) is None


def read_state(generator: Any) -> bytes:
    try:
        read = getattr(generator, "getstate", None) or getattr(generator, "get_state", None)
        state = read() if read else generator.bit_generator.state
        return pickle.dumps(state.tolist() if hasattr(state, "tolist") else state)
    except Exception:  # noqa: BLE001
        # A subclass need not have a state.
        return b""


def hash_arguments(arguments: list[str]) -> str:
    return hashlib.sha256(repr(arguments.copy()[1:]).encode()).hexdigest()[:16]


class WatchedArguments(list):  # type: ignore[type-arg]
    """Stands for `sys.argv` if the code of the function does not show that it reads that."""

    is_read = False

    def __getitem__(self, index: Any) -> Any:
        self.is_read |= index != 0
        return super().__getitem__(index)

    def __reduce_ex__(self, _: object) -> tuple[Any, ...]:
        return list, (self.copy(),)


class StateWatcher:
    """Compares the user's variables between calls."""

    def __init__(self, parts: dict[str, Any], modules: list[str], tracker: FileTracker) -> None:
        self.roots = [parts["function"], *parts["sent"]]
        self.sent_generators = parts["generators"]
        self.modules = modules
        self.own_modules = {"__main__", *modules}
        self.calls_left = EXAMINED_CALLS
        self.next_time = 0.0
        self.tracker = tracker
        self.opened: set[str] = set()
        tracker.collectors[id(self.opened)] = self.opened
        # The generators with their states, by their identities.
        self.states: dict[int, tuple[Any, bytes]] = {}
        self.initialized: set[int] = set()
        self.shapes: dict[str, list[int]] = {}
        # The files that were opened while a variable changed.
        self.kept_files: dict[str, set[str]] = {}
        self.caches: set[str] = set()

    def start(self, initialize: Callable[[], object] | None) -> None:
        """Runs the initializer, and notes the state before the first call."""
        self.compare_state()
        if initialize:
            earlier = dict(self.states)
            initialize()
            self.compare_state()
            self.initialized = {key for key, (_, state) in self.states.items() if earlier.get(key, (0, 0))[1] != state}
        if is_numpy_seeded():
            # From now on, that shows whether a call has set a seed.
            find_global_generators()["numpy.random"]._bit_generator._seed_seq = sys.modules[
                "numpy.random"
            ].SeedSequence()
        self.opened.clear()

    def examine(self, items: list[Any]) -> list[tuple[str, str]]:
        """Returns the findings for the call that has just ended."""
        findings = [(READ_ARGUMENTS, hash_arguments(sys.argv))] if getattr(sys.argv, "is_read", False) else []
        began = time.monotonic()
        if self.calls_left > 0 or began >= self.next_time:
            self.calls_left -= 1
            drawn, changed = self.compare_state()
            findings += filter(None, [self.judge_draw(name, generator) for name, generator in drawn])
            self.find_caches(changed, items)
            self.next_time = began + PAUSE_FACTOR * (time.monotonic() - began)
        if self.opened:
            self.opened.clear()
        return findings + [(KEPT_FILES, name) for name in sorted(self.caches)] if self.caches else findings

    def judge_draw(self, name: str, generator: object) -> tuple[str, str] | None:
        if name == "numpy.random" and is_numpy_seeded():
            return None
        if id(generator) in self.initialized:
            return INITIALIZED_GENERATOR, name
        return {"random": None, "numpy.random": (NUMPY_GENERATOR, name)}.get(name, (COPIED_GENERATOR, name))

    def find_caches(self, changed: list[str], items: list[Any]) -> None:
        if changed:
            self.tracker.listen()
        own_files = select_named(self.opened.copy(), items) if self.opened else set()
        for name, files in list(self.kept_files.items()):
            # One change is no sign if each call reads its own files: a model may load at the first call.
            if name in changed if own_files else not select_named(files, items):
                self.caches.add(name)
        self.kept_files.update({name: own_files for name in changed if own_files})

    def compare_state(self) -> tuple[list[tuple[str, Any]], list[str]]:
        """Returns the generators and the other variables that have changed since the last comparison."""
        generators = {id(generator): ("", generator) for generator in self.sent_generators}
        shapes: dict[str, list[int]] = {}
        seen: set[int] = set()
        for variable in self.list_variables():
            for name, value in self.walk_value(*variable, MAX_DEPTH, seen):
                if is_generator(value):
                    generators[id(value)] = (name, value)
                else:
                    shapes.setdefault(name, []).extend([id(value), measure_size(value)])
                    if value is None or measure_size(value) == 0:
                        self.tracker.listen()
        generators.update({id(generator): (name, generator) for name, generator in find_global_generators().items()})
        states = {key: (generator, read_state(generator)) for key, (_, generator) in generators.items()}
        drawn = [
            generators[key] for key, (_, state) in self.states.items() if key in states and states[key][1] != state
        ]
        changed = [name for name, shape in shapes.items() if self.shapes.get(name) != shape]
        self.states = states
        self.shapes = shapes
        return drawn, changed

    def list_variables(self) -> list[tuple[str, Any]]:
        scopes = {id(root.__globals__): root.__globals__ for root in self.roots[1:] if type(root) is types.FunctionType}
        variables = [variable for scope in scopes.values() for variable in list_members(scope)]
        for module in [sys.modules[name] for name in self.modules if name in sys.modules]:
            variables += [(f"{module.__name__}.{name}", value) for name, value in list_members(vars(module))]
        roots = [root.__self__ if type(root) is types.MethodType else root for root in self.roots]
        return variables + [(getattr(root, "__name__", type(root).__name__), root) for root in roots]

    def walk_value(self, name: str, value: Any, depth: int, seen: set[int]) -> Iterator[tuple[str, Any]]:
        """Returns a value and those within it, each with the name of the nearest variable."""
        kind = type(value)
        if depth == 0 or id(value) in seen:
            return
        yield name, value
        members: list[tuple[str, Any]] = []
        if kind is types.FunctionType:
            members = list_function_state(value) if value.__module__ in self.own_modules or depth == MAX_DEPTH else []
        elif kind is FileCache:
            members = [(name, value.__wrapped__)]
        elif kind in (types.MethodType, types.BuiltinMethodType):
            members = [(name, value.__self__)]
        elif kind is functools.partial:
            members = [(name, value.func), *[(f"{name}.args", part) for part in value.args]]
            members += list_members(value.keywords)
        elif kind in (dict, list, tuple, collections.defaultdict) and len(value) <= MAX_MEMBERS:
            members = [(name, part) for part in list(value.values() if isinstance(value, dict) else value)]
        elif (
            kind is types.SimpleNamespace or (value if issubclass(kind, type) else kind).__module__ in self.own_modules
        ):
            members = [(f"{name}.{key}", part) for key, part in list_members(getattr(value, "__dict__", {}))]
        if members:
            seen.add(id(value))
        for member in members:
            yield from self.walk_value(*member, depth - 1, seen)


def list_members(scope: Mapping[str, Any]) -> list[tuple[str, Any]]:
    return [(name, value) for name, value in list(scope.items()) if not str(name).startswith("__")]


def list_function_state(function: types.FunctionType) -> list[tuple[str, Any]]:
    code = function.__code__
    defaults = zip(reversed(code.co_varnames[: code.co_argcount]), reversed(function.__defaults__ or ()))
    cells = zip(code.co_freevars, map(read_cell, function.__closure__ or ()))
    return [*defaults, *cells, *list_members(function.__kwdefaults__ or {}), *list_members(vars(function))]


def read_cell(cell: Any) -> Any:
    try:
        return cell.cell_contents
    except ValueError:
        return None


def measure_size(value: Any) -> int:
    """Returns -1 for a value that is no container."""
    try:
        if type(value).__name__ == "_lru_cache_wrapper":
            return int(value.cache_info().currsize)
        return len(value) if issubclass(type(value), CONTAINERS) else -1
    except Exception:  # noqa: BLE001
        return -1
