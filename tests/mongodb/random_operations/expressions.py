"""Random aggregation expressions, from the signatures of the operators in docs/reference/query-language.md."""
from __future__ import annotations

import re
from typing import Any

from bson import Int64, Regex
from bson_values import show

from .patterns import Patterns
from .values import FIELDS

FIELD_PATH = re.compile(r'"\$[a-z_]')
# Arguments that are drawn from a list. Any other argument names a kind of expression.
CHOICES: dict[str, list[Any]] = {
    "index": [0, 1, 2, 3, Int64(1), 2.0],
    "offset": [-2, -1, 0, 1, 2, 13, Int64(40)],
    "count": [1, 2, Int64(3), 5],
    "part": ["a", "b", " ", ",", "ab", "a "],
    "pattern": ["a", "^(a)(b)?", "[^a]", "b*", "a|b", r"\w", Regex("B", "i")],
    "integer": [6, -3, Int64(2**40 + 3), "$n", *[{"$convert": {"input": "$m", "to": "long", "onError": 5}}] * 3],
    "double": [{"$convert": {"input": field, "to": "double", "onError": "a"}} for field in ("$n", "$m")],
    "order": [1, -1],
    "name": ["x", "y", "z"],
    "flag": [True, False],
    "year": [1969, 2000, 2021, 2024],
    "unit": ["year", "quarter", "month", "week", "day", "hour", "minute", "second", "millisecond"],
    "zone": ["UTC", "Europe/Berlin", "America/New_York", "Asia/Kolkata", "+05:30", "-0330"],
    "weekday": ["monday", "sunday", "Fri"],
    "format": ["%Y-%m-%d", "%H:%M:%S.%L %z", "%j %w %u %U %V %G %%", "%b %B %Z"],
    "date text": ["2024-02-29", "2024-02-29T12:00:00.123", "1969-12-31T23:59:59Z", "$missing"],
    "local time": ["2024-03-31T02:30:00", "2024-10-27T02:30:00", "2024-05-01", "2024-05-01T10:00:00Z", "$missing"],
    "formatted": ["01/05/2024 13:07", "1/5/2024 03:07", "x"],
    "hex": ["65E07240AABBCCDDEEFF0011", "$s", None],
    "target": ["bool", "int", "long", "double"],
    "field": ["$a", "$b", "$n", "$s"],
    "element": ["$$this", {"$gt": ["$$this", 1]}, {"$lte": ["$$this", "$n"]}, {"$isNumber": "$$this"}],
    "fold": [{"$max": ["$$value", "$$this"]}, {"$sum": ["$$value", "$$this"]}, ["$$value", "$$this"]],
    "variable": ["$$v", "$$v.x", ["$$v", "$$ROOT.n"], {"$ifNull": ["$$v", "$$REMOVE"]},
                 {"$let": {"vars": {"v": "$n", "w": "$$v"}, "in": ["$$v", "$$w"]}}],
    "pairs": [{"$objectToArray": "$o"}, {"$literal": [["x", 1], ["y", 2.5], ["x", None]]},
              [["k", "$n"], ["", 1], ["k", "$s"]]],
}
# Further arguments for the model `bson`.
BSON_CHOICES: dict[str, list[Any]] = {
    "part": ["é"],
    "target": ["string", "decimal", "date", "objectId"],
    "field": ["$t", "$_id"],
    "element": [{"$type": "$$this"}],
    "variable": [{"$type": "$$v"}],
    "pattern": [{"$concat": ["^", {"$substrCP": [{"$type": "$a"}, 0, 1]}]}],
}
ZONE = {"timezone?": "zone"}
ZONED = {"date": "date", **ZONE}
SEARCH = {"input": "string", "regex": "pattern"}
PRESENT_ARRAY = {"$ifNull": ["array", []]}
RECENTLY = {"$subtract": ["$$NOW", 1000]}
COMPARISONS = "$eq $ne $gt $gte $lt $lte"
DATE_PARTS = ("$year $month $dayOfMonth $dayOfWeek $dayOfYear $week $isoWeekYear $isoWeek $isoDayOfWeek $hour $minute "
              "$second $millisecond")
