use super::*;
use crate::{commands, parse};

/// The arguments of a command, or the text of a query, with `$t` as the text and `$j` as the JSON.
fn bound(statement: &str, text: &str, json: &str) -> Result<String, String> {
    let mut parameters = Parameters::default();
    parameters.add_text("t", text)?;
    parameters.add_json("j", json)?;
    bound_with(&parameters, statement)
}

fn bound_with(parameters: &Parameters, statement: &str) -> Result<String, String> {
    let input = parse::read(statement);
    let (command, arguments) = commands::named_by(&input.statements[0]).unwrap();
    let result = match command.name {
        "sql" => parameters.bind_query(&arguments[0].text).map(|query| query.text),
        _ => parameters.bind_arguments(command, arguments, IdForm::Json).map(|words| words.join(" ")),
    };
    result.map_err(|failure| failure.to_string())
}

#[test]
fn a_text_with_a_dollar_is_quoted_only_in_expressions() {
    for (statement, is_expression) in [
        ("db.c.insertOne({a: $t, pipeline: [{$project: {b: 1}}]})", false),
        ("db.c.insertOne({$expr: $t})", false),
        ("db.c.find({a: {$in: [$t]}})", false),
        ("db.c.find({$or: [{a: {let: {x: $t}}}]})", false),
        ("db.c.find({$or: [{$expr: {$eq: ['$a', $t]}}]})", true),
        ("db.c.find({}, {a: $t})", true),
        ("db.c.find({}, {a: {$elemMatch: {b: $t}}})", false),
        ("db.c.updateOne({}, {$set: {update: [$t]}})", false),
        ("db.c.updateOne({}, [{$set: {a: $t}}])", true),
        ("db.c.aggregate([{$match: {a: $t}}])", false),
        ("db.c.aggregate([{$group: {_id: $t}}])", true),
        ("db.c.aggregate([{$set: {a: {$literal: $t}}}])", false),
        ("db.c.aggregate([{$lookup: {from: 'd', let: {x: $t}}}])", true),
        ("db.c.bulkWrite([{insertOne: {document: {a: $t}}}])", false),
        ("db.c.bulkWrite([{updateOne: {filter: {}, update: [{$set: {a: $t}}]}}])", true),
        ("db.runCommand({update: 'c', updates: [{u: [{$set: {pwd: $t}}]}]})", true),
        ("db.c.aggregate({$limit: 1}, {$project: {x: {$replaceAll: {replacement: $t}}}})", true),
        ("db.c.aggregate([{$bucket: {default: $t}}])", false),
        ("db.c.aggregate([{$geoNear: {query: {a: $t}}}])", false),
        ("INSERT INTO c DOC {a: $t}", false),
        ("AGGREGATE IN c PIPELINE [{$project: {a: $t}}]", true),
        ("aggregate c [{$project: {a: $t}}]", true),
        ("find c {a: $t}", false),
        ("find c --fields {a: $t}", true),
        ("export c f filter={$expr: $t}", true),
        ("batch [{op: 'save', doc: {a: $t}}]", false),
    ] {
        let literal = if is_expression { r#"{"$literal":"$x"}"# } else { r#""$x""# };
        let (_, after) = statement.split_once("$t").unwrap();
        let expected = format!("{literal}{after}");
        let result = bound(statement, "$x", "1").unwrap();
        assert!(result.ends_with(&expected), "{statement}: {result}");
        assert_eq!(result.contains(r#"{"$literal":"#), is_expression, "{statement}: {result}");
    }
}

#[test]
fn a_value_that_would_be_more_than_a_value_is_rejected() {
    for (statement, text, reason) in [
        ("insert c $t", r#"{"a":1}"#, "takes JSON here"),
        ("find c $t", "{}", "takes JSON here"),
        ("find c {} $t 1", "limit", "takes JSON here"),
        ("export c f filter=$t", "{}", "takes JSON here"),
        ("find c --sort $t", "a", "cannot name a field"),
        ("explain c fields $t", "a", "cannot name a field"),
        ("create index c $t", "a", "cannot name a field"),
        ("db.c.distinct($t)", "a", "cannot name a field"),
        ("db.c.updateOne({}, {$rename: {a: $t}})", "b", "cannot name a field"),
        ("db.c.aggregate([{$unset: [$t]}])", "a", "cannot name a field"),
        ("db.c.aggregate([{$set: {a: {$getField: {field: $t}}}}])", "a", "cannot name a field"),
        ("db.c.find({a: {[$t]: null}})", "$ne", "cannot name a field"),
        ("db.c.findAndModify({fields: {document: $t}})", "$x", "could be read as a field"),
        ("db.runCommand({delete: 'c', deletes: [{q: {a: $j}}]})", "", "would be an operator"),
        ("db.c.aggregate({$limit: 1}, {$match: {a: $j}})", "", "would be an operator"),
        ("db.c.updateOne({}, {}, {arrayFilters: [{e: $j}]})", "", "would be an operator"),
        ("set retention c $t", "default", "as an option"),
        ("end token $t", "all", "as an option"),
        ("export c $t.json", "a", "must be a whole word"),
        ("cluster stop node2 $t", "--force", "as an option"),
        ("purge history $t", "--all", "as an option"),
        ("import $t c", "-", "as an option"),
        ("import f c $t", "mode=merge", "as an option"),
        ("explain $t", "DELETE FROM c", "as an option"),
        ("db.c.deleteMany({a: $j})", "", "would be an operator"),
        ("SELECT $t, ? FROM c", "", "has no value"),
        ("get c $other", "", "is not defined"),
    ] {
        let result = bound(statement, text, r#"{"\u0024ne": null}"#);
        assert!(result.as_ref().is_err_and(|message| message.contains(reason)), "{statement}: {result:?}");
    }
}

#[test]
fn only_an_unquoted_name_at_a_value_is_a_parameter() {
    for (statement, expected) in [
        ("SELECT '$t', a.$t, $t::text, $j + $t -- $other", "SELECT '$t', a.$t, $1::text, $2 + $1 -- $other"),
        ("db.c.find({$t: '$t', a: /$t/, b: -$j})", "db.c.find({$t: '$t', a: /$t/, b: - -1.50})"),
        ("get '$t' $t", r#"$t "--yes""#),
        ("get c ObjectId($t)", r#"c ObjectId("--yes")"#),
        ("find c --limit $j", "c --limit -1.50"),
    ] {
        assert_eq!(bound(statement, "--yes", "-1.50").as_deref(), Ok(expected));
    }
    assert_eq!(bound("find c $j", "", r#"{"a":{"$gt":1}}"#).as_deref(), Ok(r#"c {"a":{"$gt":1}}"#));
}

#[test]
fn a_parameter_is_never_a_wildcard_a_list_or_an_expression() {
    let bound = |statement: &str, text: &str| bound(statement, text, r#"{"$concat":["$secret"]}"#);

    for (statement, text, expected) in [
        ("create user eva reader $t", "*", "wildcard"),
        ("create user eva $t", "read@*", "wildcard"),
        ("change user eva dbs=$t", "a, *", "wildcard"),
        ("change user eva dbs=$t", "a,b", "as a list"),
        ("db.c.dropIndexes($t)", "*", "wildcard"),
        ("db.grantRolesToUser('eva', [{role: 'read', db: $t}])", "*", "wildcard"),
        ("backup $t", "", "is empty"),
        ("restore f d col=$t", "", "is empty"),
        ("db.c.aggregate([{$project: {z: ($j)}}])", "", "could be evaluated"),
        ("aggregate c [{$project: {z: [(($j))]}}]", "", "could be evaluated"),
        ("AGGREGATE IN c PIPELINE [{$project: {z: ($j)}}]", "", "could be evaluated"),
        ("db.c.aggregate([{$group: {_id: 1, z: {$top: {sortBy: {a: 1}, output: $j}}}}])", "", "could be evaluated"),
        ("db.c.findAndModify({query: {}, remove: true, fields: {z: $j}})", "", "could be evaluated"),
    ] {
        let result = bound(statement, text);
        assert!(result.as_ref().is_err_and(|message| message.contains(expected)), "{statement}: {result:?}");
    }

    for (statement, text) in [
        ("create user eva reader $t", "shop"),
        ("export c $t", "a,b*.json"),
        ("get c $t", "*"),
        ("login eva $t", "*"),
        ("db.c.find({a: $t})", "*"),
        ("insert c {a: $t, b: $j}", ""),
        ("find c $j", ""),
        ("db.c.updateOne($j, $j)", ""),
        ("db.c.aggregate([$j, {$match: $j}, {$group: $j}, {$project: {z: $j}}])", ""),
        ("db.c.aggregate({$limit: 1}, {$group: $j})", ""),
        ("db.c.findAndModify({query: $j, update: $j})", ""),
        ("db.c.aggregate([{$project: {z: {$literal: ($j)}}}])", ""),
    ] {
        let result = bound(statement, text);
        assert!(result.is_ok(), "{statement}: {result:?}");
    }
}

#[test]
fn an_undefined_name_is_an_error_without_any_parameter() {
    let bound = |statement: &str| bound_with(&Parameters::default(), statement);
    for statement in [
        "update c $id {}",
        "insert c {a: $id}",
        "get c ObjectId($id)",
        "restore f d col=$id",
        "DELETE FROM c WHERE a = $id",
        "db.c.deleteMany({a: $id})",
        "INSERT INTO c DOC {a: $id}",
    ] {
        let result = bound(statement);
        assert!(
            result.as_ref().is_err_and(|message| message.contains("$id is not defined")),
            "{statement}: {result:?}"
        );
    }
    assert!(!bound("login eva $wordfish").unwrap_err().contains("wordfish"));

    for statement in
        ["update c '$id' {}", "find c {a: {$gt: '$b'}}", "help $set", "login eva pa$word", "SELECT '$a', o.$id FROM c"]
    {
        assert!(bound(statement).is_ok(), "{statement}");
    }
}
