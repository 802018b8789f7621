"""Decides which findings of a pool's workers deserve a warning or an error."""

from __future__ import annotations

from ._environment import list_arguments
from ._errors import Error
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
    return messages


def refuse_other_arguments(findings: set[tuple[str, str]], run: Run) -> None:
    """Raises if installed code has computed a result from other arguments than the script has now."""
    digests = {digest for kind, digest in findings if kind == READ_ARGUMENTS}
    if digests - {hash_arguments(list_arguments())} and not run.options.get("keep_results"):
        raise Error(
            "the results may be stale, because installed code has read a sys.argv that differs from this script's; "
            "name `sys.argv` in the function, so that it counts, or accept the results with `keep_results=True`"
        )
