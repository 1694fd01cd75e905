//! The words of the query languages, as space-separated lists. A test compares them with the reference pages.

use super::mongosh::Role;

const FILTERS: &str = "$and $expr $jsonSchema $nor $or $sampleRate $text";
const CONDITIONS: &str = "$all $bitsAllClear $bitsAllSet $bitsAnyClear $bitsAnySet $elemMatch $eq $exists \
    $geoIntersects $geoWithin $gt $gte $in $lt $lte $mod $ne $near $nearSphere $nin $not $options $regex $size $type \
    $within";
const UPDATES: &str = "$addToSet $bit $currentDate $inc $max $min $mul $pop $pull $pullAll $push $rename $set \
    $setOnInsert $unset";
const MODIFIERS: &str = "$each $position $slice $sort";
const STAGES: &str = "$addFields $bucket $bucketAuto $collStats $count $densify $documents $facet $fill $geoNear \
    $graphLookup $group $indexStats $limit $lookup $match $merge $out $project $redact $replaceRoot $replaceWith \
    $sample $set $setWindowFields $skip $sort $sortByCount $unionWith $unset $unwind $vectorSearch";
const ACCUMULATORS: &str = "$addToSet $avg $bottom $bottomN $count $first $firstN $last $lastN $max $maxN $median \
    $mergeObjects $min $minN $percentile $push $stdDevPop $stdDevSamp $sum $top $topN";
const WINDOW_FUNCTIONS: &str = "$addToSet $avg $bottom $bottomN $count $covariancePop $covarianceSamp $denseRank \
    $derivative $documentNumber $expMovingAvg $first $firstN $integral $last $lastN $linearFill $locf $max $maxN \
    $median $min $minN $percentile $push $rank $shift $stdDevPop $stdDevSamp $sum $top $topN window";
const EXPRESSIONS: &str = "$abs $acos $acosh $add $allElementsTrue $and $anyElementTrue $arrayElemAt $arrayToObject \
    $asin $asinh $atan $atan2 $atanh $avg $binarySize $bitAnd $bitNot $bitOr $bitXor $bsonSize $ceil $cmp $concat \
    $concatArrays $cond $convert $cos $cosh $dateAdd $dateDiff $dateFromParts $dateFromString $dateSubtract \
    $dateToParts $dateToString $dateTrunc $dayOfMonth $dayOfWeek $dayOfYear $degreesToRadians $divide $eq $exp \
    $filter $first $firstN $floor $getField $gt $gte $hour $ifNull $in $indexOfArray $indexOfBytes $indexOfCP \
    $isArray $isNumber $isoDayOfWeek $isoWeek $isoWeekYear $last $lastN $let $literal $ln $log $log10 $lt $lte $ltrim \
    $map $max $maxN $median $mergeObjects $millisecond $min $minN $minute $mod $month $multiply $ne $not \
    $objectToArray $or $percentile $pow $radiansToDegrees $rand $range $reduce $regexFind $regexFindAll $regexMatch \
    $replaceAll $replaceOne $reverseArray $round $rtrim $second $setDifference $setEquals $setField $setIntersection \
    $setIsSubset $setUnion $sin $sinh $size $slice $sortArray $split $sqrt $stdDevPop $stdDevSamp $strLenBytes \
    $strLenCP $strcasecmp $substr $substrBytes $substrCP $subtract $sum $switch $tan $tanh $toBool $toDate $toDecimal \
    $toDouble $toHashedIndexKey $toInt $toLong $toLower $toObjectId $toString $toUpper $trim $trunc $tsIncrement \
    $tsSecond $type $unsetField $week $year $zip";

pub const COLLECTION_METHODS: &str = "aggregate bulkWrite convertToCapped count countDocuments createIndex \
    createIndexes createSearchIndex createSearchIndexes dataSize deleteMany deleteOne distinct drop dropIndex \
    dropIndexes dropSearchIndex ensureIndex estimatedDocumentCount explain find findAndModify findOne \
    findOneAndDelete findOneAndReplace findOneAndUpdate getFullName getIndexSpecs getIndexes getIndices getName \
    getSearchIndexes hideIndex insert insertMany insertOne isCapped latencyStats remove renameCollection replaceOne \
    stats storageSize totalIndexSize totalSize unhideIndex updateMany updateOne updateSearchIndex validate";
