"""Reads the script's global settings of the standard library and numpy, which a forked worker would inherit."""

from __future__ import annotations

import contextvars
import locale
import os
import sys
import warnings
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from ._environment import hash_text, read_first_environment
from ._modules import is_standard
from ._worker.marea_pool_settings import DECIMAL_FIELDS, describe_filter

DEFAULT_DECIMAL_CONTEXT = {
    "prec": 28,
    "rounding": "ROUND_HALF_EVEN",
    "Emin": -999999,
    "Emax": 999999,
    "capitals": 1,
    "clamp": 0,
    "traps": ["DivisionByZero", "InvalidOperation", "Overflow"],
}
DEFAULT_FIELD_SIZE_LIMIT = 131072
DEFAULT_NUMPY_ERRORS = {"divide": "warn", "over": "warn", "under": "ignore", "invalid": "warn"}
DEFAULT_RECURSION_LIMIT = 1000
DEFAULT_TEXT_DOMAIN = {"domain": "messages", "folder": ""}
DIALECT_FIELDS = (
    "delimiter",
    "doublequote",
    "escapechar",
    "lineterminator",
    "quotechar",
    "quoting",
    "skipinitialspace",
    "strict",
)
LOCALE_CATEGORIES = ("LC_COLLATE", "LC_MESSAGES", "LC_MONETARY", "LC_NUMERIC", "LC_TIME")
# These differ only in their encoding.
PLAIN_LOCALES = ("c", "posix", "c.utf8", "c.utf-8")
# These turn some of their own warnings into errors when they start.
TOOL_PACKAGES = ("IPython", "pytest", "_pytest")


@dataclass(frozen=True)
class Setting:
    """A setting with its value as JSON. `name` selects its setter in `marea_pool_settings.py`, if any."""

    name: str
    module: str
    value: Any
    # Its value in a new interpreter.
    default: Any
    # Its name for people. A setting without one does not count for reuse.
    label: str = ""

    @property
    def is_changed(self) -> bool:
        return bool(self.value != self.default)


def read_settings() -> list[Setting]:
    settings = [*read_number_settings(), *read_text_settings(), *read_time_settings(), *read_error_settings()]

    # These two only decide when a call gives up, and libraries such as Jedi set them.
    if sys.getrecursionlimit() != DEFAULT_RECURSION_LIMIT:
        settings.append(Setting("recursion_limit", "sys", sys.getrecursionlimit(), DEFAULT_RECURSION_LIMIT))
    if socket := find_loaded("socket"):
        settings.append(Setting("socket_timeout", "socket", socket.getdefaulttimeout(), None))
    return settings


def hash_settings(settings: list[Setting]) -> dict[str, str]:
    """Returns hashes of the settings that count for reuse, by their names for people."""
    counted = [setting for setting in settings if setting.label and setting.is_changed]
    return {setting.label: hash_text(repr(setting.value)) for setting in counted}


def describe_settings(settings: list[Setting]) -> dict[str, Any]:
    return {one.name: {"module": one.module, "value": one.value, "is_changed": one.is_changed} for one in settings}


def find_loaded(name: str) -> Any:
    """Returns a standard module if the script has loaded it, and not a module of the user with the same name."""
    module = sys.modules.get(name)
    file = getattr(module, "__file__", None)
    return module if file and is_standard(Path(file)) else None


def read_error_settings() -> Iterator[Setting]:
    """All filters and modes reach the workers. They count for reuse only if they decide whether a call raises."""
    filters = list_filters()
    yield Setting("warning_filters", "warnings", list(map(describe_filter, filters)), None)

    deciding = select_deciding_filters(filters)
    yield Setting("", "warnings", list(map(describe_filter, deciding)), [], "the filters of `warnings`")

    if read_modes := getattr(sys.modules.get("numpy"), "geterr", None):
        modes = read_modes()
        may_raise = bool(deciding) or not {"raise", "call", "log"}.isdisjoint(modes.values())
        yield Setting("numpy_errors", "numpy", modes, DEFAULT_NUMPY_ERRORS, "`numpy.seterr`" if may_raise else "")


def list_filters() -> list[Any]:
    """Returns the filters of `warnings`, each with one category. `simplefilter` also takes a tuple of them."""
    # Since Python 3.14, a context may have filters of its own.
    current: Any = getattr(warnings, "_get_filters", lambda: warnings.filters)()
    filters = []
    for action, message, categories, module, line in list(current):
        for category in categories if isinstance(categories, tuple) else [categories]:
            filters.append((action, message, category, module, line))
    return filters


