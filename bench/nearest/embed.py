"""Embeds English phrases with all-MiniLM-L6-v2. They come from the comments and docstrings of Python's library."""

from __future__ import annotations

import itertools
import random
import re
import sysconfig
from pathlib import Path

import numpy as np
import onnxruntime
from huggingface_hub import hf_hub_download
from launcher import Failed
from tokenizers import Tokenizer

from .data import Matrix, normalized

MODEL = "Xenova/all-MiniLM-L6-v2"
PHRASE = re.compile(r"\b(?:[A-Za-z][a-z]{0,11} ){5,9}[a-z]{2,12}\b")
BATCH = 64


def phrases(count: int) -> list[str]:
    found: set[str] = set()
    for path in sorted(Path(sysconfig.get_path("stdlib")).rglob("*.py")):
        found.update(phrase.lower() for phrase in PHRASE.findall(path.read_text(errors="replace")))
        if len(found) >= count:
            return random.Random(1).sample(sorted(found), count)
    raise Failed(f"this Python installation has only {len(found)} phrases: lower --phrases")


def embed(count: int) -> Matrix:
    tokenizer = Tokenizer.from_file(hf_hub_download(MODEL, "tokenizer.json"))
    tokenizer.padding = None
    encodings = map(tokenizer.compile().encode, phrases(count))
    texts = sorted((list(one.ids) for one in encodings), key=len)

    onnxruntime.disable_telemetry_events()
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = 1
    model = onnxruntime.InferenceSession(hf_hub_download(MODEL, "onnx/model.onnx"), options)

    # Texts of equal length need no padding.
    vectors = []
    for _, group in itertools.groupby(texts, len):
        while batch := list(itertools.islice(group, BATCH)):
            ids = np.array(batch, dtype=np.int64)
            inputs = {"input_ids": ids, "attention_mask": np.ones_like(ids), "token_type_ids": np.zeros_like(ids)}
            vectors.append(model.run(None, inputs)[0].mean(axis=1))
    return np.random.default_rng(1).permutation(normalized(np.concatenate(vectors)))
