//! The options, values and keywords in `docs/reference/query-language.md`. Its operators have tables of their own.

use super::accepted::{Block, Region, Row, assert_values, code};
use crate::dialect::command::INDEX_OPTIONS;
use crate::document::index::EXTENDED_OPTIONS;
use crate::document::options;

fn region(name: &'static str) -> Region {
    Region { page: "query-language.md", name }
}

/// The test of the operators calls this, because two tests must not rewrite one page.
pub fn check() {
    values();
    dates();
    text_search();
    geospatial();
    schemas();
    joins();
    series();
    other_operands();
    collations();
    collections();
    indexes();
}

fn values() {
    let constructors =
        Block::at("dialect/relaxed/constructors.rs", "const CONSTRUCTORS").rows(r#"&\[(".*")\], "(.*)"\)"#);
    let row = |[names, arguments]: [String; 2]| [names.replace('"', "`"), arguments];
    region("constructors").list(["constructor", "arguments"], constructors.into_iter().map(row));

    let types = Block::at("document/extended/types.rs", "const TYPES").rows(r#""(\w+)", (-?\d+)"#);
    region("types").list(["type", "number"], types.into_iter().map(|[name, number]| [code([name]), number]));
}

#[rustfmt::skip]
fn dates() {
    region("units").describe(["unit", "length"], &Block::at("document/expression/calendar.rs", "const UNITS").literals(), &[
        ("year, quarter, month", "12, 3 and 1 calendar months"),
        ("week, day", "7 and 1 calendar days"),
        ("hour, minute, second, millisecond", "Elapsed time"),
    ]);

    let specifiers = Block::at("document/expression/date_text.rs", "const WRITTEN").names(r"(%.)");
    region("formats").describe(["specifier", "part"], &specifiers, &[
        ("%Y, %m, %d", "The year in four digits; the month and the day in two"),
        ("%H, %M, %S, %L", "The hour from 00 to 23, the minute, the second, and the millisecond in three digits"),
        ("%j", "The day of the year, from 001. `$dateFromString` counts from 000"),
        ("%b, %B", "The English name of the month: `Jan`, `January`"),
        ("%w", "The day of the week, from 1 for Sunday. Only for `$dateToString`"),
        ("%U", "The week from 00 to 53; week 01 begins on the first Sunday. Only for `$dateToString`"),
        ("%G, %V, %u", "The year, the week and the day of ISO 8601, from 1 for Monday"),
        ("%z, %Z", "The offset from UTC as `+0200`, and in minutes"),
        ("%%", "A percent sign"),
    ]);

    let zones = Block::at("document/date/notation/names.rs", "const ZONES").rows(r"\((-?\d+), &\[(.*)\]");
    region("zones").list(["offset", "abbreviations"], zones.into_iter().map(|[minutes, names]| {
        let sign = if minutes.starts_with('-') { '-' } else { '+' };
        let minutes: u32 = minutes.trim_start_matches('-').parse().unwrap();
        [format!("{sign}{:02}:{:02}", minutes / 60, minutes % 60), names.replace('"', "`")]
    }));
}

#[rustfmt::skip]
fn text_search() {
    region("text").describe(["option", "meaning"], &Block::at("document/text/query.rs", "match (&*name").arms(), &[
        ("$search", "The search string"),
        ("$language", "The language of that string. The default is that of the index"),
        ("$caseSensitive", "`true` distinguishes upper and lower case"),
        ("$diacriticSensitive", "`true` distinguishes `é` and `e`"),
    ]);

    let languages = Block::at("document/text/language.rs", "static LANGUAGES").rows(r#""(\w+)", (?:code: )?"(\w+)""#);
    region("languages").list(["language", "code"], languages.into_iter().map(|row: [String; 2]| row.map(|name| code([name]))));
}

#[rustfmt::skip]
fn geospatial() {
    let mut shapes = Block::at("document/geo/geojson.rs", "const SHAPES").literals();
    shapes.push("Point".to_owned());
    region("shapes").describe(["type", "coordinates"], &shapes, &[
        ("Point", "`[longitude, latitude]`, in degrees"),
        ("LineString", "A list of two or more points"),
        ("Polygon", "A list of rings: the outline, then its holes. A ring is a list of points whose last equals its first"),
        ("MultiPoint, MultiLineString, MultiPolygon", "A list of the coordinates of that type"),
        ("GeometryCollection", "None. Its field `geometries` lists other shapes"),
    ]);

    let mut regions = Block::at("document/geo/region.rs", "fn legacy(").arms();
    regions.push("$geometry".to_owned());
    region("regions").describe(["region", "operand"], &regions, &[
        ("$geometry", "A GeoJSON `Polygon` or `MultiPolygon`; for `$geoIntersects`, any shape"),
        ("$centerSphere", "`[[longitude, latitude], radius]`: a circle on the sphere. The radius is in radians: kilometers divided by 6,378.1"),
        ("$box", "`[[x, y], [x, y]]`: opposite corners of a rectangle in the plane"),
        ("$center", "`[[x, y], radius]`: a circle in the plane"),
        ("$polygon", "`[[x, y], …]`: three or more vertices in the plane"),
    ]);

    region("geoNear").describe(["option", "meaning"], &Block::at("query/logical/geo_near.rs", "match (&*name").arms(), &[
        ("near", "The center, as a GeoJSON point or a pair"),
        ("distanceField", "The path that receives the distance"),
        ("minDistance, maxDistance", "The least and the greatest distance"),
        ("distanceMultiplier", "A factor for the reported distance, such as 0.001 for kilometers"),
        ("spherical", "`true` measures from a pair on the sphere, in radians"),
        ("query", "A filter for the documents"),
        ("key", "The indexed path, if there are several"),
        ("includeLocs", "The path that receives the location that matched"),
    ]);
}

#[rustfmt::skip]
fn schemas() {
    let file = "document/validation/json_schema/parse.rs";
    let mut keywords = Block::at(file, "static KEYWORDS").names(r#"(?m)^    \("(\w+)""#);
    keywords.extend(Block::at(file, "const ANNOTATIONS").literals());
    region("schema keywords").describe(["keyword", "requires"], &keywords, &[
        ("type", "`object`, `array`, `string`, `number`, `boolean` or `null`, or one of a list of these"),
        ("bsonType", "The same with the names of the [types](#types)"),
        ("enum", "One of a list of values"),
        ("allOf, anyOf, oneOf", "All, at least one, or exactly one of a list of schemas"),
        ("not", "That a schema is not satisfied"),
        ("minimum, maximum", "A number within this bound"),
        ("exclusiveMinimum, exclusiveMaximum", "If `true`, a number other than that bound"),
        ("multipleOf", "A multiple of this number"),
        ("minLength, maxLength", "A string of at least or at most so many characters"),
        ("pattern", "A string that matches this regular expression"),
        ("items", "Elements that satisfy one schema, or a list of schemas by position"),
        ("additionalItems", "A schema for the elements beyond that list; `false` forbids them"),
        ("minItems, maxItems", "An array of at least or at most so many elements"),
        ("uniqueItems", "If `true`, an array without equal elements"),
        ("required", "An object with these fields"),
        ("properties", "`{field: schema, …}`: that each of these fields satisfies its schema if it is present"),
        ("patternProperties", "The same for the fields whose names match a pattern"),
        ("additionalProperties", "A schema for all other fields; `false` forbids them, even `_id`"),
        ("minProperties, maxProperties", "An object of at least or at most so many fields"),
        ("dependencies", "`{field: names or schema, …}`: that an object with the field has those fields too, or satisfies that schema"),
        ("title, description", "Nothing. They are text for the error report"),
    ]);

    region("rules").describe(["type", "requires"], &Block::at("document/validation/rule/parse.rs", "const TYPES").literals(), &[
        ("not_null, notnull", "A value that is not null"),
        ("not_empty, notempty", "A value that is not empty"),
        ("non_negative", "No negative number"),
        ("validation", "The check that `value` names, such as `notnull`"),
        ("min_value, max_value", "No number beyond `value`"),
        ("range", "No number outside `value`, which is written `\"1,10\"`"),
        ("regex", "A match of the pattern in `value`, with the flags in `options`"),
        ("enum", "One of the list in `value`"),
        ("unique", "A different value in each document"),
        ("referenced", "Null, or the `externalfield` (by default `_id`) of a document in `collectionreferenced`"),
        ("jsonschema, schema", "That the document satisfies the JSON Schema (draft 2020-12) in `value` or `schema`. The field must be `.`"),
    ]);
}

#[rustfmt::skip]
fn joins() {
    const MERGE: &[Row<'_>] = &[
        ("into", "The target: a collection, or `{db, coll}`"),
        ("on", "The path or paths that identify a document. The default is `_id`; others need a unique index"),
        ("whenMatched", "`merge` (the default) sets the fields of the result, `replace` replaces the document, `keepExisting` leaves it, and `fail` ends with an error. A [pipeline](#pipeline-updates) updates it, and sees the result as `$$new`"),
        ("whenNotMatched", "`insert` (the default), `discard` or `fail`"),
        ("let", "Further variables for that pipeline, as expressions over the result"),
    ];
    let file = "query/logical/target.rs";
    assert_values(MERGE, "whenMatched", &Block::at(file, "match mode.map(").arms());
    assert_values(MERGE, "whenNotMatched", &Block::at(file, "let when_not_matched = match").arms());
    region("merge").describe(["argument", "meaning"], &Block::at(file, "const ARGUMENTS").literals(), MERGE);

    region("lookup").describe(["argument", "meaning"], &Block::at("query/logical/lookup.rs", "const NAMES").literals(), &[
        ("from", "The other collection"),
        ("localField, foreignField", "Paths in the input and in `from` whose values must be equal. An array matches by its elements"),
        ("let", "`{name: expression, …}`: values of the input document, which `pipeline` reads as `$$name`. In `$match`, that needs `$expr`"),
        ("pipeline", "Stages that run on the matching documents, or without `localField` on all of `from`"),
        ("as", "The path that receives the array of results"),
    ]);

    region("graphLookup").describe(["argument", "meaning"], &Block::at("query/logical/graph.rs", "const NAMES").literals(), &[
        ("from", "The collection to search"),
        ("startWith", "An expression with the first value or values to find"),
        ("connectToField", "The path in which a value is looked up"),
        ("connectFromField", "The path of a found document that has the next values"),
        ("as", "The path that receives the array of found documents"),
        ("maxDepth", "The last level to search; 0 finds only the matches of `startWith`"),
        ("depthField", "The field of each found document that receives its level"),
        ("restrictSearchWithMatch", "A filter that each found document must match"),
    ]);
}

#[rustfmt::skip]
fn series() {
    const DENSIFY: &[Row<'_>] = &[
        ("field", "The path of the number or date"),
        ("partitionByFields", "Paths whose values separate the series"),
        ("range", "An object with the next three arguments"),
        ("step", "The distance between two points"),
        ("unit", "For dates, the [unit](#date-units-and-formats) of `step`"),
        ("bounds", "`full` spans the values of all documents, and `partition` those of each series. `[lower, upper]` excludes `upper`"),
    ];
    const FILL: &[Row<'_>] = &[
        ("output", "`{path: {value} or {method}, …}`"),
        ("value", "An expression with the replacement"),
        ("method", "`locf` repeats the last value, and `linear` interpolates between the neighbors"),
        ("sortBy", "The order for `method`"),
        ("partitionBy, partitionByFields", "An expression, or a list of paths, whose values separate the series"),
    ];
    let members = |file| Block::file(file).names(r"check_members\(\w+, &\[(.*)\]").join(", ").replace('"', "");

    let file = "query/logical/densify.rs";
    assert_values(DENSIFY, "bounds", &Block::at(file, "impl Bounds").arms());
    region("densify").describe(["argument", "meaning"], &members(file).split(", ").collect::<Vec<_>>(), DENSIFY);

    let file = "query/logical/fill.rs";
    assert_values(FILL, "method", &Block::at(file, "match (method").arms());
    region("fill").describe(["argument", "meaning"], &members(file).split(", ").collect::<Vec<_>>(), FILL);

    region("window").describe(["argument", "meaning"], &Block::at("query/logical/window/frame.rs", "check_members(json").literals(), &[
        ("documents", "`[start, end]`, as positions relative to the document: `[-2, 0]` is the document and the two before it"),
        ("range", "`[start, end]`, as differences from the document's only sort key"),
        ("unit", "For a `range` of dates, its [unit](#date-units-and-formats)"),
    ]);
}

#[rustfmt::skip]
fn other_operands() {
    region("push").describe(["modifier", "effect"], &Block::at("document/update/arrays.rs", "match &*name").arms(), &[
        ("$each", "The values to add. The other modifiers require it"),
        ("$position", "Inserts them at this index. A negative one counts from the end"),
        ("$sort", "Then sorts the array by `1`, `-1` or `{path: 1 or -1, …}`"),
        ("$slice", "Then keeps the first `n` elements, or the last ones if `n` is negative"),
    ]);

    region("meta").describe(["name", "value"], &Block::at("document/projection/metadata.rs", "pub fn name(").literals(), &[
        ("textScore", "The relevance in a `$text` search. A sort by it is descending"),
        ("vectorSearchScore", "The [score](../guide/vector-search.md#searches) in `$vectorSearch`"),
        ("geoNearDistance, geoNearPoint", "The distance and the matching location in `$near` or `$geoNear`"),
        ("indexKey", "The key by which an index found the document, if any"),
        ("randVal", "The random number by which `$sample` chose the document, if any"),
    ]);

    // These two are named only to be rejected.
    let mut options = Block::at("query/logical/vector_search.rs", "fn check_option(").arms();
    options.retain(|name| name != "query" && name != "model");
    region("vectorSearch").describe(["option", "meaning"], &options, &[
        ("index, path", "The name of the vector index, and one of its vector fields"),
        ("queryVector", "The vector to compare with"),
        ("limit", "The number of results"),
        ("filter", "A filter that applies before the ranking"),
        ("exact, numCandidates", "No effect, because every search is exact"),
    ]);

    region("granularity").describe(["granularity", "bounds"], &Block::at("query/logical/granularity.rs", "let mut factors = match").arms(), &[
        ("POWERSOF2", "1, 2, 4, 8, …"),
        ("1-2-5", "1, 2, 5, 10, 20, …"),
        ("R5, R10, R20, R40, R80", "The preferred numbers of ISO 3, with about that many steps from 1 to 10"),
        ("E6, E12, E24, E48, E96, E192", "The same for those of IEC 60063"),
    ]);
}

#[rustfmt::skip]
fn collations() {
    const OPTIONS: &[Row<'_>] = &[
        ("locale", "Required. A language from the next table, or `simple` for the order of code points"),
        ("strength", "The differences that count: `1` letters, `2` also accents, `3` (the default) also case, `4` also the punctuation that `alternate` ignores, `5` all"),
        ("caseLevel", "`true` makes case count at strength 1 and 2"),
        ("caseFirst", "`upper` or `lower` sorts that case first. `off` leaves it to the strength, which puts lower case first"),
        ("numericOrdering", "`true` compares digits as numbers, so `a9` sorts before `a10`"),
        ("alternate", "`shifted` ignores spaces and punctuation up to strength 3. With `non-ignorable`, they count as letters do"),
        ("maxVariable", "What `shifted` ignores: `punct` for spaces and punctuation, or `space` for spaces only"),
        ("backwards", "`true` compares accents from the end of the string, as `fr_CA` does"),
        ("normalization, version", "No effect. Canonically equivalent strings are always equal"),
    ];
    let file = "document/collation/parse.rs";
    let mut names = Block::at(file, "const NAMES").literals();
    for [name, values] in Block::file(file).rows(r#"Setting\(\s*"(\w+)",([^;]*);"#) {
        let words = values.split("r#\"\"").skip(1).filter_map(|rest| Some(rest.split_once('"')?.0));
        words.for_each(|word| assert_values(OPTIONS, &name, &[word]));
        names.push(name);
    }
    region("collation").describe(["option", "meaning"], &names, OPTIONS);

    let file = "document/collation/locale.rs";
    let all = Block::at(file, "const LANGUAGES").names(r#""([^"]*)""#).concat().replace('\\', "");
    let variants = Block::at(file, "const VARIANTS").rows(r#"\("(\w+)", "\w+", "?([\w ]+)"#);
    region("locales").list(["variant", "languages"], variants.into_iter().map(|[variant, languages]| {
        [code([variant]), code(languages.replace("LANGUAGES", &all).split_whitespace())]
    }));
}

#[rustfmt::skip]
fn collections() {
    const OPTIONS: &[Row<'_>] = &[
        ("capped", "`true` makes inserts [delete the oldest documents](../guide/collections.md#capped-collections). It needs `size`"),
        ("size, max", "The bytes and the number of documents that a capped collection keeps"),
        ("insertionOrder", "`true` returns unsorted results [as they were inserted](../guide/collections.md#insertion-order)"),
        ("collation", "The default [collation](#collations)"),
        ("validator", "A [filter](#filters) that each written document must match. `{}` removes it"),
        ("validationLevel", "`strict` (the default) checks every write, `moderate` exempts updates of documents that are already invalid, and `off` checks none"),
        ("validationAction", "`error` (the default) rejects an invalid write, and `warn` logs it"),
        ("viewOn, pipeline", "The source and the stages of a [view](../guide/collections.md#views)"),
        ("changeStreamPreAndPostImages", "`{enabled: true}` adds the [previous version](../guide/collections.md#pre-images) to changes"),
    ];
    let file = "document/options.rs";
    // The first arm names the option itself.
    assert_values(OPTIONS, "validationLevel", &Block::at(file, "(LEVEL, Kind::String)").arms()[1..]);
    assert_values(OPTIONS, "validationAction", &Block::at(file, "(ACTION, Kind::String)").arms()[1..]);
    region("collection options").describe(["option", "meaning"], &options::NAMES, OPTIONS);

    // The service handles the others before it parses the changes.
    let changes = [&options::CHANGES[..], &["capped", "size", "index", "dryRun"]].concat();
    region("collection changes").describe(["change", "effect"], &changes, &[
        ("validator, validationLevel, validationAction, viewOn, pipeline, changeStreamPreAndPostImages", "Sets that option"),
        ("cappedSize, cappedMax", "Sets `size` or `max` of a capped collection"),
        ("capped, size", "Converts the collection to a capped one"),
        ("index", "Changes an index, with the fields of the next table"),
        ("dryRun", "With `unique`, only reports the duplicates"),
    ]);

    region("index changes").describe(["field of `index`", "effect"], &Block::at("service/catalog/index_change.rs", "match (&*name").arms(), &[
        ("name, keyPattern", "Selects the index by its name or by its keys"),
        ("hidden, expireAfterSeconds, prepareUnique", "Sets that [option](#index-options)"),
        ("unique", "`true` makes an index unique that has `prepareUnique` and no duplicates"),
    ]);
}

#[rustfmt::skip]
fn indexes() {
    const VECTOR_FIELD: &[Row<'_>] = &[
        ("type", "`vector`, or `filter` for a field by which searches are often filtered"),
        ("path", "The path of the field"),
        ("numDimensions", "The length of the vectors"),
        ("similarity", "`cosine`, `dotProduct` or `euclidean`"),
        ("quantization, indexingMethod, hnswOptions", "No effect, because every search is exact"),
    ];

    region("index keys").describe(["key", "index"], &Block::at("document/index/pattern.rs", "pub fn name(").literals(), &[
        ("1, -1", "Ascending or descending. A path that ends in `$**` makes a [wildcard index](../guide/search.md#wildcard-and-hashed-indexes)"),
        ("text", "The words of strings, for [`$text`](#text-search). The path `$**` covers all strings"),
        ("2dsphere, 2d", "[Points and shapes](#geospatial-queries) on the earth, or points in a plane"),
        ("vector", "Embeddings, for [`$vectorSearch`](#vectorsearch)"),
        ("hashed", "The same as ascending, but without arrays"),
    ]);

    region("index options").describe(["option", "meaning"], &[INDEX_OPTIONS, EXTENDED_OPTIONS].concat(), &[
        ("name", "The name. The default is derived from the keys"),
        ("unique", "`true` rejects two documents with equal keys"),
        ("prepareUnique", "`true` rejects new duplicates, but tolerates stored ones"),
        ("sparse", "`true` skips documents that have none of the paths"),
        ("partialFilterExpression", "Indexes only the documents that match this filter. `POST /api/index` calls it `filter`"),
        ("expireAfterSeconds", "Deletes a document this many seconds after the date in the only key"),
        ("hidden", "`true` keeps queries from using the index, which is still maintained and enforced"),
        ("collation", "The [collation](#collations) of its strings"),
        ("wildcardProjection", "For the key `$**`, the paths to include (`1`) or to exclude (`0`)"),
        ("weights", "Text: `{path: weight, …}`, the factor of each path in the score. The default is 1"),
        ("default_language", "Text: the [language](#text-search) of documents that name none. The default is `english`"),
        ("language_override", "Text: the field that names a document's language. The default is `language`"),
        ("min, max", "`2d`: the range of the coordinates, by default from -180 to 180"),
        ("numDimensions, similarity", "Vector: as in the next table, for every key"),
        ("fields", "Vector: instead of those two, a list of objects as in the next table"),
        ("textIndexVersion, 2dsphereIndexVersion, bits", "No effect. They take 3; 2 or 3; and 1 to 32"),
    ]);

    let file = "document/index/special/vector.rs";
    let mut fields = Block::at(file, "let is_known").arms();
    fields.extend(Block::at(file, "const TUNING").literals());
    assert_values(VECTOR_FIELD, "similarity", &Block::at("document/vector/similarity.rs", "pub fn name(").literals());
    region("vector fields").describe(["option", "meaning"], &fields, VECTOR_FIELD);
}
