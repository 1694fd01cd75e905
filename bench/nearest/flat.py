"""FAISS's exact index, in this process."""

from __future__ import annotations

import faiss
import numpy as np

from .data import DIMENSIONS, LIMIT, Dataset, Timing, timed

NAME = f"FAISS {faiss.__version__}, flat"


def measure(data: Dataset, threads: int, seconds: float) -> Timing:
    """One shard for each thread makes sure that a single query uses them all."""
    faiss.omp_set_num_threads(1)
    index = faiss.IndexShards(DIMENSIONS, threads > 1, True)
    for part in np.array_split(data.vectors, threads):
        shard = faiss.IndexFlatIP(DIMENSIONS)
        shard.add(part)
        index.add_shard(shard)
    return timed(lambda n: index.search(data.queries[n : n + 1], LIMIT)[1][0].tolist(), seconds)
