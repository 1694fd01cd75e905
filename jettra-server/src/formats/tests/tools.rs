//! Imports of the files that MongoDB's tools and GUIs write.

use crate::document::ValueModel::{self, Bson, Json};
use crate::document::json::compact;
use crate::formats::documents::{Documents, Limits, SyntaxError};
use crate::formats::options::ImportOptions;

/// `@` stands for this in files and results.
const ID: &str = "65a000000000000000000001";

/// Returns the documents without separators, and all errors and warnings.
fn import(model: ValueModel, parameters: &str, file: &str) -> (String, String) {
    let parameter = |name: &str| parameters.split('&').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='));
    let (options, file) = (ImportOptions::parse(parameter, model).unwrap(), file.replace('@', ID));
    let mut documents = match Documents::open(file.as_bytes(), &options, Limits::unbudgeted(1 << 20), model) {
        Ok(documents) => documents,
        Err(error) => return (String::new(), error.message().to_owned()),
    };
    let (mut stored, mut messages) = (Vec::new(), Vec::new());
    for entry in &mut documents {
        match entry.map(|entry| (entry.line, entry.json)) {
            Ok((line, Ok(json))) => match SyntaxError::find(&json, line, model) {
                Some(error) => messages.push(format!("line {}: {}", error.line, error.message)),
                None => stored.extend_from_slice(&compact(&json, model).unwrap()),
            },
            Ok((line, Err(message))) => messages.push(format!("line {line}: {message}")),
            Err(error) => messages.push(error.message().to_owned()),
        }
    }
    messages.extend(documents.finish().1);
    (String::from_utf8(stored).unwrap().replace(ID, "@"), messages.join("\n"))
}

/// Each case is a file, its documents, and a part of its messages, which is empty if there must be none.
#[track_caller]
fn check(model: ValueModel, parameters: &str, cases: &[(&str, &str, &str)]) {
    for (file, documents, message) in cases {
        let (stored, messages) = import(model, parameters, file);
        assert_eq!(stored, *documents, "{file}: {messages}");
        assert!(messages.contains(message) && messages.is_empty() == message.is_empty(), "{file}: {messages}");
    }
}

