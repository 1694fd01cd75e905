use super::*;
use crate::document::ValueModel;

fn passes(filter: &str, document: &str) -> bool {
    let filter = Filter::parse(filter.as_bytes(), ValueModel::Json).unwrap_or_else(|error| panic!("{filter}: {error}"));
    let again = Filter::parse(&filter.to_json(), ValueModel::Json).unwrap();
    let passes = filter.matches(document.as_bytes()).unwrap();
    assert_eq!(again.matches(document.as_bytes()).unwrap(), passes, "{}", String::from_utf8_lossy(&filter.to_json()));
    assert!(filter.implies(&filter) && again.implies(&filter));
    passes
}

#[test]
fn conditions_are_those_of_the_contract() {
    let document = r#"{"_id":"o3","total":12.50,"big":9007199254740993,"none":null,"name":"Ann\u0061","ok":true,
        "tags":["a","b"],"empty":[],"lines":[{"sku":"b","n":2},{"sku":"a","n":1}],"o":{"x":1,"y":2},"deep":[[1,2],3]}"#;
    let document =
        &String::from_utf8(super::super::json::compact(document.as_bytes(), ValueModel::Json).unwrap().into_owned())
            .unwrap();
    for yes in [
        "{}",
        r#"{"total":12.5}"#,
        r#"{"total":{"$eq":125e-1}}"#,
        r#"{"big":9007199254740993}"#,
        r#"{"none":null}"#,
        r#"{"absent":null}"#,
        r#"{"absent":{"$ne":1}}"#,
        r#"{"absent":{"$nin":[1,2]}}"#,
        r#"{"tags":"a"}"#,
        r#"{"tags":["a","b"]}"#,
        r#"{"lines.sku":"a"}"#,
        r#"{"lines.0.sku":"b"}"#,
        r#"{"total":{"$gt":12,"$lte":12.5}}"#,
        r#"{"none":{"$gte":null}}"#,
        r#"{"absent":{"$lte":null}}"#,
        r#"{"total":{"$in":[1,12.50]}}"#,
        r#"{"absent":{"$in":[null]}}"#,
        r#"{"none":{"$exists":true}}"#,
        r#"{"absent":{"$exists":false}}"#,
        r#"{"total":{"$type":"number"}}"#,
        r#"{"total":{"$type":["int","number"]}}"#,
        r#"{"big":{"$type":"int"}}"#,
        r#"{"tags":{"$type":"array"}}"#,
        r#"{"tags":{"$type":"string"}}"#,
        r#"{"name":{"$regex":"^ann","$options":"i"}}"#,
        r#"{"tags":{"$regex":"^b$"}}"#,
        r#"{"tags":{"$all":["b","a"]}}"#,
        r#"{"tags":{"$size":2}}"#,
        r#"{"empty":{"$size":0}}"#,
        r#"{"empty":[]}"#,
        r#"{"lines":{"$elemMatch":{"sku":"a","n":1}}}"#,
        r#"{"deep":{"$elemMatch":{"$gte":3}}}"#,
        r#"{"lines.n":{"$mod":[2,0]}}"#,
        r#"{"$or":[{"total":1},{"ok":true}]}"#,
        r#"{"$and":[{"total":{"$gt":1}},{"ok":true}]}"#,
        r#"{"$nor":[{"total":1},{"ok":false}]}"#,
        r#"{"total":{"$not":{"$lt":12}}}"#,
        r#"{"o":{"x":1.0,"y":2}}"#,
        r#"{"deep":[1,2]}"#,
        r#"{"o.x":{"$lt":true,"$eq":1}}"#.replace("\"$lt\":true,", "").as_str(),
        r#"{"o":{"$eq":{"x":1,"y":2}}}"#,
        r#"{"ok":{"$gt":false}}"#,
        r#"{"lines.sku":{"$ne":"c"}}"#,
        r#"{"_id":"o3"}"#,
    ] {
        assert!(passes(yes, document), "{yes}");
    }
    for no in [
        r#"{"total":12}"#,
        r#"{"big":9007199254740992}"#,
        r#"{"total":"12.5"}"#,
        r#"{"name":null}"#,
        r#"{"tags":["b","a"]}"#,
        r#"{"tags":{"$ne":"a"}}"#,
        r#"{"total":{"$gt":"1"}}"#,
        r#"{"none":{"$gt":null}}"#,
        r#"{"absent":{"$lt":null}}"#,
        r#"{"absent":{"$lt":5}}"#,
        r#"{"none":{"$exists":false}}"#,
        r#"{"total":{"$type":"int"}}"#,
        r#"{"name":{"$regex":"^ann"}}"#,
        r#"{"tags":{"$all":["a","c"]}}"#,
        r#"{"tags":{"$all":[]}}"#,
        r#"{"total":{"$size":1}}"#,
        r#"{"lines":{"$elemMatch":{"sku":"a","n":2}}}"#,
        r#"{"$nor":[{"ok":true}]}"#,
        r#"{"o":{"y":2,"x":1}}"#,
        r#"{"total":{"$mod":[2,0]}}"#,
        r#"{"total":{"$in":[]}}"#,
        r#"{"deep":[[1,2]]}"#,
    ] {
        assert!(!passes(no, document), "{no}");
    }
}