SETS = ("$setUnion", "$setIntersection", "$setDifference")
# By kind of result: operators and their arguments. A name that ends with `?` is optional, a tuple has alternatives, and
# a scalar that is not the name of a kind stands for itself.
SIGNATURES: dict[str, list[tuple[str, Any]]] = {
    "number": [
        ("$add $subtract $multiply", ["number", "number"]),
        ("$divide $mod", ["number", (2, 4, -2, 0.5)]),
        ("$add $multiply $sum $avg $min $max", ["number", "number", "number"]),
        ("$abs $ceil $floor $round $trunc", ["number"]),
        ("$round $trunc", ["number", "offset"]),
        ("$toInt $toLong $toDouble", ["number"]),
        ("$sum $avg $stdDevPop $stdDevSamp", (["array"], ["array"], ["$r.x"], ["field", "array", "number?"])),
        ("$size", [PRESENT_ARRAY]),
        ("$subtract", ["date", "date"]),
        ("$toLong $toDouble", ["date"]),
        ("$cmp", ["any", "any"]),
        ("$strcasecmp", ["string", "string"]),
        ("$strLenCP $strLenBytes", [{"$ifNull": ["string", ""]}]),
        ("$indexOfCP $indexOfBytes", ["string", "part", "index?", "index?"]),
        ("$indexOfArray", ["array", "any", "index?", "index?"]),
        (DATE_PARTS, (ZONED, ZONED, ["date"])),
        ("$dateDiff", {"startDate": "date", "endDate": "date", "unit": "unit", **ZONE, "startOfWeek?": "weekday"}),
    ],
    "string": [
        ("$concat", ["string", "string"]),
        ("$toLower $toUpper", ["string"]),
        ("$substrCP", ["string", "index", "index"]),
        ("$substrBytes $substr", ["string", "index", ("index", "index", -1)]),
        ("$trim $ltrim $rtrim", {"input": "string", "chars?": "part"}),
        ("$replaceOne $replaceAll", {"input": "string", "find": ("part", "part", "empty"), "replacement": "string"}),
        ("$dateToString", {**ZONED, "format": "format", "onNull?": "part"}),
    ],
    "date": [
        ("$add $subtract", ["date", ("offset", "$n", 86_400_000)]),
        ("$min $max", ["$t", "start"]),
        ("$dateAdd $dateSubtract", {"startDate": "start", "unit": "unit", "amount": "offset", **ZONE}),
        ("$dateTrunc", {**ZONED, "unit": "unit", "binSize?": "count", "startOfWeek?": "weekday"}),
        ("$dateFromParts", {"year": "year", "month?": "offset", "day?": "offset", "hour?": "offset", **ZONE}),
        ("$dateFromParts", {"isoWeekYear": "year", "isoWeek?": ("offset", 54), "isoDayOfWeek?": "offset", **ZONE}),
        ("$toDate", [("date text", "date")]),
    ],
    "array": [
        ("$concatArrays", ["array", "array"]),
        ("$reverseArray", ["array"]),
        ("$slice", ["array", "offset", "count?"]),
        ("$sortArray", {"input": "array", "sortBy": "order"}),
        ("$sortArray", {"input": {"$map": {"input": "array", "in": {"v": "$$this"}}}, "sortBy": {"v": "order"}}),
        *(("$sortArray", {"input": {name: ["array", "array"]}, "sortBy": "order"}) for name in SETS),
        ("$range", ["offset", "offset", ("count", -1)]),
        ("$zip", {"inputs": ["array", "array"], "useLongestLength?": "flag"}),
        ("$zip", {"inputs": ["array", "array"], "useLongestLength": True, "defaults": [8, 9]}),
        ("$filter", {"input": "array", "cond": "element", "limit?": "count"}),
        ("$map", {"input": "array", "in": "element"}),
        ("$map", {"input": "array", "as": "v", "in": "variable"}),
        ("$split", ["string", "part"]),
        ("$regexFindAll", SEARCH),
    ],
    "object": [
        ("$mergeObjects", (["object", "object"], ["$r"], [{"x": "number"}, None, "object"])),
        ("$setField", {"field": "name", "input": "object", "value": ("any", "any", "$$REMOVE")}),
        ("$unsetField", {"field": "name", "input": "object"}),
        ("$regexFind", SEARCH),
        ("$dateToParts", {**ZONED, "iso8601?": "flag"}),
    ],
    "bool": [
        (COMPARISONS, ["any", "any"]),
        (COMPARISONS, (["number", "number"], ["number", "number"], ["date", ("start", "start", RECENTLY)])),
        ("$and $or", ["any", "any?"]),
        ("$not $isNumber $isArray $toBool", ["any"]),
        ("$in", ["any", PRESENT_ARRAY]),
        ("$setEquals $setIsSubset", [PRESENT_ARRAY, PRESENT_ARRAY]),
        ("$regexMatch", SEARCH),
    ],
    "any": [
        ("$ifNull $min $max", ["any", "any"]),
        ("$cond", [("any", "bool"), "any", "any"]),
        ("$switch", {"branches": [{"case": "bool", "then": "any"}], "default": "any"}),
        ("$first $last $min $max", ["array"]),
        ("$arrayElemAt", ["array", "offset"]),
        ("$reduce", {"input": "array", "initialValue": "number", "in": "fold"}),
        ("$let", {"vars": {"v": "any"}, "in": "variable"}),
        ("$getField", {"field": "name", "input": "object"}),
        ("$convert", {"input": "field", "to": "target", "onError": "part", "onNull?": "part"}),
    ],
}
# These can fail although each field has its usual type. The servers skip different operands and documents, which only
# the recognizers for `bson` allow for. For `json`, these operators are therefore always the whole pipeline.
FALLIBLE_SIGNATURES: dict[str, list[tuple[str, Any]]] = {
    "number": [("$toInt $toLong $toDouble", ["field"]), ("$size", ["array"]), ("$strLenCP $strLenBytes", ["string"])],
    "date": [
        ("$dateFromString", {"dateString": ("date text", "local time"), **ZONE, "onError?": "date", "onNull?": "date"}),
        ("$dateFromString", ({"dateString": "formatted", "format": "%d/%m/%Y %H:%M", **ZONE, "onError?": "date"},
                             {"dateString": "7 Feb 2024 +0530", "format": "%d %b %Y %z", **ZONE})),
    ],
    "array": [
        ("$firstN $lastN $minN $maxN", {"input": "array", "n": "count"}),
        ("$objectToArray", ["object"]),
        ("$range", (["offset", "offset"], ["offset", "offset", "offset"])),
        ("$map", {"input": "array", "as": "v", "in": {"$multiply": ["$$v", "number"]}}),
    ],
    "object": [
        ("$arrayToObject", ["pairs"]),
        ("$setField", {"field": "name", "input": "$a", "value": "any"}),
        ("$unsetField", {"field": "name", "input": "$a"}),
    ],
    "bool": [
        ("$in", ["any", "array"]),
        ("$setEquals $setIsSubset", ["array", "array"]),
        ("$allElementsTrue $anyElementTrue", [("array", "array", "$r.x")]),
    ],
    "any": [
        ("$first $last $reverseArray $objectToArray $mergeObjects", ["$a"]),
        ("$reduce", {"input": "array", "initialValue": "number", "in": {"$add": ["$$value", "$$this"]}}),
    ],
}
# These depend on the types of BSON, on binary arithmetic, or on the order of a set in MongoDB's classic engine.
BSON_SIGNATURES: dict[str, list[tuple[str, Any]]] = {
    "number": [
        ("$divide $mod", ["number", "number"]),
        ("$bitAnd $bitOr $bitXor", ["integer", "integer", "integer?"]),
        ("$bitNot", ["integer"]),
        ("$pow", ["offset", "index"]),
        ("$degreesToRadians $radiansToDegrees", ["number"]),
        ("$toDecimal", ["number"]),
        ("$binarySize", ["string"]),
        ("$bsonSize", ["object"]),
    ],
    "string": [("$type", ["any"]), ("$toString", ["number"]), ("$toString", ["date"]),
               ("$dateToString", {**ZONED, "onNull?": "part"})],
    "array": [(" ".join(SETS), ["array", "array"])],
    "any": [("$toObjectId", ["hex"])],
}
# The last digit of these depends on the mathematical library, also between two builds of MongoDB.
FUNCTIONS = [
    ("$sqrt $exp $ln $log10", ["number"]),
    ("$pow $log", ["number", "number"]),
    ("$sin $cos $tan $asin $acos $atan $sinh $cosh $tanh $asinh $acosh $atanh", ["double"]),
    ("$atan2", ["double", "double"]),
]


