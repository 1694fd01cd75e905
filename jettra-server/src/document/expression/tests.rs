use super::*;
use crate::document::ValueModel;
use crate::document::json::compact;

const DOCUMENT: &str = r#"{"_id":"o3","total":12.50,"n":7,"big":9007199254740993,"none":null,"name":"Ann Lee","ok":true,"when":"2024-05-17T13:45:09.250Z",
    "ms":1715953509250,"tags":["a","b","c"],"empty":[],"lines":[{"sku":"b","n":2,"x":{"y":1}},{"sku":"a","n":1},{"n":5},7],"o":{"x":1,"y":2},"a.b":"dotted"}"#;

fn parse(expression: &str) -> Result<Expression> {
    Expression::parse(
        ValueModel::Json.value(&compact(expression.as_bytes(), ValueModel::Json).unwrap()),
        &ParseContext::root(ValueModel::Json),
    )
}

fn evaluated(expression: &str) -> Result<Option<String>> {
    let document = compact(DOCUMENT.as_bytes(), ValueModel::Json).unwrap();
    let expression = parse(expression)?;
    let value = expression.evaluate(&document)?;
    Ok(value.map(|value| String::from_utf8(value.into_owned()).unwrap()))
}

/// Asserts that each expression has its expected value. `-` stands for a missing value.
fn check(table: &[(&str, &str)]) {
    for (expression, want) in table {
        let found = evaluated(expression).unwrap_or_else(|error| panic!("{expression}: {error}"));
        assert_eq!(found.as_deref().unwrap_or("-"), *want, "{expression}");
    }
}

