"""Runs a function or a command for each piece of work, on this computer or on a cluster.

    vectors = marea.map(embed, sorted(Path("texts").iterdir()))
    fits = marea.run(["python3", "fit.py", "{rate}"], name="fits", grid={"rate": [0.1, 0.01]})
    with marea.Pool() as pool:
        models = pool.map(lambda frame: fit(frame, depth), frames)

The package is a thin layer over the `marea` program, which schedules the pieces and keeps their results.
"""

from ._errors import Error, Failure, PiecesFailed
from ._map import map
from ._pool import Pool
from ._run import Result, run

__all__ = ["Error", "Failure", "PiecesFailed", "Pool", "Result", "map", "run"]