#[test]
fn elements_of_elements_are_no_elements() {
    let document = r#"{"a":[[null]]}"#;
    assert!(!passes(r#"{"a":{"$elemMatch":{"$eq":null}}}"#, document));
    assert!(passes(r#"{"a":{"$elemMatch":{"$ne":null}}}"#, document));
    assert!(passes(r#"{"a":{"$elemMatch":{"$in":[null,1]}}}"#, r#"{"a":[[3],null]}"#));
    assert!(!passes(r#"{"a":{"$elemMatch":{"$gte":null}}}"#, document));
}

#[test]
fn whatever_is_wrong_is_named_with_its_place() {
    let many = format!(r#"{{"a":{{"$in":[{}0]}}}}"#, "1,".repeat(1_000_000));
    let deep = format!("{}{{}}{}", r#"{"$and":["#.repeat(40), "]}".repeat(40));
    for (filter, at, told) in [
        (r#"{"total":{"$gtt":1}}"#, "total.$gtt", "unknown operator $gtt at total; did you mean $gt?"),
        (r#"{"$or":[{"a":1},{"age":{"$in":5}}]}"#, "$or.1.age.$in", "takes a list"),
        (r#"{"$or":[]}"#, "$or", "at least one filter"),
        (r#"{"a":{"$gt":1,"b":2}}"#, "a.b", "combined with operators"),
        (r#"{"a":{"b":{"$gt":1}}}"#, "a", "use a dotted path"),
        (r#"{"$where":"1"}"#, "$where", "unknown operator $where"),
        (r#"{"$gt":1}"#, "$gt", "below a path"),
        (r#"{"a":{"$and":[]}}"#, "a.$and", "takes the place of a path"),
        (r#"{"a":{"$not":5}}"#, "a.$not", "object of operators"),
        (r#"{"a":{"$regex":"(?=x)"}}"#, "a.$regex", "look-around"),
        (r#"{"a":{"$regex":"(a)\\1"}}"#, "a.$regex", "backreferences"),
        (r#"{"a":{"$regex":"((a{500}){500}){500}"}}"#, "a.$regex", "size"),
        (r#"{"a":{"$regex":"x","$options":"g"}}"#, "a.$regex", "none of i, m, s, x"),
        (r#"{"a":{"$options":"i"}}"#, "a.$options", "requires a $regex"),
        (r#"{"a":{"$mod":[0,1]}}"#, "a.$mod", "non-zero"),
        (r#"{"a":{"$exists":"1"}}"#, "a.$exists", "true or false"),
        (r#"{"a":{"$type":"date"}}"#, "a.$type", "takes one of"),
        (r#"{"a":{"$size":-1}}"#, "a.$size", "non-negative"),
        (r#"{"a..b":1}"#, "a..b", "no path"),
        (&many, "a.$in", "the limit is 1000"),
    ] {
        let error = Filter::parse(filter.as_bytes(), ValueModel::Json).unwrap_err();
        assert!(error.message().contains(told), "{filter}: {error}");
        assert_eq!(error.detail("at").and_then(|at| at.as_str()), Some(at), "{filter}");
    }
    for filter in ["[]", "5", "{", "", &deep, &format!("{{\"a\":\"{}\"}}", "x".repeat(16 << 20))] {
        assert!(Filter::parse(filter.as_bytes(), ValueModel::Json).is_err());
    }
}

#[test]
fn a_filter_implies_those_that_are_no_narrower() {
    let implies = |own: &str, other: &str| {
        Filter::parse(own.as_bytes(), ValueModel::Json)
            .unwrap()
            .implies(&Filter::parse(other.as_bytes(), ValueModel::Json).unwrap())
    };
    for (own, other) in [
        (r#"{"a":5}"#, "{}"),
        (r#"{"a":5,"b":1}"#, r#"{"a":5.0}"#),
        (r#"{"a":5}"#, r#"{"a":{"$gt":4}}"#),
        (r#"{"a":{"$gt":4}}"#, r#"{"a":{"$gte":4}}"#),
        (r#"{"a":{"$gt":4,"$lt":9}}"#, r#"{"a":{"$gt":3}}"#),
        (r#"{"a":{"$in":[1,2]}}"#, r#"{"a":{"$in":[1,2,3]}}"#),
        (r#"{"a":1}"#, r#"{"a":{"$exists":true}}"#),
        (r#"{"a":{"$ne":null}}"#, r#"{"a":{"$exists":true}}"#),
        (r#"{"a":{"$regex":"^x"}}"#, r#"{"a":{"$regex":"^x"}}"#),
        (r#"{"a":1}"#, r#"{"$or":[{"a":1},{"b":1}]}"#),
    ] {
        assert!(implies(own, other), "{own} {other}");
    }
    for (own, other) in [
        ("{}", r#"{"a":5}"#),
        (r#"{"a":{"$gte":4}}"#, r#"{"a":{"$gt":4}}"#),
        (r#"{"a":null}"#, r#"{"a":{"$exists":true}}"#),
        (r#"{"a":{"$in":[1,4]}}"#, r#"{"a":{"$in":[1,2,3]}}"#),
        (r#"{"a":"5"}"#, r#"{"a":{"$gt":4}}"#),
        (r#"{"$or":[{"a":1},{"b":1}]}"#, r#"{"a":1}"#),
        (r#"{"b":1}"#, r#"{"a":1}"#),
        (r#"{"a":{"$in":[]}}"#, r#"{"a":7}"#),
    ] {
        assert!(!implies(own, other), "{own} {other}");
    }
}

#[test]
fn apply_accepts_no_expression_and_no_newer_syntax_at_level_7() {
    for text in [r#"{"a":{"$exists":1}}"#, r#"{"a":{"$in":[{"$regex":"x"}]}}"#, r#"{"a":{"$regex":{"$regex":"x"}}}"#] {
        assert!(
            Filter::parse(text.as_bytes(), ValueModel::Json).is_ok()
                && Filter::parse_replicated(text.as_bytes(), 7, ValueModel::Json).is_err(),
            "{text}"
        );
    }
    assert!(Filter::parse_replicated(br#"{"$expr":"$$NOW"}"#, crate::feature::LEVEL, ValueModel::Json).is_err());
    let filter =
        Filter::parse(br#"{"a":{"$exists":1},"b":{"$nin":[1,{"$regex":"x"}]},"$expr":"$$NOW"}"#, ValueModel::Json)
            .unwrap();
    assert_eq!(filter.replicable().to_json(), br#"{"a":{"$exists":true}}"#);
}
