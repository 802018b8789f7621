"""A hand-written loop for the scenario `pieces-model`: embeds the files that its arguments name."""

import importlib
import json
import sys
from pathlib import Path

embed = importlib.import_module("embed").embed

for name in sys.argv[1:]:
    print(json.dumps(embed(Path(name)).tolist()))