pub const DATABASE_METHODS: &str = "adminCommand aggregate changeUserPassword createCollection createUser createView \
    currentOp dropAllUsers dropDatabase dropUser getCollection getCollectionInfos getCollectionNames getName \
    getProfilingStatus getRole getRoles getSiblingDB getUser getUsers grantRolesToUser hello hostInfo isMaster \
    killOp listCommands revokeRolesFromUser runCommand serverBuildInfo serverCmdLineOpts serverStatus stats \
    updateUser version";
pub const CURSOR_METHODS: &str = "allowDiskUse allowPartialResults batchSize collation comment count explain hint \
    itcount limit max maxTimeMS min noCursorTimeout pretty projection returnKey showRecordId size skip sort toArray";
pub const REPLICA_SET_METHODS: &str = "conf hello status stepDown";
/// The constants and constructors of both value models.
pub const LITERALS: &str = "Decimal128( Double( ISODate( Int32( Long( NumberDecimal( NumberInt( NumberLong( \
    ObjectId( RegExp( UUID( false null true";

pub const SQL_FUNCTIONS: &str = "ABS AGE ANY_VALUE ARRAY_AGG ARRAY_LENGTH ARRAY_TO_STRING AVG BOOL_AND BOOL_OR BTRIM \
    CARDINALITY CAST CEILING CHARACTER_LENGTH CHAR_LENGTH COALESCE CONCAT CONCAT_WS COSINE_DISTANCE COUNT CUME_DIST \
    DATE DATETIME DATE_PART DATE_TRUNC DAY DENSE_RANK DIV EXP EXTRACT FIRST_VALUE FLOOR GENERATE_SERIES GREATEST \
    GROUP_CONCAT HOUR IFNULL IIF INITCAP INNER_PRODUCT INSTR JSONB_ARRAY_LENGTH JSON_ARRAY_LENGTH JULIANDAY \
    L2_DISTANCE LAG LAST_VALUE LCASE LEAD LEAST LEFT LENGTH LN LOG LOWER LPAD LTRIM MAKE_DATE MAX MEDIAN MIN MINUTE \
    MOD MONTH NOW NTH_VALUE NTILE NULLIF PERCENTILE_CONT PERCENTILE_DISC PERCENT_RANK POSITION POW POWER RANK \
    REGEXP_LIKE REPEAT REPLACE REVERSE RIGHT ROLLUP ROUND ROW_NUMBER RPAD RTRIM SECOND SIGN SPLIT_PART SQRT \
    STARTS_WITH STDDEV STDDEV_POP STDDEV_SAMP STRFTIME STRING_AGG STRING_TO_ARRAY STRPOS SUBSTRING SUM TIME TIMEZONE \
    TO_CHAR TO_DATE TO_TIMESTAMP TRANSLATE TRIM TRUNC TRY_CAST UCASE UNIXEPOCH UNNEST UPPER VARIANCE VAR_POP VAR_SAMP \
    YEAR";
/// The keywords that begin an expression.
pub const SQL_OPERANDS: &str = "CASE CURRENT_DATE CURRENT_TIME CURRENT_TIMESTAMP EXISTS FALSE INTERVAL NOT NULL \
    TRUE";
const SQL_KEYWORDS: &str = "AGGREGATE ALL AND AS ASC BETWEEN BY CASE CREATE CROSS CURRENT_DATE CURRENT_TIME \
    CURRENT_TIMESTAMP DELETE DESC DISTINCT DOC DROP ELSE END ESCAPE EXCEPT EXISTS EXPLAIN FALSE FIND FROM FULL GROUP \
    HAVING ILIKE IN INDEX INNER INSERT INTERSECT INTO IS JOIN LATERAL LEFT LIKE LIMIT NOT NULL NULLS OFFSET ON OR \
    ORDER ORDINALITY OUTER OVER PARTITION PIPELINE QUALIFY RECURSIVE REPLACE RETURNING RIGHT SELECT SET THEN TRUE \
    UNION UNIQUE UPDATE USING VALUES WHEN WHERE WITH WITHIN";
