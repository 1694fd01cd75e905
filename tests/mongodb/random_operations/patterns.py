"""Random regular expressions in PCRE's syntax, and strings that they are likely to match."""
from __future__ import annotations

from .values import Document, Values

ALPHABET = "aaabbAB1_ .<{]-&\n\n\réÉ٣\u212a"
ATOMS = [
    *"aabbAk1é. {]", r"\w", r"\W", r"\d", r"\D", r"\s", r"\S", r"\h", r"\v", r"\N", r"\n", r"\<", r"\.", r"\x41",
    r"\Qa.\E", r"\pL", r"\P{N}", "[ab]", "[^a]", "[]a-]", "[a&&b]", r"[^\W_]", "[[:upper:]]", "[[:^alpha:]1]", "[a-z]",
    r"\141",
]
ASSERTIONS = ["^", "^", "$", "$", r"\b", r"\B", r"\A", r"\z", r"\Z", "(?i)", "(?-i)", "(?m)", "(?<=a)", r"(?<!\w)"]
QUANTIFIERS = ["*", "+", "?", "*?", "+?", "{2}", "{1,2}", "{2,}", "++"]


class Patterns(Values):
    def pattern(self, depth: int = 2) -> str:
        branches = ["".join(self.several(lambda: self.piece(depth), 1)) for _ in range(self.choice([1, 1, 1, 2]))]
        return "|".join(branches)

    def piece(self, depth: int) -> str:
        quantifier, draw = self.choice(QUANTIFIERS) if self.chance(0.3) else "", self.random()
        if draw < 0.25:
            return self.choice(ASSERTIONS)
        if draw < 0.28:
            return rf"({self.choice(ATOMS)})\g{{-1}}"
        if draw < 0.45 and depth > 0:
            opening = self.choice(["(", "(", "(?:", "(?i:", "(?=", "(?!", "(?>"])
            # A repeated group cannot be empty: the matchers differ in what an empty repetition captures.
            return f"{opening}{self.pattern(depth - 1)})" if not quantifier else f"(.(?:{self.pattern(0)})){quantifier}"
        atom = self.choice(ATOMS)
        # The option x would leave a stray quantifier, which only JettraDB accepts, for programs of version 0.2.
        return (r"\ " if atom == " " and quantifier else atom) + quantifier

    def options(self) -> str:
        return self.choice(["", "", "", "i", "m", "s", "x", "ims"])

    def search(self) -> Document:
        """An expression that applies one pattern to several strings."""
        subjects = ["".join(self.choices(ALPHABET, k=self.randint(0, 6))) for _ in range(12)]
        arguments = {"input": "$$this", "regex": {"$literal": self.pattern()}, "options": self.options()}
        return {"$map": {"input": subjects, "in": {self.choice(["$regexMatch", "$regexFindAll"]): arguments}}}
