"""Gives a worker the script's settings of the standard library and numpy. `marea._settings` reads them.

Each function imports its own module, because most workers need none of them.
"""

from __future__ import annotations

import os
import re
import sys
import warnings
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING or __package__:
    from .marea_pool_worker import SetupError
else:
    from marea_pool_worker import SetupError

DECIMAL_FIELDS = ("prec", "rounding", "Emin", "Emax", "capitals", "clamp")
# A worker needs this many frames to load a function.
MIN_RECURSION_LIMIT = 200
ZONE_FOLDER = "/usr/share/zoneinfo"


def update_decimal_context(context: Any, settings: dict[str, Any]) -> None:
    for name in DECIMAL_FIELDS:
        setattr(context, name, settings[name])
    for signal in list(context.traps):
        context.traps[signal] = signal.__name__ in settings["traps"]


def set_decimal_context(settings: dict[str, Any]) -> None:
    import decimal

    context = decimal.Context()
    update_decimal_context(context, settings)
    decimal.setcontext(context)


def set_default_decimal_context(settings: dict[str, Any]) -> None:
    import decimal

    update_decimal_context(decimal.DefaultContext, settings)


def set_locale(categories: dict[str, str]) -> None:
    import locale

    for category, name in categories.items():
        try:
            locale.setlocale(getattr(locale, category), name)
        except locale.Error:
            raise SetupError(
                f"the script has set the locale {name} for {category}, but the workers do not have that locale",
                f'use an image that has it, or call `locale.setlocale(locale.{category}, "C")` before the pool\'s call',
            ) from None


def check_time_zone(zone: str) -> None:
    # The C library would silently use UTC. A rule such as `CET-1CEST,M3.5.0,M10.5.0/3` needs no file.
    path = os.path.join(os.environ.get("TZDIR", ZONE_FOLDER), zone.lstrip(":"))
    if "/" in zone and "," not in zone and not os.path.exists(path):
        raise SetupError(
            f"the script has the time zone {zone}, but the workers do not have that zone",
            'use an image with the system package tzdata, or pass `set={"TZ": "UTC"}`',
        )


def set_zone_folders(folders: list[str]) -> None:
    if sys.version_info >= (3, 9):
        import zoneinfo

        zoneinfo.reset_tzpath(folders)


def set_first_weekday(day: int) -> None:
    import calendar

    calendar.setfirstweekday(day)


def set_field_size_limit(limit: int) -> None:
    import csv

    csv.field_size_limit(limit)


def set_dialects(dialects: dict[str, dict[str, Any]]) -> None:
    import csv

    for name, fields in dialects.items():
        csv.register_dialect(name, **fields)


def set_text_domain(settings: dict[str, str]) -> None:
    import gettext

    gettext.textdomain(settings["domain"])
    if settings["folder"]:
        gettext.bindtextdomain(settings["domain"], settings["folder"])


def set_socket_timeout(seconds: float | None) -> None:
    import socket

    socket.setdefaulttimeout(seconds)


def set_digit_limit(digits: int) -> None:
    # An image may have an earlier patch release, which has no limit.
    if hasattr(sys, "set_int_max_str_digits"):
        sys.set_int_max_str_digits(digits)


def set_recursion_limit(limit: int) -> None:
    sys.setrecursionlimit(max(limit, MIN_RECURSION_LIMIT))


def find_category(module: str, name: str) -> type:
    """Returns a category of warnings, or one that matches it by name. A worker need not import its package."""
    category = getattr(sys.modules.get(module), "__dict__", {}).get(name)
    if isinstance(category, type):
        return category

    # Local, so that it travels by value when scikit-learn sends the filters to processes of its own.
    class NamedCategory(type):
        def __subclasscheck__(cls, other: type) -> bool:
            return any((base.__module__, base.__name__) == (module, name) for base in other.__mro__)

    return NamedCategory(name, (Warning,), {"__module__": module})


def describe_filter(entry: tuple[Any, ...]) -> list[Any]:
    """Returns a filter of `warnings` as JSON. Its message and its module are each a pattern, an exact text or None."""
    action, message, category, module, line = entry
    texts = [[text.pattern, text.flags] if isinstance(text, re.Pattern) else text for text in (message, module)]
    return [action, category.__module__, category.__name__, texts, line]


def set_warning_filters(filters: list[Any]) -> None:
    entries = []
    for action, owner, name, texts, line in filters:
        message, module = (re.compile(*text) if isinstance(text, list) else text for text in texts)
        entries.append((action, message, find_category(owner, name), module, line))

    warnings.resetwarnings()
    warnings.filters.extend(entries)  # type: ignore[attr-defined]


def set_numpy_errors(modes: dict[str, Any]) -> None:
    try:
        import numpy
    except ImportError:
        # Only the script uses numpy, and the image lacks it.
        return

    numpy.seterr(**modes)


# The pickle of the function may need these.
EARLY_SETTERS: dict[str, Callable[[Any], None]] = {
    "recursion_limit": set_recursion_limit,
    "zone_folders": set_zone_folders,
}
# These replace what modules set when they load, as in the script.
LATE_SETTERS: dict[str, Callable[[Any], None]] = {
    "default_decimal_context": set_default_decimal_context,
    "decimal_context": set_decimal_context,
    "locale": set_locale,
    "first_weekday": set_first_weekday,
    "field_size_limit": set_field_size_limit,
    "dialects": set_dialects,
    "text_domain": set_text_domain,
    "socket_timeout": set_socket_timeout,
    "digit_limit": set_digit_limit,
    "numpy_errors": set_numpy_errors,
    "warning_filters": set_warning_filters,
}


def apply_settings(settings: dict[str, Any], setters: dict[str, Callable[[Any], None]]) -> None:
    for name, setter in setters.items():
        setting = settings.get(name)
        # A default matters only if a module may have replaced it.
        if setting and (setting["is_changed"] or setting["module"] in sys.modules):
            setter(setting["value"])