/// Further words that the node's parser may not read as names.
const SQL_RESERVED: &str = "ALTER ANALYZE ANY ARRAY CLUSTER CUBE DEFAULT DISTRIBUTE EXCLUDE FETCH INTERVAL LOCALTIME \
    LOCALTIMESTAMP MERGE MINUS NATURAL ROLLUP SOME SORT TABLE TOP TRUNCATE UNNEST VIEW WINDOW";

/// Whether a word, in any case, is a keyword of SQL or JQL.
pub fn is_keyword(word: &str) -> bool {
    SQL_KEYWORDS.split(' ').any(|keyword| keyword.eq_ignore_ascii_case(word))
}

/// Whether a name needs quotes in SQL although it has the form of an identifier.
pub fn is_reserved(word: &str) -> bool {
    is_keyword(word) || SQL_RESERVED.split(' ').any(|keyword| keyword.eq_ignore_ascii_case(word))
}

/// The operators or options of an object. `owner` is the key or the method whose value the object is.
pub fn keys(role: Role, owner: &str) -> &'static str {
    match (role, owner) {
        (Role::Filter, _) => FILTERS,
        (Role::Condition | Role::Element, _) => CONDITIONS,
        (Role::Update, _) => UPDATES,
        (Role::Modifiers, _) => MODIFIERS,
        (Role::Stage, _) => STAGES,
        (Role::Group, "$group") => "_id",
        (Role::Accumulator, _) => ACCUMULATORS,
        (Role::Window, _) => "partitionBy sortBy output",
        (Role::WindowFunction, _) => WINDOW_FUNCTIONS,
        (Role::Options, "window") => "documents range unit",
        (_, "$unwind") => "path includeArrayIndex preserveNullAndEmptyArrays",
        (_, "$densify") => "field partitionByFields range",
        (_, "$fill") => "partitionBy partitionByFields sortBy output",
        (_, "$median") => "input method",
        (_, "$percentile") => "input p method",
        (Role::Expression, _) => EXPRESSIONS,
        (_, "$lookup") => "from localField foreignField as let pipeline",
        (_, "$sample") => "size",
        (_, "$vectorSearch") => "index path queryVector limit filter",
        (_, "$text") => "$search",
        (_, "collation") => "locale strength",
        (_, "updateOne" | "updateMany") => "upsert arrayFilters collation hint",
        (_, "findOneAndUpdate" | "findOneAndReplace") => "upsert sort projection returnDocument",
        (Role::Options, "insertMany" | "bulkWrite") => "ordered",
        (Role::Options, "createIndex") => "name unique sparse hidden expireAfterSeconds partialFilterExpression",
        (_, "createUser") => "user pwd roles",
        _ => "",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_method_and_operator_of_the_reference_is_completed() {
        let read = |name| std::fs::read_to_string(format!("{}/../docs/reference/{name}", env!("CARGO_MANIFEST_DIR")));
        let pages = read("query-language.md").unwrap() + &read("sql.md").unwrap();
        let tables: [(&str, &[&str]); _] = [
            ("methods", &[COLLECTION_METHODS]),
            ("database methods", &[DATABASE_METHODS]),
            ("replica set methods", &[REPLICA_SET_METHODS]),
            ("cursor methods", &[CURSOR_METHODS]),
            ("filters", &[FILTERS, CONDITIONS]),
            ("updates", &[UPDATES, MODIFIERS]),
            ("stages", &[STAGES]),
            ("accumulators", &[ACCUMULATORS]),
            ("window functions", &[WINDOW_FUNCTIONS]),
            ("expressions", &[EXPRESSIONS]),
            ("over", &[SQL_FUNCTIONS]),
            ("aggregates", &[SQL_FUNCTIONS]),
            ("functions", &[SQL_FUNCTIONS, SQL_OPERANDS]),
        ];
        for (table, lists) in tables {
            let (_, rest) = pages.split_once(&format!("<!-- generated: {table} -->")).unwrap();
            let rows = rest.split_once("<!-- end -->").unwrap().0.lines();
            for name in rows.filter_map(|row| row.strip_prefix("| `")?.split('`').next()) {
                assert!(lists.join(" ").split(' ').any(|word| word == name), "add {name}");
            }
        }
    }
}