#[test]
fn paths_and_literals() {
    check(&[
        (r#""$total""#, "12.50"),
        (r#""$$ROOT.o""#, r#"{"x":1,"y":2}"#),
        (r#""$$CURRENT.o.x""#, "1"),
        (r#"{"$let":{"vars":{"CURRENT":"$o"},"in":["$x","$n","$$ROOT.n",{"$getField":"y"}]}}"#, "[1,null,7,2]"),
        (r#"{"$map":{"input":"$lines","as":"CURRENT","in":"$n"}}"#, "[2,1,5,null]"),
        (r#""$absent.x""#, "-"),
        (r#""$n.x""#, "-"),
        (r#""$$REMOVE""#, "-"),
        (r#""$lines.sku""#, r#"["b","a"]"#),
        (r#""$lines.x.y""#, "[1]"),
        (r#""$lines.zzz""#, "[]"),
        (r#""$lines.1.sku""#, r#""a""#),
        (r#""$tags.2""#, r#""c""#),
        (r#""$tags.3""#, "-"),
        (r#""plain""#, r#""plain""#),
        ("1.50", "1.50"),
        (r#"{"$literal":"$total"}"#, r#""$total""#),
        (r#"{"$literal":{"$add":[1]}}"#, r#"{"$add":[1]}"#),
        (r#"{"a":"$n","gone":"$absent","b":{"c":["$ok","$absent"]}}"#, r#"{"a":7,"b":{"c":[true,null]}}"#),
        (r#"{"$getField":"a.b"}"#, r#""dotted""#),
        (r#"{"$getField":{"field":"y","input":"$o"}}"#, "2"),
        (r#"{"$getField":{"field":"b","input":{"b":"$n"}}}"#, "7"),
        (r#"{"$getField":{"field":"y","input":5}}"#, "-"),
        (r#"{"$getField":{"field":"y","input":"$none"}}"#, "null"),
        ("{}", "{}"),
    ]);
}

#[test]
fn arithmetic_is_exact() {
    check(&[
        (r#"{"$add":["$total",18]}"#, "30.50"),
        (r#"{"$add":[0.1,0.2]}"#, "0.3"),
        (r#"{"$add":["$big",1]}"#, "9007199254740994"),
        (r#"{"$add":[]}"#, "0"),
        (r#"{"$add":"$n"}"#, "7"),
        (r#"{"$add":["$n","$absent"]}"#, "null"),
        (r#"{"$subtract":["$n",7.5]}"#, "-0.5"),
        (r#"{"$multiply":["$total","$n",{"$subtract":[1,0.2]}]}"#, "70.000"),
        (r#"{"$divide":[1,4]}"#, "0.25"),
        (r#"{"$divide":["$none",0]}"#, "null"),
        (r#"{"$mod":[-7,3]}"#, "-1"),
        (r#"{"$abs":-1.5}"#, "1.5"),
        (r#"{"$ceil":["$total"]}"#, "13"),
        (r#"{"$floor":-1.5}"#, "-2"),
        (r#"{"$round":2.5}"#, "2"),
        (r#"{"$round":[1.2350,2]}"#, "1.24"),
        (r#"{"$round":[1250,-2]}"#, "1200"),
        (r#"{"$trunc":[-1.29,1]}"#, "-1.2"),
    ]);
}

#[test]
fn comparisons_follow_the_one_order() {
    check(&[
        (r#"{"$eq":[1,1.0]}"#, "true"),
        (r#"{"$eq":["$absent",null]}"#, "false"),
        (r#"{"$lt":["$absent",null]}"#, "true"),
        (r#"{"$gt":["a",100]}"#, "true"),
        (r#"{"$gt":[[],{}]}"#, "true"),
        (r#"{"$cmp":["$n",8]}"#, "-1"),
        (r#"{"$ne":["$o",{"x":1.0,"y":2}]}"#, "false"),
        (r#"{"$gte":[2,2]}"#, "true"),
        (r#"{"$lte":[3,2]}"#, "false"),
        (r#"{"$and":[]}"#, "true"),
        (r#"{"$and":["$ok","",[]]}"#, "true"),
        (r#"{"$and":["$ok",0.0]}"#, "false"),
        (r#"{"$or":["$none","$absent",0]}"#, "false"),
        // `$or` and `$cond` short-circuit, so the division by zero is not evaluated.
        (r#"{"$or":["$ok",{"$divide":["$n",0]}]}"#, "true"),
        (r#"{"$not":["$absent"]}"#, "true"),
        (r#"{"$cond":["$ok","yes",{"$divide":["$n",0]}]}"#, r#""yes""#),
        (r#"{"$cond":{"if":{"$gt":["$n",10]},"then":1,"else":"$name"}}"#, r#""Ann Lee""#),
        (r#"{"$ifNull":["$none","$absent","$n"]}"#, "7"),
        (r#"{"$ifNull":["$none","$absent"]}"#, "-"),
        (
            r#"{"$switch":{"branches":[{"case":{"$eq":["$n",1]},"then":"one"},{"case":{"$eq":["$n",7]},"then":"seven"}],"default":"many"}}"#,
            r#""seven""#,
        ),
        (r#"{"$switch":{"branches":[{"case":"$none","then":1}],"default":"$n"}}"#, "7"),
    ]);
}

#[test]
fn strings_count_characters() {
    check(&[
        (r#"{"$concat":["$name","-","é\""]}"#, r#""Ann Lee-é\"""#),
        (r#"{"$concat":["a","$none"]}"#, "null"),
        (r#"{"$toUpper":"$name"}"#, r#""ANN LEE""#),
        (r#"{"$toLower":"$absent"}"#, r#""""#),
        (r#"{"$substrCP":["éa😀b",1,2]}"#, r#""a😀""#),
        (r#"{"$substrCP":["ab",5,2]}"#, r#""""#),
        (r#"{"$strLenCP":"é😀"}"#, "2"),
        (r#"{"$split":["$name"," "]}"#, r#"["Ann","Lee"]"#),
        (r#"{"$split":[null," "]}"#, "null"),
        (r#"{"$trim":{"input":" \n x y\t"}}"#, r#""x y""#),
        (r#"{"$trim":{"input":"xxaxy","chars":"xy"}}"#, r#""a""#),
        (r#"{"$regexMatch":{"input":"$name","regex":"^ann","options":"i"}}"#, "true"),
        (r#"{"$regexMatch":{"input":"$none","regex":"."}}"#, "false"),
    ]);
}

#[test]
fn arrays_and_loops() {
    check(&[
        (r#"{"$size":"$tags"}"#, "3"),
        (r#"{"$arrayElemAt":["$tags",-1]}"#, r#""c""#),
        (r#"{"$arrayElemAt":[[1,2],0]}"#, "1"),
        (r#"{"$arrayElemAt":["$tags",9]}"#, "-"),
        (r#"{"$arrayElemAt":["$tags",-9]}"#, "-"),
        (r#"{"$arrayElemAt":["$none",0]}"#, "null"),
        (r#"{"$in":["b","$tags"]}"#, "true"),
        (r#"{"$in":[7.0,[1,"$n"]]}"#, "true"),
        (r#"{"$in":["$absent",[null]]}"#, "false"),
        (r#"{"$slice":["$tags",2]}"#, r#"["a","b"]"#),
        (r#"{"$slice":["$tags",-2]}"#, r#"["b","c"]"#),
        (r#"{"$slice":["$tags",1,1]}"#, r#"["b"]"#),
        (r#"{"$slice":["$tags",-9,2]}"#, r#"["a","b"]"#),
        (r#"{"$concatArrays":["$tags",[1],"$empty"]}"#, r#"["a","b","c",1]"#),
        (r#"{"$concatArrays":["$tags","$none"]}"#, "null"),
        (
            r#"{"$filter":{"input":"$lines","cond":{"$gte":["$$this.n",2]}}}"#,
            r#"[{"sku":"b","n":2,"x":{"y":1}},{"n":5}]"#,
        ),
        (
            r#"{"$filter":{"input":"$lines","as":"line","cond":{"$gte":["$$line.n",1]},"limit":1}}"#,
            r#"[{"sku":"b","n":2,"x":{"y":1}}]"#,
        ),
        (r#"{"$filter":{"input":"$none","cond":true}}"#, "null"),
        (r#"{"$map":{"input":"$lines","as":"line","in":{"$multiply":["$$line.n","$n"]}}}"#, "[14,7,35,null]"),
        (
            r#"{"$map":{"input":"$tags","as":"t","in":{"$map":{"input":[1],"in":["$$t","$$this"]}}}}"#,
            r#"[[["a",1]],[["b",1]],[["c",1]]]"#,
        ),
        (r#"{"$reduce":{"input":"$tags","initialValue":"","in":{"$concat":["$$value","$$this"]}}}"#, r#""abc""#),
        (r#"{"$reduce":{"input":"$empty","initialValue":"$n","in":0}}"#, "7"),
    ]);
}

#[test]
fn types_are_told_and_changed() {
    check(&[
        (r#"{"$type":"$n"}"#, r#""number""#),
        (r#"{"$type":"$ok"}"#, r#""bool""#),
        (r#"{"$type":"$absent"}"#, r#""missing""#),
        (r#"{"$toString":"$total"}"#, r#""12.50""#),
        (r#"{"$toString":true}"#, r#""true""#),
        (r#"{"$toString":"$absent"}"#, "null"),
        (r#"{"$toInt":"-12"}"#, "-12"),
        (r#"{"$toInt":-12.9}"#, "-12"),
        (r#"{"$toInt":7.0}"#, "7"),
        (r#"{"$toInt":true}"#, "1"),
        (r#"{"$toDouble":"1.50"}"#, "1.50"),
        (r#"{"$toDouble":"$none"}"#, "null"),
    ]);
}

#[test]
fn dates_are_milliseconds_or_text() {
    check(&[
        (r#"{"$year":"$when"}"#, "2024"),
        (r#"{"$month":{"date":"$ms"}}"#, "5"),
        (r#"{"$dayOfMonth":"2024-05-17"}"#, "17"),
        (r#"{"$dayOfWeek":"$ms"}"#, "6"),
        (r#"{"$dayOfYear":"$ms"}"#, "138"),
        (r#"{"$isoWeek":"$ms"}"#, "20"),
        (r#"{"$hour":["$when"]}"#, "13"),
        (r#"{"$minute":"$when"}"#, "45"),
        (r#"{"$second":"$when"}"#, "9"),
        (r#"{"$millisecond":"$when"}"#, "250"),
        (r#"{"$year":"$absent"}"#, "null"),
        (r#"{"$hour":{"date":"2024-05-17T01:00:00+02:00","timezone":"UTC"}}"#, "23"),
        (r#"{"$dateTrunc":{"date":"$when","unit":"month"}}"#, r#""2024-05-01T00:00:00.000Z""#),
        (r#"{"$dateTrunc":{"date":"$ms","unit":"hour"}}"#, "1715950800000"),
        (r#"{"$dateTrunc":{"date":"$when","unit":"quarter"}}"#, r#""2024-04-01T00:00:00.000Z""#),
        (r#"{"$dateTrunc":{"date":"$when","unit":"year","binSize":10}}"#, r#""2020-01-01T00:00:00.000Z""#),
        (r#"{"$dateTrunc":{"date":"$when","unit":"week"}}"#, r#""2024-05-12T00:00:00.000Z""#),
        (r#"{"$dateTrunc":{"date":"$when","unit":"week","startOfWeek":"monday"}}"#, r#""2024-05-13T00:00:00.000Z""#),
        (r#"{"$dateTrunc":{"date":"$when","unit":"minute","binSize":30}}"#, r#""2024-05-17T13:30:00.000Z""#),
        (r#"{"$dateToString":{"date":"$ms"}}"#, r#""2024-05-17T13:45:09.250Z""#),
        (
            r#"{"$dateToString":{"date":"$when","format":"%d %b %Y, %H:%M:%S.%L week %V %% %j"}}"#,
            r#""17 May 2024, 13:45:09.250 week 20 % 138""#,
        ),
        (r#"{"$dateToString":{"date":"$none","onNull":"never"}}"#, r#""never""#),
    ]);
}

#[test]
fn sets_objects_and_conversions() {
    check(&[
        (r#"{"$sum":"$lines.n"}"#, "8"),
        (r#"{"$max":["$n","$none",2]}"#, "7"),
        (r#"{"$let":{"vars":{"a":1,"b":"$n"},"in":{"$let":{"vars":{"a":"$$b"},"in":["$$a","$$b"]}}}}"#, "[7,7]"),
        (r#"{"$setUnion":[[2,1],[1.0,3]]}"#, "[1,2,3]"),
        (r#"{"$setDifference":[[3,1,3,2],[1]]}"#, "[3,2]"),
        (r#"{"$mergeObjects":["$o",null,{"x":0,"z":3}]}"#, r#"{"x":0,"y":2,"z":3}"#),
        (r#"{"$objectToArray":"$o"}"#, r#"[{"k":"x","v":1},{"k":"y","v":2}]"#),
        (r#"{"$zip":{"inputs":["$tags",[1]],"useLongestLength":true}}"#, r#"[["a",1],["b",null],["c",null]]"#),
        (r#"{"$convert":{"input":"$name","to":"int","onError":-1}}"#, "-1"),
        (r#"{"$toLong":"$when"}"#, "1715953509250"),
        (r#"{"$indexOfCP":["é😀b","b"]}"#, "2"),
        (r#"{"$indexOfCP":[" a ","a ",1,2]}"#, "1"),
        (r#"{"$indexOfCP":[" a ","a ",0,1]}"#, "-1"),
        (r#"{"$indexOfBytes":["é😀b","b",1]}"#, "6"),
        (r#"{"$regexFind":{"input":"é12","regex":"(1)(x)?"}}"#, r#"{"match":"1","idx":1,"captures":["1",null]}"#),
    ]);
    assert!(evaluated(r#"{"$substrBytes":["é",1,1]}"#).unwrap_err().message().contains("UTF-8"));
}

#[test]
fn date_arithmetic_follows_the_time_zone() {
    let berlin =
        |operator: &str, members: &str| format!(r#"{{"{operator}":{{{members},"timezone":"Europe/Berlin"}}}}"#);
    check(&[
        (&berlin("$hour", r#""date":"$when""#), "15"),
        (&berlin("$dateTrunc", r#""date":"$when","unit":"day""#), r#""2024-05-16T22:00:00.000Z""#),
        // Clocks went forward on 2024-03-31 and back on 2024-10-27.
        (
            &berlin("$dateAdd", r#""startDate":"2024-03-30T12:00:00Z","unit":"day","amount":1"#),
            r#""2024-03-31T11:00:00.000Z""#,
        ),
        (
            &berlin(
                "$dateDiff",
                r#""startDate":"2024-03-31T00:00:00Z","endDate":"2024-03-31T02:00:00Z","unit":"hour""#,
            ),
            "2",
        ),
        (&berlin("$dateFromString", r#""dateString":"2024-03-31T02:30:00""#), r#""2024-03-31T01:30:00.000Z""#),
        (&berlin("$dateFromString", r#""dateString":"2024-10-27T02:30:00""#), r#""2024-10-27T01:30:00.000Z""#),
        (r#"{"$subtract":["$when",{"$date":"2024-05-17T13:45:00Z"}]}"#, "9250"),
        (
            r#"{"$let":{"vars":{"d":{"$date":"2024-05-17T12:00:00Z"}},"in":{"$eq":["$$d","2024-05-17T14:00:00+02:00"]}}}"#,
            "true",
        ),
    ]);
    for unit in ["year", "month", "day", "second"] {
        for amount in [i64::MIN, -i64::MAX, i64::MAX] {
            let shift = berlin("$dateSubtract", &format!(r#""startDate":"$when","unit":"{unit}","amount":{amount}"#));
            assert!(evaluated(&shift).unwrap_err().message().contains("outside the years"), "{shift}");
        }
    }
}

#[test]
fn whatever_is_wrong_is_named_with_its_place() {
    let many = format!("[{}0]", "0,".repeat(1_000));
    let deep = format!("{}1{}", r#"{"$abs":["#.repeat(40), "]}".repeat(40));
    for (expression, at, told) in [
        (r#"{"$ad":[1]}"#, "$ad", "unknown operator $ad; did you mean $add?"),
        (r#"{"x":{"$concta":["a"]}}"#, "x.$concta", "at x; did you mean $concat?"),
        (r#"{"$function":{}}"#, "$function", "unknown operator $function"),
        (r#"{"$subtract":[1,2,3]}"#, "$subtract", "$subtract takes 2 values, not 3"),
        (r#"{"$size":[]}"#, "$size", "takes 1 value, not 0"),
        (r#"{"$round":[1,2,3]}"#, "$round", "takes 1 to 2 values"),
        (r#"{"$ifNull":[1]}"#, "$ifNull", "takes 2 values or more"),
        (r#"{"$add":[1],"x":2}"#, "$add", "alone in its object"),
        (r#"{"x":1,"$add":[1]}"#, "$add", "is not a valid field name here"),
        (r#"{"x.y":1}"#, "x.y", "is not a valid field name here"),
        (r#""$a..b""#, "", "is no path"),
        (r#""$$nobody""#, "", "unknown variable"),
        (r#"{"$map":{"input":"$tags","as":"t","in":"$$this"}}"#, "$map.in", "are $$ROOT $$CURRENT $$NOW $$REMOVE $$t"),
        (r#"{"$map":{"input":"$$this","in":1}}"#, "$map.input", "unknown variable"),
        (r#"{"$map":{"input":"$tags","as":"T","in":1}}"#, "$map.as", "lowercase letter"),
        (r#"{"$map":{"input":"$tags"}}"#, "$map", "$map needs in"),
        (r#"{"$map":[1]}"#, "$map", "takes an object with input, in"),
        (r#"{"$filter":{"input":"$tags","cnd":1}}"#, "$filter.cnd", "$filter has no argument \"cnd\""),
        (r#"{"$reduce":{"input":"$tags","as":"x","initialValue":0,"in":1}}"#, "$reduce.as", "has no argument \"as\""),
        (r#"{"$switch":{"branches":[]}}"#, "$switch", "takes {\"branches\""),
        (r#"{"$switch":{"branches":[{"case":1}]}}"#, "$switch.branches.0", "takes {\"branches\""),
        (r#"{"$regexMatch":{"input":"$name","regex":"(?=x)"}}"#, "$regexMatch", "look-around"),
        (r#"{"$regexMatch":{"input":"$name","regex":"$name"}}"#, "$regexMatch", "must be constant"),
        (&many, "999", "more than 1000 parts"),
        (&deep, &["$abs.0"; 33].join("."), "deeper than 32"),
        // These errors occur during evaluation, not during parsing.
        (r#"{"$add":["$n","$name"]}"#, "$add", "$add takes numbers or dates, not \"Ann Lee\""),
        (r#"{"y":{"$abs":{"$divide":["$n",0]}}}"#, "y.$abs.$divide", "$divide cannot divide by 0"),
        (r#"{"$multiply":["$big","$big","$big"]}"#, "$multiply", "$multiply: a number needs more than 34 digits"),
        (r#"{"$concat":["$n"]}"#, "$concat", "takes strings, not 7"),
        (r#"{"$strLenCP":"$absent"}"#, "$strLenCP", "not a missing value"),
        (r#"{"$size":"$none"}"#, "$size", "takes arrays, not null"),
        (r#"{"$in":[1,"$n"]}"#, "$in", "takes arrays, not 7"),
        (r#"{"$split":["$name",""]}"#, "$split", "separator"),
        (r#"{"$substrCP":["$name",-1,2]}"#, "$substrCP", "non-negative integers, not -1"),
        (r#"{"$arrayElemAt":["$tags",0.5]}"#, "$arrayElemAt", "whole numbers"),
        (r#"{"$toInt":"1.5"}"#, "$toInt", "whole numbers in strings"),
        (r#"{"$toInt":" 1"}"#, "$toInt", "takes numbers"),
        (r#"{"$toDouble":"$o"}"#, "$toDouble", "takes numbers"),
        (r#"{"$toString":"$o"}"#, "$toString", "takes strings, numbers"),
        (r#"{"$year":"$name"}"#, "$year", "RFC 3339"),
        (r#"{"$year":{"date":"$ms","timezone":"Europe/Atlantis"}}"#, "$year", "takes a time zone"),
        (r#"{"$dateTrunc":{"date":"$ms","unit":"dya"}}"#, "$dateTrunc", "not \"dya\""),
        (r#"{"$dateToString":{"date":"$ms","format":"%Q"}}"#, "$dateToString", "does not support %Q"),
        (r#"{"$switch":{"branches":[{"case":false,"then":1}]}}"#, "$switch", "no default"),
    ] {
        let error = evaluated(expression).unwrap_err();
        assert!(error.message().contains(told), "{expression}: {error}");
        assert_eq!(error.detail("at").and_then(|at| at.as_str()), Some(at), "{expression}");
    }
}

#[test]
fn no_expression_takes_too_much() {
    let doubled = r#"{"$reduce":{"input":"$l","initialValue":"xxxxxxxx","in":{"$concat":["$$value","$$value"]}}}"#;
    let nested = r#"{"$reduce":{"input":"$l","initialValue":0,"in":["$$value"]}}"#;
    // The long string reaches the work limit in few iterations.
    let loops = format!(
        r#"{{"$map":{{"input":"$l","as":"outer","in":{{"$map":{{"input":"$l","in":{{"$eq":["{}",["$$this","$$outer"]]}}}}}}}}}}"#,
        "x".repeat(50_000)
    );
    let document = format!(r#"{{"l":[{}0]}}"#, "0,".repeat(3_000));
    for (expression, told) in [(doubled, "16 MiB"), (nested, "nested deeper"), (&loops, "fewer elements")] {
        let error = parse(expression).unwrap().evaluate(document.as_bytes()).unwrap_err();
        assert!(error.message().contains(told), "{expression}: {error}");
    }
}

#[test]
fn the_contracts_filter_can_hold_an_expression() {
    let filter = |text: &str| crate::document::filter::Filter::parse(text.as_bytes(), ValueModel::Json);
    assert!(filter(r#"{"$expr":{"$gt":["$a","$b"]}}"#).unwrap().matches(br#"{"a":2,"b":1}"#).unwrap());
    assert!(!filter(r#"{"$expr":{"$gt":["$a","$b"]}}"#).unwrap().matches(br#"{"a":0,"b":1}"#).unwrap());
    let error = filter(r#"{"$or":[{"$expr":{"$gtt":[1,2]}}]}"#).unwrap_err();
    assert_eq!(error.detail("at").and_then(|at| at.as_str()), Some("$or.0.$expr.$gtt"));
}
