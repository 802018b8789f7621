"""`python3 -m marea` starts the `marea` program."""

import os
import sys

from ._errors import Error
from ._program import find_program

if __name__ == "__main__":
    try:
        program = find_program()
        os.execv(program, [program, *sys.argv[1:]])
    except (Error, OSError) as error:
        sys.exit(f"error: {error}")
