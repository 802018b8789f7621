"""Loads the function of a pool, and stands for the script in its workers.

`pickle` finds the functions and classes of a script in `__main__`, so a pool within a call needs them there. A process
that `multiprocessing` spawns runs this module instead of the script.
"""

from __future__ import annotations

import os
import pickle
import sys
import types
from importlib.machinery import ModuleSpec
from typing import Any

FOLDER_VARIABLE = "MAREA_POOL_FOLDER"


def load_function(folder: str) -> dict[str, Any]:
    """Returns the parts that `marea._staging.write_function` has written, and updates the user's modules."""
    with open(os.path.join(folder, "function.pickle"), "rb") as file:
        parts: dict[str, Any] = pickle.load(file)
    for owner, name, value in parts["module_values"]:
        # An equal object stays, because others may refer to it.
        if name not in vars(owner) or not has_same_pickle(vars(owner)[name], value):
            setattr(owner, name, value)
    return parts


def has_same_pickle(one: object, other: object) -> bool:
    try:
        return one is other or pickle.dumps(one, pickle.HIGHEST_PROTOCOL) == pickle.dumps(
            other, pickle.HIGHEST_PROTOCOL
        )
    except Exception:  # noqa: BLE001
        return False


def replace_main(definitions: dict[str, Any]) -> None:
    main = types.ModuleType("__main__")
    vars(main).update(definitions, __spec__=ModuleSpec(__name__, None))
    sys.modules["__main__"] = main


if __name__ == "__mp_main__":
    globals().update(load_function(os.environ[FOLDER_VARIABLE])["main"])
