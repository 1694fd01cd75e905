"""Unit vectors, queries, and their exact nearest neighbours."""

from __future__ import annotations

import statistics
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import numpy as np

# A NumPy array; the linters run without NumPy.
Matrix = Any
DIMENSIONS = 384
LIMIT = 10
QUERIES = 100
CHUNK = 20_000


def normalized(vectors: Matrix) -> Matrix:
    return (vectors / np.linalg.norm(vectors, axis=1, keepdims=True)).astype("<f4")


@dataclass
class Timing:
    median_ms: float
    p95_ms: float
    answers: list[list[int]]


def timed(search: Callable[[int], list[int]], seconds: float) -> Timing:
    """Runs the queries by number, one at a time: at least 20, and again from the first until the time is over."""
    times: list[float] = []
    answers = []
    end = time.monotonic() + seconds
    while len(times) < 20 or time.monotonic() < end:
        began = time.perf_counter()
        answers.append(search(len(times) % QUERIES))
        times.append((time.perf_counter() - began) * 1000)
    return Timing(statistics.median(times), statistics.quantiles(times, n=20)[-1], answers)


class Dataset:
    def __init__(self, kind: str, size: int, embeddings: Matrix) -> None:
        generator = np.random.default_rng(2)

        def draw(count: int) -> Matrix:
            if kind == "random":
                return normalized(generator.standard_normal((count, DIMENSIONS), dtype=np.float32))
            # A sum keeps the dominant dimensions and the clusters of the model.
            first, second = generator.integers(QUERIES, len(embeddings), (2, count))
            weights = generator.uniform(0.3, 1, (count, 1)).astype(np.float32)
            return normalized(embeddings[first] + weights * embeddings[second])

        self.queries = draw(QUERIES) if kind == "random" else embeddings[:QUERIES]
        if kind == "real":
            self.vectors = embeddings[QUERIES:][: size or None]
        else:
            self.vectors = np.empty((size, DIMENSIONS), "<f4")
            for first in range(0, size, CHUNK):
                self.vectors[first : first + CHUNK] = draw(min(CHUNK, size - first))

    def nearest(self, stride: int = 1) -> list[list[int]]:
        """The answers among every `stride`th vector by brute force, in double precision and with ties by position."""
        vectors = self.vectors[::stride]
        answers = []
        for query, rough in zip(self.queries, self.queries @ vectors.T, strict=True):
            # The margin is far above the rounding error of single precision.
            close = np.flatnonzero(rough >= np.partition(rough, -LIMIT)[-LIMIT] - 1e-3)
            exact = vectors[close].astype(np.float64)
            scores = (exact * query).sum(axis=1) / np.linalg.norm(exact, axis=1)
            answers.append((close[np.argsort(-scores, kind="stable")[:LIMIT]] * stride).tolist())
        return answers
