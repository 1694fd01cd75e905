"""Random aggregation expressions, from the signatures of the operators in docs/reference/query-language.md."""
from __future__ import annotations

import re
from typing import Any

from bson import Int64, Regex
from bson_values import DATES, show

from .patterns import Patterns
from .values import FIELDS

FIELD_PATH = re.compile(r'"\$[a-z_]')
# Arguments that are drawn from a list. Any other argument names a kind of expression.
CHOICES: dict[str, list[Any]] = {
    "index": [0, 1, 2, 3, Int64(1), 2.0],
    "offset": [-2, -1, 0, 1, 2, Int64(40)],
    "count": [1, 2, Int64(3)],
    "part": ["a", "b", " ", ",", "é"],
    "pattern": ["a", "^(a)(b)?", "[^a]", Regex("B", "i"), {"$concat": ["^", {"$substrCP": [{"$type": "$a"}, 0, 1]}]}],
    "integer": [6, -3, Int64(2**40 + 3), "$n", *[{"$convert": {"input": "$m", "to": "long", "onError": 5}}] * 3],
    "double": [{"$convert": {"input": field, "to": "double", "onError": "a"}} for field in ("$n", "$m")],
    "order": [1, -1],
    "name": ["x", "y", "z"],
    "flag": [True, False],
    "year": [1969, 2000, 2024],
    "start": ["$t", "$t", *DATES],
    "unit": ["year", "quarter", "month", "week", "day", "hour", "minute", "second", "millisecond"],
    "zone": ["UTC", "Europe/Berlin", "America/New_York", "+05:30"],
    "weekday": ["monday", "sunday"],
    "format": ["%Y-%m-%d", "%H:%M:%S.%L %z", "%j %w %u %U %V %G %%", "%b %B %Z"],
    "date text": ["2024-02-29", "2024-02-29T12:00:00.123", "1969-12-31T23:59:59Z", "$missing"],
    "hex": ["65E07240AABBCCDDEEFF0011", "$s", None],
    "target": ["string", "bool", "int", "long", "double", "decimal", "date", "objectId"],
    "field": ["$a", "$b", "$n", "$s", "$t", "$_id"],
    "element": ["$$this", {"$type": "$$this"}, {"$gt": ["$$this", 1]}, {"$isNumber": "$$this"}],
    "fold": [{"$max": ["$$value", "$$this"]}, {"$sum": ["$$value", "$$this"]}, ["$$value", "$$this"]],
    "variable": ["$$v", ["$$v", "$$ROOT.n"], {"$type": "$$v"}, {"$ifNull": ["$$v", "$$REMOVE"]}],
    "pairs": [{"$objectToArray": "$o"}, {"$literal": [["x", 1], ["y", 2.5], ["x", None]]}],
}
ZONED = {"date": "date", "timezone?": "zone"}
DATE_PARTS = ("$year $month $dayOfMonth $dayOfWeek $dayOfYear $week $isoWeekYear $isoWeek $isoDayOfWeek $hour $minute "
              "$second $millisecond")
