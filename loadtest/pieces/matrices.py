"""Imports numpy and computes for about a second. Prints its argument and the result."""

import importlib
import sys

ROUNDS = 1_300
SIZE = 300

# By name, because the type checker has no numpy.
numpy = importlib.import_module("numpy")
matrix = numpy.random.default_rng(int(sys.argv[1])).random((SIZE, SIZE))
for _ in range(ROUNDS):
    matrix = matrix @ matrix.T
    matrix /= matrix.max()
sys.stdout.write(f"{sys.argv[1]} {matrix.mean():.6f}\n")
