"""Embeds text files with all-MiniLM-L6-v2. Each worker loads the model once.

ONNX Runtime has no build for Python 3.15 yet, so use the version in `.python-version`.

    pip install -r requirements.txt
    marea run emb --each texts --call embed.py:embed
"""

from __future__ import annotations

import os
from pathlib import Path

import numpy as np
import onnxruntime
from huggingface_hub import hf_hub_download
from tokenizers import Tokenizer, Truncation

MODEL = "Xenova/all-MiniLM-L6-v2"
# The model's authors cut texts at this length.
MAX_TOKENS = 256

settings = Tokenizer.from_file(hf_hub_download(MODEL, "tokenizer.json"))
settings.padding = None
settings.truncation = Truncation(max_length=MAX_TOKENS)
tokenizer = settings.compile()

options = onnxruntime.SessionOptions()
# ONNX Runtime ignores this variable, and with 0 each worker would use every core.
options.intra_op_num_threads = int(os.environ.get("OMP_NUM_THREADS") or 0)
session = onnxruntime.InferenceSession(
    hf_hub_download(MODEL, "onnx/model.onnx"), options, providers=["CPUExecutionProvider"]
)


def embed(path: Path) -> np.typing.NDArray[np.float32]:
    """Returns the mean of the text's token vectors, scaled to length 1."""
    ids = np.array([tokenizer.encode(path.read_text(encoding="utf-8")).ids], dtype=np.int64)
    inputs = {"input_ids": ids, "attention_mask": np.ones_like(ids), "token_type_ids": np.zeros_like(ids)}
    mean = session.run(None, inputs)[0][0].mean(axis=0)
    return np.asarray(mean / np.linalg.norm(mean))