#[test]
fn only_a_declared_column_reads_incomplete_numbers() {
    for model in [Json, Bson] {
        let declared = [
            ("r\n.097\n-.5\n+2\n3.5\n4.", r#"{"r":0.097}{"r":-0.5}{"r":2}{"r":3.5}{"r":4.0}"#, ""),
            ("a;r\nx;,5\ny;1,25", r#"{"a":"x","r":0.5}{"a":"y","r":1.25}"#, ""),
            ("r\n.\n..5\n+-1\n.5.\n+", "", "is not a number"),
        ];
        check(model, "format=csv&types=r:number", &declared);

        let undeclared = [
            ("r\n.097\n-.5", r#"{"r":".097"}{"r":"-.5"}"#, "types= with number converts them"),
            ("r\n.097\n1.5", r#"{"r":".097"}{"r":"1.5"}"#, "types= sets another type"),
            ("r\n12.\n-3.", r#"{"r":"12."}{"r":"-3."}"#, "types= with number converts them"),
            ("r\n1.E-3\n.5e2\n+1.5", r#"{"r":"1.E-3"}{"r":".5e2"}{"r":"+1.5"}"#, "types= with number converts them"),
            ("r\n+4722334455\n+15551234567", r#"{"r":"+4722334455"}{"r":"+15551234567"}"#, ""),
            ("r\n1.E\n.e5", r#"{"r":"1.E"}{"r":".e5"}"#, ""),
            ("r\n.com\n.org", r#"{"r":".com"}{"r":".org"}"#, ""),
        ];
        check(model, "format=csv", &undeclared);
    }
}

#[test]
fn named_missing_values_omit_their_fields() {
    let file = "s,n\nNA,1\nna,-999\nx, NA";
    for parameters in ["format=csv&null=NA,-999", "format=csv&null=NA,-999&types=n:number,s:string"] {
        for model in [Json, Bson] {
            check(model, parameters, &[(file, r#"{"n":1}{"s":"na"}{"s":"x"}"#, "")]);
        }
    }
    check(Json, "format=csv&types=n:number", &[("n\nNA", "", "null= names missing values")]);
}

#[test]
fn the_cells_of_mongoexport_keep_their_types() {
    for (cell, value) in [
        ("ObjectId(@)", r#"{"$oid":"@"}"#),
        ("ObjectId(\"@\")", r#"{"$oid":"@"}"#),
        ("ObjectId(5)", r#""ObjectId(5)""#),
        ("+Inf", r#"{"$numberDouble":"Infinity"}"#),
        ("$MinKey", r#"{"$minKey":1}"#),
        ("'=x", r#""'=x""#),
        ("[1-2]", r#""[1-2]""#),
        (r#"{ "$timestamp": { "t": 5, "i": 1 } }"#, r#"{"$timestamp":{"t":5,"i":1}}"#),
        (r#"[NaN,"a NaN"]"#, r#"[{"$numberDouble":"NaN"},"a NaN"]"#),
        (r#"[{"$binary":"AQI=","$type":"00"}]"#, r#"[{"$binary":{"base64":"AQI=","subType":"00"}}]"#),
        (r#"[{"$regex":"a","$options":"i"}]"#, r#"[{"$regularExpression":{"pattern":"a","options":"i"}}]"#),
    ] {
        let file = format!("_id,v\nObjectId(@),\"{}\"\n", cell.replace('"', "\"\""));
        check(Bson, "format=csv", &[(&file, &format!(r#"{{"_id":{{"$oid":"@"}},"v":{value}}}"#), "JSON export")]);
    }
    let mixed = "_id,note\nObjectId(@),[1]\nada,text\n";
    check(Bson, "format=csv", &[(mixed, r#"{"_id":{"$oid":"@"},"note":"[1]"}{"_id":"ada","note":"text"}"#, "types=")]);
    let file = "_id,v\nObjectId(@),[1]\n";
    check(Json, "format=csv", &[(file, r#"{"_id":"@","v":[1]}"#, "model bson")]);
    check(Bson, "format=csv&types=_id:string,v:string", &[(file, r#"{"_id":"ObjectId(@)","v":"[1]"}"#, "")]);
}

#[test]
fn columns_numbered_from_zero_are_an_array() {
    for model in [Json, Bson] {
        check(
            model,
            "format=csv&arrays=true",
            &[
                (
                    "k,t.1,t.0\n1,b,a\n2,,a\n3,b,\n4,,\n",
                    r#"{"k":1,"t":["a","b"]}{"k":2,"t":["a"]}{"k":3,"t":[null,"b"]}{"k":4}"#,
                    "",
                ),
                ("t[0].a,t[1].a,v2[0][0]\n1,2,3\n", r#"{"t":[{"a":1},{"a":2}],"v2":[[3]]}"#, ""),
                ("m.0.0,m.0.1,m.1.0\n1,2,3\n", r#"{"m":[[1,2],[3]]}"#, ""),
                ("q.1,q.2,note[1],v1.0.0\n1,2,3,4\n", r#"{"q":{"1":1,"2":2},"note[1]":3,"v1.0.0":4}"#, ""),
            ],
        );
        check(model, "format=csv&nest=true&arrays=false", &[("t.0,u[0]\n1,2\n", r#"{"t":{"0":1},"u[0]":2}"#, "")]);
        check(model, "format=csv&nest=false", &[("t.0,u[0]\n1,2\n", r#"{"t.0":1,"u[0]":2}"#, "")]);
    }
}

#[test]
fn an_irregular_row_or_an_uncertain_type_is_reported() {
    check(
        Bson,
        "format=csv",
        &[
            (
                "a,b\n\"Box 9, \"D\"\",\"x\"\n5\" pipe,\"\"\"y\"\"\"\n",
                r#"{"a":"5\" pipe","b":"\"y\""}"#,
                "line 2: a quote",
            ),
            ("Name,City,Zip\nEva,Oslo\n", r#"{"Name":"Eva","City":"Oslo"}"#, "fewer cells"),
            ("v\n2024/03/04\n", r#"{"v":"2024/03/04"}"#, "ymd"),
            ("v\nMon Mar 04 2024\n", r#"{"v":"Mon Mar 04 2024"}"#, "ISO 8601"),
            ("v\n2024-03-04\nsoon\n", r#"{"v":"2024-03-04"}{"v":"soon"}"#, "soon"),
            ("v\n1\n12345678901234567890\n", r#"{"v":"1"}{"v":"12345678901234567890"}"#, "types="),
            ("v\n1.50000000000000000001\n", r#"{"v":1.5}"#, "decimal"),
            ("_id\n@\n", r#"{"_id":"@"}"#, "objectId"),
            ("v\n[1]\n", r#"{"v":"[1]"}"#, "with json"),
            ("a.string(),b.c.int64()\n1,2\n", r#"{"a":"1","b":{"c":{"$numberLong":"2"}}}"#, ""),
            ("a.binary(hex)\n01\n", "", "mongoimport"),
        ],
    );
}

#[test]
fn a_column_can_be_declared_with_a_bson_type() {
    for (kind, cell, value) in [
        ("objectId", "@", r#"{"$oid":"@"}"#),
        ("decimal", "12.50", r#"{"$numberDecimal":"12.50"}"#),
        ("long", "5", r#"{"$numberLong":"5"}"#),
        ("double", "5", "5.0"),
        ("ymd", "2024/3/4 8:30", r#"{"$date":"2024-03-04T08:30:00.000Z"}"#),
        ("any", "1e999", r#""1e999""#),
    ] {
        check(
            Bson,
            &format!("format=csv&types=v:{kind}"),
            &[(&format!("v\n{cell}\n"), &format!("{{\"v\":{value}}}"), "")],
        );
    }
    check(Bson, "format=csv&types=v:long", &[("v\n1.5\n", "", "int64")]);
    check(Bson, "format=csv&types=v:number", &[("v\n12345678901234567890\n", "", "types=")]);
}

#[test]
fn shell_text_and_older_extended_json_are_imported() {
    for format in ["format=json", "format=ndjson"] {
        check(
            Bson,
            format,
            &[
                (
                    "/* 1 */\n{\n \"_id\" : ObjectId(\"@\")\n},\n// 2\n{\n \"n\" : NumberInt(5)\n}\n",
                    r#"{"_id":{"$oid":"@"}}{"n":5}"#,
                    "",
                ),
                ("[ { _id: ObjectId('@'), s: '} \"' } ]", r#"{"_id":{"$oid":"@"},"s":"} \""}"#, ""),
                ("{\n\t\"s\": \"f(x)\"\n}\n{\n}\n", r#"{"s":"f(x)"}{}"#, ""),
                (
                    r#"{"b":{"$type":"80","$binary":"AQI="}}"#,
                    r#"{"b":{"$binary":{"base64":"AQI=","subType":"80"}}}"#,
                    "",
                ),
                (r#"{"q":{"$regex":"a","$options":""}}"#, r#"{"q":{"$regex":"a","$options":""}}"#, "version 1"),
                ("\x0e\0\0\0\x10_id\0\x01\0\0\0\0", "", "bsondump"),
            ],
        );
        check(Json, format, &[(r#"{"_id":ObjectId("@"),"n":NumberLong(5)}"#, r#"{"_id":"@","n":5}"#, "model bson")]);
    }
}

#[test]
fn an_error_names_its_own_line() {
    for (model, value) in [(Bson, "NaN"), (Json, "-Infinity"), (Bson, r#"{ "$oid": "x" }"#), (Json, "Unknown(1)")] {
        let file = format!("[\n {{\n  \"$a\": \"x y\",\n  \"b\": 2,\n  \"c\":\n   {value}\n }},\n {{}}\n]");
        check(model, "format=json", &[(&file, "{}", "line 6: "), (&file.replace('\n', "\r\n"), "{}", "line 6: ")]);
    }
}