class Expressions(Patterns):
    def call(self, kind: str = "result", depth: int = 2, may_fail: bool = False) -> Any:
        """An operator with a result of this kind. `result` is like `any`, for a value that is only returned."""
        kinds = [kind] if kind not in ("any", "result") else list(SIGNATURES)
        if kind == "any" and not self.is_bson:
            # A `json` database orders dates as text, and objects in its own way.
            kinds = [one for one in kinds if one not in ("date", "object")]
        tables = [SIGNATURES, *self.bson(BSON_SIGNATURES), *([FALLIBLE_SIGNATURES] if may_fail or self.is_bson else [])]
        rows = [row for table in tables for one in kinds for row in table.get(one, [])]
        # The operators of one row have much in common, so each has less weight than an operator with its own row.
        [(names, signature)] = self.choices(rows, [len(names.split()) ** 0.75 for names, _ in rows])
        name = self.choice(names.split())
        # Prefers arguments that read a field: MongoDB reports an error in a constant even if no document is read.
        for _ in range(8):
            arguments = self.arguments(signature, depth)
            if FIELD_PATH.search(show(arguments)):
                break
        is_single = isinstance(arguments, list) and len(arguments) == 1 and not isinstance(arguments[0], list)
        return {name: arguments[0] if is_single and self.abbreviates() else arguments}

    def abbreviates(self) -> bool:
        """Whether to omit an optional `$literal` or argument list. The recognizers for `bson` look for both."""
        return not self.is_bson and self.chance(0.6)

    def function(self) -> Any:
        names, signature = self.choice(FUNCTIONS)
        return {self.choice(names.split()): self.arguments(signature, 0)}

    def arguments(self, signature: Any, depth: int) -> Any:
        if isinstance(signature, tuple):
            return self.arguments(self.choice(signature), depth)
        if isinstance(signature, dict):
            names = [name for name in signature if not name.endswith("?") or self.chance(0.5)]
            return {name.rstrip("?"): self.arguments(signature[name], depth) for name in names}
        if isinstance(signature, list):
            return [self.arguments(one, depth) for one in signature if not str(one).endswith("?") or self.chance(0.5)]
        kind = str(signature).rstrip("?")
        if kind == "start":
            return self.one("$t", self.value("date"))
        if kind == "empty":
            # MongoDB 7.0 finds the empty string between the bytes of a character. The strings of `json` are ASCII.
            return "a" if self.is_bson else ""
        if kind in CHOICES:
            return self.one(*CHOICES[kind], *self.bson(*BSON_CHOICES.get(kind, [])))
        return self.expression(kind, depth) if kind in SIGNATURES else signature

    def expression(self, kind: str = "any", depth: int = 1) -> Any:
        if self.is_bson and self.chance(0.02):
            kind = "any"
        if kind == "bool" or (depth > 0 and self.chance(0.15 if self.is_bson else 0.3)):
            return self.call(kind, depth - 1)
        if self.chance(0.2):
            value = self.value(kind)
            return value if kind not in ("any", "object") and self.abbreviates() else {"$literal": value}
        if kind == "any":
            return "$" + self.choice(self.ordered([*FIELDS, "a", "b", "_id", "o.x", "r.x", "a.x", "missing"]))
        return "$" + self.choice([name for name, usual in FIELDS.items() if usual == kind])
