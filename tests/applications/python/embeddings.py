"""Deterministic embeddings, in which texts are similar if they share words."""
import math
import random

DIMENSIONS = 256
NOTES = {"cats": "cats chase mice", "dogs": "dogs chase cats and cars", "raft": "raft elects a leader"}


def embed(text: str) -> list[float]:
    generators = [random.Random(word) for word in text.split()]
    return [sum(generator.uniform(-1, 1) for generator in generators) for _ in range(DIMENSIONS)]


def score(one: str, other: str) -> float:
    """The score of a cosine index."""
    left = embed(one)
    right = embed(other)
    dot = sum(a * b for a, b in zip(left, right, strict=True))
    return (1 + dot / math.hypot(*left) / math.hypot(*right)) / 2
