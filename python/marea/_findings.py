"""Decides which findings of a pool's workers deserve a warning."""

from __future__ import annotations

from ._environment import list_arguments
from ._run import Run
from ._worker.marea_pool_watch import (
    COPIED_GENERATOR,
    INITIALIZED_GENERATOR,
    KEPT_FILES,
    NUMPY_GENERATOR,
    READ_ARGUMENTS,
    hash_arguments,
    is_numpy_seeded,
)

SEED_ADVICE = "seed a generator from the item"


def describe_findings(findings: set[tuple[str, str]], run: Run) -> list[str]:
    """Returns at most one warning per kind."""
    has_reused = bool(run.status.get("reused"))
    findings = findings - {(READ_ARGUMENTS, hash_arguments(list_arguments()))}
    names = {kind: f"`{name}`" if name else "a generator within an object" for kind, name in sorted(findings)}
    messages = []
    for kind, name in names.items():
        if kind == COPIED_GENERATOR:
            messages.append(f"each worker gets a copy of {name}, so all may draw the same numbers; {SEED_ADVICE}")
        elif kind == NUMPY_GENERATOR and is_numpy_seeded():
            messages.append(f"the calls draw from {name}, but its seed in this process does not apply; {SEED_ADVICE}")
        elif kind == INITIALIZED_GENERATOR and has_reused:
            messages.append(
                f"the calls draw from {name}, which the initializer has set up, so new and reused results may have "
                f"the same numbers; {SEED_ADVICE}"
            )
        elif kind == KEPT_FILES and not run.options.get("input"):
            messages.append(
                f"{name} may be a cache that keeps the file of one item for others, whose results would miss a "
                "change of that file; name the files with `input=`"
            )
        elif kind == READ_ARGUMENTS:
            messages.append(
                "installed code reads sys.argv, and the results do not follow the arguments of this script; read them "
                "in the script, and pass their values"
            )
    return messages