# By kind of result: operators and their arguments. A name that ends with `?` is optional.
SIGNATURES: dict[str, list[tuple[str, Any]]] = {
    "number": [
        ("$add $subtract $multiply $divide $mod", ["number", "number"]),
        ("$add $multiply $sum $avg $min $max", ["number", "number", "number"]),
        ("$abs $ceil $floor $round $trunc", ["number"]),
        ("$round $trunc", ["number", "offset"]),
        ("$toInt $toLong $toDouble $toDecimal", ["number"]),
        ("$sum $avg $stdDevPop $stdDevSamp $size", ["array"]),
        ("$subtract", ["date", "date"]),
        ("$toLong $toDouble", ["date"]),
        ("$bitAnd $bitOr $bitXor", ["integer", "integer", "integer?"]),
        ("$bitNot", ["integer"]),
        ("$pow", ["offset", "index"]),
        ("$degreesToRadians $radiansToDegrees", ["number"]),
        ("$bsonSize", ["object"]),
        ("$cmp", ["any", "any"]),
        ("$strcasecmp", ["string", "string"]),
        ("$strLenCP $strLenBytes $binarySize", ["string"]),
        ("$indexOfCP $indexOfBytes", ["string", "part", "index?"]),
        ("$indexOfArray", ["array", "any", "index?"]),
        (DATE_PARTS, ZONED),
        ("$dateDiff", {"startDate": "date", "endDate": "date", "unit": "unit", "timezone?": "zone"}),
    ],
    "string": [
        ("$concat", ["string", "string"]),
        ("$toLower $toUpper", ["string"]),
        ("$substrCP $substrBytes $substr", ["string", "index", "index"]),
        ("$trim $ltrim $rtrim", {"input": "string", "chars?": "part"}),
        ("$replaceOne $replaceAll", {"input": "string", "find": "part", "replacement": "string"}),
        ("$type", ["any"]),
        ("$toString", ["number"]),
        ("$toString", ["date"]),
        ("$dateToString", {**ZONED, "format?": "format", "onNull?": "part"}),
    ],
    "date": [
        ("$add $subtract", ["date", "offset"]),
        ("$dateAdd $dateSubtract", {"startDate": "start", "unit": "unit", "amount": "offset", "timezone?": "zone"}),
        ("$dateTrunc", {**ZONED, "unit": "unit", "binSize?": "count", "startOfWeek?": "weekday"}),
        ("$dateFromParts", {"year": "year", "month?": "offset", "day?": "offset", "timezone?": "zone"}),
        ("$dateFromString", {"dateString": "date text", "onError?": "date"}),
        ("$toDate", ["date text"]),
    ],
    "array": [
        ("$concatArrays $setUnion $setIntersection $setDifference", ["array", "array"]),
        ("$firstN $lastN $minN $maxN", {"input": "array", "n": "count"}),
        ("$reverseArray", ["array"]),
        ("$slice", ["array", "offset", "count?"]),
        ("$sortArray", {"input": "array", "sortBy": "order"}),
        ("$range", ["offset", "offset", "count?"]),
        ("$zip", {"inputs": ["array", "array"], "useLongestLength?": "flag"}),
        ("$filter", {"input": "array", "cond": "element", "limit?": "count"}),
        ("$map", {"input": "array", "in": "element"}),
        ("$split", ["string", "part"]),
        ("$regexFindAll", {"input": "string", "regex": "pattern"}),
        ("$objectToArray", ["object"]),
    ],
    "object": [
        ("$mergeObjects", ["object", "object"]),
        ("$setField", {"field": "name", "input": "object", "value": "any"}),
        ("$unsetField", {"field": "name", "input": "object"}),
        ("$arrayToObject", ["pairs"]),
        ("$regexFind", {"input": "string", "regex": "pattern"}),
        ("$dateToParts", {**ZONED, "iso8601?": "flag"}),
    ],
    "bool": [
        ("$eq $ne $gt $gte $lt $lte $and $or", ["any", "any"]),
        ("$eq $ne $gt $gte $lt $lte", ["number", "number"]),
        ("$not $isNumber $isArray $toBool", ["any"]),
        ("$in", ["any", "array"]),
        ("$setEquals $setIsSubset", ["array", "array"]),
        ("$allElementsTrue $anyElementTrue", ["array"]),
        ("$regexMatch", {"input": "string", "regex": "pattern"}),
    ],
    "any": [
        ("$ifNull $min $max", ["any", "any"]),
        ("$cond", ["any", "any", "any"]),
        ("$switch", {"branches": [{"case": "bool", "then": "any"}], "default": "any"}),
        ("$first $last $min $max", ["array"]),
        ("$arrayElemAt", ["array", "offset"]),
        ("$reduce", {"input": "array", "initialValue": "number", "in": "fold"}),
        ("$let", {"vars": {"v": "any"}, "in": "variable"}),
        ("$getField", {"field": "name", "input": "object"}),
        ("$convert", {"input": "field", "to": "target", "onError": "part", "onNull?": "part"}),
        ("$toObjectId", ["hex"]),
    ],
}
# The last digit of these depends on the mathematical library, also between two builds of MongoDB.
FUNCTIONS = [
    ("$sqrt $exp $ln $log10", ["number"]),
    ("$pow $log", ["number", "number"]),
    ("$sin $cos $tan $asin $acos $atan $sinh $cosh $tanh $asinh $acosh $atanh", ["double"]),
    ("$atan2", ["double", "double"]),
]
OPERATORS = {
    kind: [(name, arguments) for names, arguments in rows for name in names.split()]
    for kind, rows in SIGNATURES.items()
}
OPERATORS["any"] = [operator for operators in OPERATORS.values() for operator in operators]


class Expressions(Patterns):
    def call(self, kind: str = "any", depth: int = 1) -> Any:
        """Prefers arguments that read a field: MongoDB reports an error in a constant even if no document is read."""
        name, signature = self.choice(OPERATORS[kind])
        draws = [self.arguments(signature, depth) for _ in range(8)]
        return {name: next((one for one in draws if FIELD_PATH.search(show(one))), draws[0])}

    def function(self) -> Any:
        names, signature = self.choice(FUNCTIONS)
        return {self.choice(names.split()): self.arguments(signature, 0)}

    def arguments(self, signature: Any, depth: int) -> Any:
        if isinstance(signature, dict):
            names = [name for name in signature if not name.endswith("?") or self.chance(0.5)]
            return {name.rstrip("?"): self.arguments(signature[name], depth) for name in names}
        if isinstance(signature, list):
            return [self.arguments(one, depth) for one in signature if not str(one).endswith("?") or self.chance(0.5)]
        kind = signature.rstrip("?")
        return self.choice(CHOICES[kind]) if kind in CHOICES else self.expression(kind, depth)

    def expression(self, kind: str = "any", depth: int = 1) -> Any:
        if self.chance(0.02):
            kind = "any"
        if kind == "bool" or (depth > 0 and self.chance(0.15)):
            return self.call(kind, depth - 1)
        if self.chance(0.2):
            return {"$literal": self.value(kind)}
        if kind == "any":
            return "$" + self.choice([*FIELDS, "a", "b", "_id", "o.x", "r.x", "a.x", "missing"])
        return "$" + self.choice([name for name, usual in FIELDS.items() if usual == kind])
