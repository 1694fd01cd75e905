//! The closed list of the operators that `apply` knows at each feature level. Others exist only in queries.
//!
//! A released list never changes, and neither do the results, errors and costs of its operators at that level. A
//! correction asks [`Semantics::has`] for a new level. `tests/golden/operators.txt` pins every level.

use crate::document::parsing::semantics::Semantics;
use crate::replay;

/// A validator rejects `$rand`. Any other user in `apply` must give it a seed through an `Environment`.
#[rustfmt::skip]
const LEVEL_9: &[&str] = &[
    "$add", "$subtract", "$multiply", "$divide", "$mod", "$abs", "$ceil", "$floor", "$round", "$trunc", "$sqrt", "$pow",
    "$exp", "$ln", "$log10", "$log", "$sin", "$cos", "$tan", "$asin", "$acos", "$atan", "$atan2", "$sinh", "$cosh",
    "$tanh", "$asinh", "$acosh", "$atanh", "$degreesToRadians", "$radiansToDegrees", "$rand", "$bitAnd", "$bitOr",
    "$bitXor", "$bitNot", "$binarySize", "$bsonSize", "$tsSecond", "$tsIncrement", "$cmp", "$eq", "$ne", "$gt", "$gte",
    "$lt", "$lte", "$and", "$or", "$not", "$ifNull", "$cond", "$switch", "$concat", "$toLower", "$toUpper",
    "$strcasecmp", "$substrCP", "$substrBytes", "$substr", "$strLenCP", "$strLenBytes", "$indexOfCP", "$indexOfBytes",
    "$split", "$trim", "$ltrim", "$rtrim", "$replaceOne", "$replaceAll", "$regexMatch", "$regexFind", "$regexFindAll",
    "$size", "$arrayElemAt", "$first", "$last", "$firstN", "$lastN", "$minN", "$maxN", "$in", "$indexOfArray", "$slice",
    "$concatArrays", "$reverseArray", "$sortArray", "$range", "$zip", "$filter", "$map", "$reduce", "$sum", "$avg",
    "$min", "$max", "$stdDevPop", "$stdDevSamp", "$setUnion", "$setIntersection", "$setDifference", "$setEquals",
    "$setIsSubset", "$allElementsTrue", "$anyElementTrue", "$let", "$getField", "$setField", "$unsetField",
    "$mergeObjects", "$objectToArray", "$arrayToObject", "$type", "$isNumber", "$isArray", "$toString", "$toBool",
    "$toInt", "$toLong", "$toDouble", "$toDecimal", "$toDate", "$toObjectId", "$convert", "$year", "$month",
    "$dayOfMonth", "$dayOfWeek", "$dayOfYear", "$week", "$isoWeekYear", "$isoWeek", "$isoDayOfWeek", "$hour", "$minute",
    "$second", "$millisecond", "$dateToParts", "$dateFromParts", "$dateAdd", "$dateSubtract", "$dateDiff", "$dateTrunc",
    "$dateToString", "$dateFromString",
];
const LEVEL_10: &[&str] = &["$median", "$percentile"];

pub(super) fn exists(operator: &str, semantics: Semantics) -> bool {
    semantics == Semantics::Latest
        || (semantics.has(replay::FIRST_EXPRESSIONS) && LEVEL_9.contains(&operator))
        || (semantics.has(replay::WINDOWS) && LEVEL_10.contains(&operator))
}
