"""Values of every BSON type that pymongo can encode, and a text form that distinguishes the types."""
from __future__ import annotations

import json
from typing import Any

from bson import Binary, Code, DatetimeMS, Decimal128, Int64, MaxKey, MinKey, ObjectId, Regex, Timestamp
from bson.codec_options import CodecOptions, DatetimeConversion

# Python's datetime does not cover BSON's range.
CODEC: CodecOptions[Any] = CodecOptions(datetime_conversion=DatetimeConversion.DATETIME_MS)

SMALL_NUMBERS = [
    0, 1, 2, 3, -1, 7, Int64(0), Int64(1), Int64(2), Int64(-5), 0.0, 1.0, 2.0, 2.5, -1.5, 0.1,
    *map(Decimal128, ["0", "1", "2.0", "2.50", "-1.5", "0.3"]),
]
EXTREME_NUMBERS = [
    2**31 - 1, -(2**31), Int64(2**31), Int64(2**53 + 1), Int64(2**63 - 1), Int64(-(2**63)),
    -0.0, 2.0**53, 2.0**63, 1e21, 1e300, 5e-324, float("inf"), float("-inf"), float("nan"),
    *map(Decimal128, ["-0", "1E+3", "1E-6176", "1E+400", "1234567890123456789012345678901234", "Infinity", "NaN"]),
]
STRINGS = [
    "", "a", "ab", "Ab", "b", "a b,c", " a ", "é", "日本", "😀", "1", "2.5", "a\0b", '"\\\n', "2024-02-29T12:00:00Z",
    "A", "B", "E", "10", "ab\n",
]
# MongoDB 7.0's `$dateAdd` loses a second if a date before 1970 has milliseconds.
DATES = [DatetimeMS(ms) for ms in (0, -1000, 951_782_400_000, 1_709_208_000_123, 1_711_846_800_000, 1_735_689_599_999)]
EXTREME_DATES = [DatetimeMS(ms) for ms in (-62_135_596_801_000, 253_402_300_800_000, 2**63 - 1, -(2**63))]
# MongoDB 7.0 converts an ObjectId from after 2038 to a date before 1970.
OBJECT_IDS = [ObjectId(digits) for digits in ("0" * 24, "65e07240aabbccddeeff0011", "7" + "f" * 23)]
BINARIES = [b"", b"\0", b"\xff", b"ab", Binary(b"ab", 2), Binary(bytes(range(16)), 4), Binary(b"a", 128)]
REGEXES = [Regex("^a"), Regex("b$", "i"), Regex("a.b", "ms")]
OTHERS = [
    None, True, False, MinKey(), MaxKey(), Timestamp(1, 2), Timestamp(2, 1), Timestamp(2**32 - 1, 2**32 - 1),
    Code("f()"), Code("f(x)", {"x": Int64(1)}),
]
SCALARS = [
    *SMALL_NUMBERS, *EXTREME_NUMBERS, *STRINGS, *DATES, *EXTREME_DATES, *OBJECT_IDS, *BINARIES, *REGEXES, *OTHERS,
]
# No two of these are equal.
IDS = [
    1, Int64(2), 2.5, Decimal128("3.10"), -1, Int64(2**63 - 1), float("inf"), "", "1", "a", "é", *OBJECT_IDS,
    *DATES[:3], *BINARIES, None, True, False, MinKey(), MaxKey(), Timestamp(1, 2), {}, {"x": 1}, {"x": 1, "y": "a"},
    {"y": "a", "x": 1}, {"x": [1, 2]},
]


def show(value: Any) -> str:
    """Two values have the same text only if their types, their content and the order of their fields are the same."""
    if isinstance(value, dict):
        return "{" + ", ".join(f"{name}: {show(member)}" for name, member in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(map(show, value)) + "]"
    if isinstance(value, Int64):
        return f"Int64({int(value)})"
    if isinstance(value, Regex):
        return f"Regex({value.pattern!r}, {int(value.flags)})"
    if isinstance(value, Code):
        return f"Code({str(value)!r}, {show(value.scope)})"
    if value is None or type(value) in (bool, str):
        return json.dumps(value, ensure_ascii=False)
    return repr(value)
