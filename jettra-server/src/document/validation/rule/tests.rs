use jettra_client::wire::ErrorCode;

use super::*;
use crate::document::ValueModel;
use crate::document::filter::ParseContext;
use crate::document::json;

#[test]
fn what_a_rule_takes_is_bounded() {
    let many = |count: usize| (0..count).map(|n| n.to_string()).collect::<Vec<_>>().join(",");
    let check = |rule: &str, values: &str| {
        let rules = Rules::parse(format!(r#"{{"c":[{rule}]}}"#).as_bytes()).unwrap();
        rules.of("c")[0].check(format!(r#"{{"a":[{values}]}}"#).as_bytes(), &mut RuleBudget::bounded())
    };
    // A linear search of the list for each value would be quadratic.
    let listed = format!(r#"{{"a.x":{{"type":"enum","value":[{}]}}}}"#, many(200_000));
    check(&listed, &many(200_000).split(',').map(|n| format!(r#"{{"x":{n}}}"#)).collect::<Vec<_>>().join(",")).unwrap();
    let schema = |values: &str| {
        let schema = format!(
            r##"{{"$defs":{{"v":{{"enum":[{values}]}}}},"properties":{{"a":{{"items":{{"$ref":"#/$defs/v"}}}}}}}}"##
        );
        format!(r#"{{".":{{"type":"schema","schema":{schema}}}}}"#)
    };
    check(&schema("1"), "1,".repeat(100_000).trim_end_matches(',')).unwrap();
    let refused = check(&schema(&many(10_000)), "1,".repeat(400_000).trim_end_matches(',')).unwrap_err();
    assert_eq!(refused.code(), ErrorCode::TooLarge);
}

/// Replicas must count alike. If this fails after a dependency update, the new count needs a new feature level.
#[test]
fn the_steps_of_a_validation_are_pinned() {
    let rules =
        br##"{"c":[{".":{"type":"schema","schema":{"$defs":{"n":{"anyOf":[{"type":"integer"},{"enum":["a",[1]]},
        {"properties":{"k":{"items":{"$ref":"#/$defs/n"},"uniqueItems":true}},"required":["k"]}]}},
        "properties":{"t":{"$ref":"#/$defs/n"},"s":{"pattern":"^a+$","maxLength":9}},
        "patternProperties":{"^x":{"type":"null"}},"unevaluatedProperties":false}}}]}"##;
    let rules = Rules::parse(&json::compact(rules, ValueModel::Json).unwrap()).unwrap();
    let steps = |document: &str| {
        let mut work = RuleBudget::bounded();
        (rules.of("c")[0].check(document.as_bytes(), &mut work).is_ok(), work.steps.used())
    };
    let valid = steps(r#"{"t":{"k":[1,"a",{"k":[[1]]}]},"s":"aa","x1":null}"#);
    assert_eq!(
        [valid, steps(r#"{"t":{"k":[1,1.0]}}"#), steps(r#"{"other":1}"#)],
        [(true, 4_556), (false, 1_642), (false, 568)]
    );
}

#[test]
fn schemas_of_trees_are_no_great_work() {
    let kinds: Vec<String> = (0..40).map(|n| format!(r##"{{"$ref":"#/$defs/k{n}"}}"##)).collect();
    let any = format!(r#"{{"anyOf":[{}]}}"#, kinds.join(","));
    let kind = |n| format!(r#""k{n}":{{"properties":{{"type":{{"const":"k{n}"}},"content":{{"items":{any}}}}}}}"#);
    let defs = (0..40).map(kind).collect::<Vec<_>>().join(",");
    let schema = format!(r##"{{"$defs":{{{defs}}},"properties":{{"root":{any}}}}}"##);
    let rules = format!(r#"{{"c":[{{".":{{"type":"schema","schema":{schema}}}}}]}}"#);
    let rules = Rules::parse(rules.as_bytes()).unwrap();
    let check = |leaf: &str| {
        let (open, close) = (r#"{"type":"k7","content":["#.repeat(20), "]}".repeat(20));
        let document = format!(r#"{{"root":{open}{{"type":"{leaf}"}}{close}}}"#);
        rules.of("c")[0].check(document.as_bytes(), &mut RuleBudget::bounded())
    };
    check("k39").unwrap();
    assert_eq!(check("none").unwrap_err().code(), ErrorCode::ValidationFailed);
    // This schema has every kind of reference, and an example that only looks like one.
    let bundled = r##"{"c":[{".":{"type":"schema","schema":{"$id":"https://a.example/s/order","$defs":{
        "p":{"$id":"/s/part","$defs":{"n":{"type":"integer"}},"properties":{"n":{"$ref":"#/$defs/n"}}},
        "t":{"$anchor":"tree","properties":{"all":{"items":{"$ref":"#tree"}}}}},
        "examples":[{"$ref":"nowhere"}],"properties":{"a":{"$ref":"part"},"b":{"$ref":"https://a.example/s/part#/$defs/n"},
        "t":{"$ref":"#tree"}}}}}]}"##;
    let rules = Rules::parse(bundled.as_bytes()).unwrap();
    rules.of("c")[0].check(br#"{"a":{"n":1},"b":2,"t":{"all":[{}]}}"#, &mut RuleBudget::bounded()).unwrap();
    // A reference resolves within the enclosing `$id`, even if another resource has a subschema at the same pointer.
    let heavy = vec!["{}"; 15_000].join(",");
    let two = format!(
        r##"{{"$ref":"http://x/a","$defs":{{"a":{{"$id":"http://x/a","$ref":"#/$defs/t","$defs":{{"t":{{"type":"object"}}}}}},
        "b":{{"$id":"http://x/b","$defs":{{"t":{{"anyOf":[{heavy}]}}}}}}}}}}"##
    );
    for _ in 0..20 {
        let schema = Schema::parse(two.as_bytes(), &ParseContext::of("", ValueModel::Json), true, |_| Ok(())).unwrap();
        assert!(schema.tests < 10, "{}", schema.tests);
    }
    // A schema that refers to itself for the same value has no bound on its number of tests.
    let endless = r##"{"c":[{".":{"type":"schema","schema":{"allOf":[{"$ref":"#"}]}}}]}"##;
    let refused =
        Rules::parse(endless.as_bytes()).unwrap().of("c")[0].check(b"{}", &mut RuleBudget::bounded()).unwrap_err();
    assert_eq!(refused.code(), ErrorCode::TooLarge);
}

#[test]
fn documents_are_held_to_the_rules_in_the_words_of_the_old_product() {
    for (rule, good, bad, message) in [
        (r#"{"type":"validation","value":"notnull"}"#, r#"{"f":0}"#, r#"{"f":null}"#, "cannot be null"),
        (r#"{"type":"not_null"}"#, r#"{"f":""}"#, "{}", "cannot be null"),
        (r#"{"type":"validation","value":"not_empty"}"#, r#"{"f":null}"#, r#"{"f":""}"#, "cannot be empty"),
        (r#"{"type":"not_empty"}"#, r#"{"f":[0]}"#, r#"{"f":[]}"#, "cannot be empty list"),
        (r#"{"type":"not_empty"}"#, "{}", r#"{"f":{}}"#, "cannot be empty map"),
        (r#"{"type":"non_negative"}"#, r#"{"f":-0.0}"#, r#"{"f":-0.1}"#, "cannot be negative"),
        (r#"{"type":"min_value","value":18}"#, r#"{"f":18.0}"#, r#"{"f":17.999}"#, "must be >= 18"),
        (r#"{"type":"max_value","value":"2.50"}"#, r#"{"f":"9"}"#, r#"{"f":2.51}"#, "must be <= 2.50"),
        (r#"{"type":"range","value":"1, 3"}"#, r#"{"f":3}"#, r#"{"f":4}"#, "must be between 1 and 3"),
        (r#"{"type":"regex","value":"^a"}"#, r#"{"f":"ab"}"#, r#"{"f":"b"}"#, "must be a text that fits \"^a\""),
        (r#"{"type":"enum","value":[1,"x"]}"#, r#"{"f":1.0}"#, r#"{"f":2}"#, "must be one of [1,\"x\"] and is 2"),
    ] {
        let rules = Rules::parse(format!(r#"{{"_id":"r","c":[{{"f":{rule}}}]}}"#).as_bytes()).unwrap();
        let check = |document: &str| {
            rules.of("c").iter().try_for_each(|rule| rule.check(document.as_bytes(), &mut RuleBudget::bounded()))
        };
        check(good).unwrap();
        let error = check(bad).unwrap_err();
        let wanted = format!("Validation Error: Field 'f' {message}");
        assert_eq!((error.code(), error.message()), (ErrorCode::ValidationFailed, &*wanted), "{rule} {bad}");
    }
}

#[test]
fn a_schema_says_where_a_document_does_not_fit() {
    let schema = r#"{"c":[{".":{"type":"jsonschema","schema":{"properties":{"a":{"items":{"type":"integer"}}}}}}]}"#;
    let rules = Rules::parse(schema.as_bytes()).unwrap();
    rules.of("c")[0].check(br#"{"a":[1,2]}"#, &mut RuleBudget::bounded()).unwrap();
    let error = rules.of("c")[0].check(br#"{"a":[1,"x"]}"#, &mut RuleBudget::bounded()).unwrap_err();
    assert_eq!(error.detail("pointer").unwrap(), "/a/1", "{error}");
    for wrong in [
        r#"{"c":[{".":{"type":"jsonschema","schema":{"$ref":"http://example.org/x"}}}]}"#,
        r#"{"c":[{".":{"type":"jsonschema","schema":{"pattern":"(?=x)"}}}]}"#,
        r#"{"c":[{"f":{"type":"jsonschema","schema":{}}}]}"#,
    ] {
        assert_eq!(Rules::parse(wrong.as_bytes()).unwrap_err().code(), ErrorCode::BadRequest, "{wrong}");
    }
    // Each pattern is within the size limit, but their total is not.
    let many = |n: usize| {
        let patterns: Vec<String> = (0..n).map(|n| format!(r#"{{"pattern":"\\p{{L}}{{20}}{n}"}}"#)).collect();
        format!(r#"{{"c":[{{".":{{"type":"jsonschema","schema":{{"allOf":[{}]}}}}}}]}}"#, patterns.join(","))
    };
    assert!(Rules::parse(many(1).as_bytes()).is_ok());
    let error = Rules::parse(many(1_000).as_bytes()).unwrap_err();
    assert!(error.message().contains("MiB together"), "{error}");
}

#[test]
fn a_rule_that_is_not_understood_is_refused() {
    for (rules, told) in [
        (r#"{"c":{}}"#, "a list"),
        (r#"{"c":[{"f":{"type":"notnul"}}]}"#, "did you mean notnull?"),
        (r#"{"c":[{"f":{"type":"min_value","value":"x"}}]}"#, "is no number"),
        (r#"{"c":[{"f":{"type":"min_value"}}]}"#, "is no number"),
        (r#"{"c":[{"f":{"type":"referenced"}}]}"#, "collectionreferenced is missing"),
        (r#"{"c":[{"f":{"type":"notnull","valy":1}}]}"#, "no \"valy\""),
        (r#"{"c":[{"f":{},"g":{}}]}"#, "one field"),
    ] {
        let error = Rules::parse(rules.as_bytes()).unwrap_err();
        assert!(error.message().contains(told), "{rules}: {error}");
    }
}

#[test]
fn a_stored_schema_that_no_longer_compiles_rejects_writes_and_leaves_the_other_rules_in_force() {
    let document = br##"{"c":[{".":{"type":"schema","value":{"if":{"$ref":"#/x"}}}}],"d":[{"f":{"type":"notnull"}}]}"##;
    assert!(Rules::parse(document).is_err());

    let rules = Rules::load(document, &RuleCache::default()).unwrap();
    let error = |col| rules.of(col)[0].check(b"{}", &mut RuleBudget::bounded()).unwrap_err();
    assert_eq!(error("c").code(), ErrorCode::TooLarge, "as in 0.7.0, a broken reference counts as a cycle");
    assert_eq!(error("d").code(), ErrorCode::ValidationFailed);
}
