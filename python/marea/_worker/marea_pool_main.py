"""Runs instead of the script in a process that `multiprocessing` spawns within a call, and gives it the same names."""

import sys

if __name__ == "__mp_main__":
    # This loads the function, and puts the definitions of the script into `__main__`.
    __import__("marea_pool_worker")
    globals().update({name: value for name, value in vars(sys.modules["__main__"]).items() if name[:2] != "__"})