def select_deciding_filters(filters: list[Any]) -> list[Any]:
    """Returns the filters that raise an error, and those that come first and may exempt a warning from them."""
    raising: list[type] = []
    deciding: list[Any] = []
    for entry in reversed(filters):
        action, _, category, _, _ = entry
        if category.__module__.partition(".")[0] in TOOL_PACKAGES:
            continue

        if action == "error":
            raising.append(category)
        if any(issubclass(category, other) or issubclass(other, category) for other in raising):
            deciding.insert(0, entry)
    return deciding


def read_number_settings() -> Iterator[Setting]:
    if decimal := find_loaded("decimal"):
        # In a copy, because the first `getcontext` of a thread fixes its context.
        current = describe_decimal_context(contextvars.copy_context().run(decimal.getcontext))
        yield Setting("decimal_context", "decimal", current, DEFAULT_DECIMAL_CONTEXT, "the context of `decimal`")

        template = describe_decimal_context(decimal.DefaultContext)
        label = "`decimal.DefaultContext`"
        yield Setting("default_decimal_context", "decimal", template, DEFAULT_DECIMAL_CONTEXT, label)

    if hasattr(sys, "get_int_max_str_digits"):
        inherited = read_first_environment().get("PYTHONINTMAXSTRDIGITS", "")
        default = int(inherited) if inherited.isdecimal() else sys.int_info.default_max_str_digits
        yield Setting("digit_limit", "sys", sys.get_int_max_str_digits(), default, "`sys.set_int_max_str_digits`")


def describe_decimal_context(context: Any) -> dict[str, Any]:
    traps = sorted(signal.__name__ for signal, is_trapped in context.traps.items() if is_trapped)
    return {**{name: getattr(context, name) for name in DECIMAL_FIELDS}, "traps": traps}


def read_text_settings() -> Iterator[Setting]:
    if categories := list_changed_locales():
        yield Setting("locale", "locale", categories, {}, "the locale")

    if csv := find_loaded("csv"):
        limit = csv.field_size_limit()
        yield Setting("field_size_limit", "csv", limit, DEFAULT_FIELD_SIZE_LIMIT, "`csv.field_size_limit`")
        yield Setting("dialects", "csv", list_changed_dialects(csv), {}, "the dialects of `csv`")

    if gettext := find_loaded("gettext"):
        domain = gettext.textdomain()
        value = {"domain": domain, "folder": os.fsdecode(gettext._localedirs.get(domain) or "")}
        yield Setting("text_domain", "gettext", value, DEFAULT_TEXT_DOMAIN, "the domain of `gettext`")


def list_changed_locales() -> dict[str, str]:
    names = {category: locale.setlocale(getattr(locale, category)) for category in LOCALE_CATEGORIES}
    changed = {category: name for category, name in names.items() if name.lower() not in PLAIN_LOCALES}

    # Python takes only this category from the environment. It falls back to a plain locale if that one is missing.
    name = locale.setlocale(locale.LC_CTYPE)
    environment = read_first_environment()
    inherited = environment.get("LC_ALL") or environment.get("LC_CTYPE") or environment.get("LANG")
    if name.lower() not in PLAIN_LOCALES and name not in (inherited, "UTF-8"):
        changed["LC_CTYPE"] = name
    return changed


def list_changed_dialects(csv: Any) -> dict[str, dict[str, Any]]:
    standard = {"excel": csv.excel, "excel-tab": csv.excel_tab, "unix": csv.unix_dialect}
    dialects = {name: describe_dialect(csv.get_dialect(name)) for name in sorted(csv.list_dialects())}
    return {
        name: fields
        for name, fields in dialects.items()
        if name not in standard or fields != describe_dialect(standard[name])
    }


def describe_dialect(dialect: Any) -> dict[str, Any]:
    # The standard classes lack `strict`.
    return {name: getattr(dialect, name, False) for name in DIALECT_FIELDS}


def read_time_settings() -> Iterator[Setting]:
    if calendar := find_loaded("calendar"):
        yield Setting("first_weekday", "calendar", int(calendar.firstweekday()), 0, "`calendar.setfirstweekday`")

    if zoneinfo := find_loaded("zoneinfo"):
        folders = Setting("zone_folders", "zoneinfo", list(zoneinfo.TZPATH), list_zone_folders(), "`zoneinfo.TZPATH`")
        # An image has its own default.
        if folders.is_changed:
            yield folders


def list_zone_folders() -> list[str]:
    """Returns the folders in which `zoneinfo` looks by default."""
    # `zoneinfo` has loaded it, and other scripts need not wait for it.
    import sysconfig

    text = read_first_environment().get("PYTHONTZPATH", sysconfig.get_config_var("TZPATH") or "")
    return [folder for folder in text.split(os.pathsep) if os.path.isabs(folder)]
