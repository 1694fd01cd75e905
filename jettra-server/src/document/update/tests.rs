use proptest::prelude::*;

use super::*;
use crate::document::ValueModel;

const DOCUMENT: &str = r#"{"_id":"x","n":1.50,"s":"t\u0065xt","none":null,"o":{"a":1e2,"b":[1,2,3]},"l":[{"k":1,"v":"a"},{"k":2,"v":"b"},5],"t":["a","b"]}"#;

fn updated(update: &str, document: &str) -> Result<String> {
    let after = Update::parse(update.as_bytes(), ValueModel::Json)?.apply(document.as_bytes(), 1_715_953_509_250)?;
    Ok(String::from_utf8(after).unwrap())
}

#[test]
fn what_is_not_touched_stays_byte_for_byte() {
    let want = DOCUMENT.replace("1.50", "2.50");
    assert_eq!(updated(r#"{"$inc":{"n":1}}"#, DOCUMENT).unwrap(), want);
    let want = DOCUMENT.replace("\"b\":[1,2,3]", "\"b\":[1,2,3],\"c\":{\"d\":0}").replacen(
        "\"t\":[\"a\",\"b\"]",
        "\"t\":[\"a\",\"b\"],\"new\":[]",
        1,
    );
    assert_eq!(updated(r#"{"$set":{"new":[],"o.c.d":0}}"#, DOCUMENT).unwrap(), want);
    for nothing in [
        r#"{"$unset":{"zz":1,"n.x":1,"o.z.z":1,"l.9":1}}"#,
        r#"{"$set":{}}"#,
        r#"{"$inc":{"o.a":0}}"#,
        r#"{"$max":{"n":1}}"#,
        r#"{"$rename":{"zz":"n"}}"#,
        r#"{"$pull":{"t":"c","zz":1}}"#,
        r#"{"$setOnInsert":{"n":5}}"#,
        r#"{"$pop":{"zz":1}}"#,
        r#"{"$addToSet":{"t":"a"}}"#,
        r#"{"$set":{"_id":"x"}}"#,
    ] {
        assert_eq!(updated(nothing, DOCUMENT).unwrap(), DOCUMENT, "{nothing}");
    }
}

#[test]
fn operators_do_what_they_do_in_mongodb() {
    for (update, document, want) in [
        (r#"{"$set":{"a.0.b":1}}"#, r#"{"a":[{"b":0,"c":2}]}"#, r#"{"a":[{"b":1,"c":2}]}"#),
        (r#"{"$set":{"a.3":1}}"#, r#"{"a":[0]}"#, r#"{"a":[0,null,null,1]}"#),
        (r#"{"$set":{"a.0.b":1}}"#, "{}", r#"{"a":{"0":{"b":1}}}"#),
        (r#"{"$set":{"z":1,"b.y":2,"b.x":3}}"#, r#"{"a":0}"#, r#"{"a":0,"z":1,"b":{"y":2,"x":3}}"#),
        (r#"{"$unset":{"a":"","l.0":1}}"#, r#"{"a":1,"l":[1,2]}"#, r#"{"l":[null,2]}"#),
        (r#"{"$inc":{"a":0.1,"b":-2,"c.d":5.0}}"#, r#"{"a":0.2}"#, r#"{"a":0.3,"b":-2,"c":{"d":5.0}}"#),
        (r#"{"$inc":{"a":1}}"#, r#"{"a":9007199254740993}"#, r#"{"a":9007199254740994}"#),
        (r#"{"$mul":{"a":1.5,"b":3}}"#, r#"{"a":3}"#, r#"{"a":4.5,"b":0}"#),
        (
            r#"{"$min":{"a":1,"b":5,"c":null},"$max":{"d":"x","e":2}}"#,
            r#"{"a":2,"b":1,"c":1,"d":9,"e":1.0}"#,
            r#"{"a":1,"b":1,"c":null,"d":"x","e":2}"#,
        ),
        (r#"{"$rename":{"a":"b.c","x":"y"}}"#, r#"{"a":[1.0],"k":1}"#, r#"{"k":1,"b":{"c":[1.0]}}"#),
        (r#"{"$push":{"a":1,"b":[2]}}"#, r#"{"a":[0]}"#, r#"{"a":[0,1],"b":[[2]]}"#),
        (r#"{"$push":{"a":{"$each":[7,8],"$position":1}}}"#, r#"{"a":[0,1]}"#, r#"{"a":[0,7,8,1]}"#),
        (r#"{"$push":{"a":{"$each":[2,9],"$sort":-1,"$slice":3}}}"#, r#"{"a":[1,5]}"#, r#"{"a":[9,5,2]}"#),
        (
            r#"{"$push":{"a":{"$each":[{"k":1}],"$sort":{"k":1},"$slice":-2}}}"#,
            r#"{"a":[{"k":3},{"k":2}]}"#,
            r#"{"a":[{"k":2},{"k":3}]}"#,
        ),
        (r#"{"$push":{"a":{"$each":[]}}}"#, "{}", r#"{"a":[]}"#),
        (r#"{"$addToSet":{"a":{"$each":[1.0,2,2.0,3]}}}"#, r#"{"a":[1]}"#, r#"{"a":[1,2,3]}"#),
        (r#"{"$addToSet":{"a":{"x":1}}}"#, r#"{"a":[{"x":2}]}"#, r#"{"a":[{"x":2},{"x":1}]}"#),
        (r#"{"$pull":{"a":2}}"#, r#"{"a":[1,2,2.0,[2]]}"#, r#"{"a":[1,[2]]}"#),
        (r#"{"$pull":{"a":{"$gte":2}}}"#, r#"{"a":[1,2,"3",4]}"#, r#"{"a":[1,"3"]}"#),
        (
            r#"{"$pull":{"a":{"k":1,"v":{"$in":["a","b"]}}}}"#,
            r#"{"a":[{"k":1,"v":"a"},{"k":1,"v":"c"},5]}"#,
            r#"{"a":[{"k":1,"v":"c"},5]}"#,
        ),
        (r#"{"$pop":{"a":1,"b":-1}}"#, r#"{"a":[1,2],"b":[1,2]}"#, r#"{"a":[1],"b":[2]}"#),
        (
            r#"{"$currentDate":{"a":true,"b":{"$type":"timestamp"}}}"#,
            "{}",
            r#"{"a":"2024-05-17T13:45:09.250Z","b":1715953509250}"#,
        ),
        (r#"{"b":2}"#, r#"{"a":1,"_id":"x"}"#, r#"{"_id":"x","b":2}"#),
        (r#"{"b":2,"_id":"x"}"#, r#"{"a":1,"_id":"x"}"#, r#"{"b":2,"_id":"x"}"#),
        ("{}", r#"{"a":1,"_id":"x"}"#, r#"{"_id":"x"}"#),
    ] {
        assert_eq!(updated(update, document).unwrap(), want, "{update} {document}");
    }
}

#[test]
fn whatever_is_wrong_is_named_with_its_place() {
    let deep = format!(r#"{{"$set":{{"{}":{}{}}}}}"#, ["a"; 30].join("."), "[".repeat(80), "]".repeat(80));
    for (update, at, told) in [
        (r#"{"$sett":{"a":1}}"#, "$sett", "unknown operator $sett; did you mean $set?"),
        (r#"{"$set":{"a":1},"b":2}"#, "b", "combined with operators"),
        (r#"{"$set":5}"#, "$set", "takes an object"),
        (r#"{"$set":{"a":1},"$inc":{"a":1}}"#, "$inc.a", "a is changed twice"),
        (r#"{"$set":{"a.b":1,"a":1}}"#, "$set.a", "changed twice"),
        (r#"{"$set":{"a":1},"$unset":{"a.b":1}}"#, "$unset.a.b", "changed twice"),
        (r#"{"$rename":{"a":"a.b"}}"#, "$rename.a", "changed twice"),
        (r#"{"$rename":{"a":5}}"#, "$rename.a", "takes a path"),
        (r#"{"$set":{"a.$.b":1}}"#, "$set.a.$.b", "requires an array, but a is missing"),
        (r#"{"$set":{"a.$[].b":1}}"#, "$set.a.$[].b", "requires an array, but a is missing"),
        (r#"{"$set":{"a..b":1}}"#, "$set.a..b", "no path"),
        (r#"{"$inc":{"a":"1"}}"#, "$inc.a", "takes a number"),
        (r#"{"$push":{"a":{"$slice":1}}}"#, "$push.a.$slice", "requires $each"),
        (r#"{"$push":{"a":{"$each":1}}}"#, "$push.a.$each", "list of values"),
        (r#"{"$push":{"a":{"$each":[],"x":1}}}"#, "$push.a.x", "does not support x"),
        (r#"{"$pull":{"a":{"$gtt":1}}}"#, "$pull.a.$gtt", "did you mean $gt?"),
        (r#"{"$pop":{"a":2}}"#, "$pop.a", "takes 1 (the last)"),
        (r#"{"$currentDate":{"a":5}}"#, "$currentDate.a", "takes true"),
        // These errors occur when the update is applied, not when it is parsed.
        (r#"{"$inc":{"s":1}}"#, "$inc.s", "$inc at s: \"t\\u0065xt\" is not a number"),
        (r#"{"$inc":{"n":1e33}}"#, "$inc.n", "34 digits"),
        (r#"{"$set":{"n.x.y":1}}"#, "$set.n.x.y", "x cannot be set inside 1.50, which is not an object"),
        (r#"{"$set":{"none.x":1}}"#, "$set.none.x", "inside null"),
        (r#"{"$set":{"l.k":1}}"#, "$set.l.k", "k is not an array index"),
        (r#"{"$set":{"l.99999999":1}}"#, "$set.l.99999999", "too far"),
        (r#"{"$push":{"o":1}}"#, "$push.o", "is not an array"),
        (r#"{"$set":{"_id":"y"}}"#, "_id", "changes _id from \"x\" to \"y\""),
        (r#"{"$unset":{"_id":1}}"#, "_id", "to nothing"),
        (r#"{"_id":"y"}"#, "_id", "changes _id"),
    ] {
        let error = updated(update, DOCUMENT).unwrap_err();
        assert!(error.message().contains(told), "{update}: {error}");
        assert_eq!(error.detail("at").and_then(|at| at.as_str()), Some(at), "{update}");
    }
    for (update, told) in [("[]", "JSON object"), ("5", "JSON object"), ("{", "not JSON"), (&deep, "nested deeper")] {
        assert!(updated(update, DOCUMENT).unwrap_err().message().contains(told), "{update}");
    }
}

#[test]
fn an_upsert_is_made_of_the_equalities_and_the_update() {
    let upserted = |filter: &str, update: &str| {
        let filter = Filter::parse(filter.as_bytes(), ValueModel::Json).unwrap();
        Update::parse(update.as_bytes(), ValueModel::Json)?
            .upserted(&filter, super::UpdateTime::of_ms(0))
            .map(|document| String::from_utf8(document).unwrap())
    };
    for (filter, update, want) in [
        (
            r#"{"a":1,"b.c":{"$eq":2,"$lt":5},"d":{"$gt":1},"_id":"x"}"#,
            r#"{"$set":{"e":3},"$setOnInsert":{"f":4}}"#,
            r#"{"_id":"x","a":1,"b":{"c":2},"e":3,"f":4}"#,
        ),
        (r#"{"n":5,"$or":[{"z":1},{"z":2}]}"#, r#"{"$inc":{"n":1}}"#, r#"{"n":6}"#),
        (r#"{"_id":"x","a":1}"#, r#"{"b":2}"#, r#"{"_id":"x","b":2}"#),
        ("{}", r#"{"$push":{"l":1}}"#, r#"{"l":[1]}"#),
    ] {
        assert_eq!(upserted(filter, update).unwrap(), want, "{filter} {update}");
    }
    assert!(upserted(r#"{"_id":"x"}"#, r#"{"$set":{"_id":"y"}}"#).unwrap_err().message().contains("changes _id"));
    assert!(upserted(r#"{"a":{"b":1},"a.b":2}"#, r#"{"$set":{"c":1}}"#).unwrap_err().message().contains("twice"));
}

proptest! {
    /// Setting a new field and unsetting it restores the document, and neither step changes the other fields.
    #[test]
    fn set_and_unset_are_opposites(names in prop::collection::btree_set("[a-f]", 1..6), value in any::<i64>()) {
        let members: Vec<String> = names.iter().map(|name| format!("{name:?}:{{\"x\":{value}.0}}")).collect();
        let document = format!("{{{}}}", members.join(","));
        let after = updated(r#"{"$set":{"zz":[1]}}"#, &document).unwrap();
        prop_assert_eq!(&after, &format!("{{{},\"zz\":[1]}}", members.join(",")));
        prop_assert_eq!(updated(r#"{"$unset":{"zz":1}}"#, &after).unwrap(), document);
    }
}

#[test]
fn a_bson_database_takes_the_unusual_operands_of_mongodb() {
    let json = br#"{"$push":{"a":{"$slice":1}},"$addToSet":{"b":{"$x":1}},"$currentDate":{"c":false}}"#;
    let updated = Update::parse(json, ValueModel::Bson).unwrap().apply(b"{}", 0).unwrap();

    assert_eq!(updated, br#"{"a":[{"$slice":1}],"b":[{"$x":1}],"c":{"$date":"1970-01-01T00:00:00.000Z"}}"#);
}
