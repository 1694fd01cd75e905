//! An import detects how a file is written, and reports what it cannot be sure of.

use serde_json::{Value, json};

use super::{import, stored};
use crate::common::Node;

/// Imports files into a new collection each.
struct Importer {
    node: Node,
    collections: usize,
}

impl Importer {
    async fn start() -> Importer {
        Importer { node: Node::standalone(json!({ "distributed": false })).await, collections: 0 }
    }

    /// Returns the report and the stored documents.
    async fn run(&mut self, parameters: &str, file: &[u8]) -> (Value, String) {
        self.collections += 1;
        let col = format!("c{}", self.collections);
        let response = import(&self.node, &format!("col={col}&{parameters}"), file).await;
        assert_eq!(
            response.status,
            200,
            "{}: {}",
            String::from_utf8_lossy(&file[..file.len().min(200)]),
            response.body
        );
        (response.ok(), stored(&self.node, &col).await)
    }

    /// Checks the stored documents, and that there is a warning with the text `warning`, or none if that is empty.
    async fn check(&mut self, parameters: &str, file: impl AsRef<[u8]>, documents: &str, warning: &str) -> Value {
        let (report, found) = self.run(parameters, file.as_ref()).await;
        let file = String::from_utf8_lossy(file.as_ref());
        assert_eq!(found, documents, "{file}");
        let warnings = report["warnings"].as_array().unwrap();
        let has_warning = warnings.iter().any(|text| text.as_str().unwrap().contains(warning));
        assert!(if warning.is_empty() { warnings.is_empty() } else { has_warning }, "{file}: {report}");
        report
    }

    /// Checks that the file is rejected with a message that contains `remedy`, and that nothing is written.
    async fn check_rejected(&self, parameters: &str, file: impl AsRef<[u8]>, remedy: &str) {
        let response = import(&self.node, &format!("col=rejected&{parameters}"), file.as_ref()).await;
        let file = String::from_utf8_lossy(file.as_ref());
        assert!((400..500).contains(&response.status) && response.body.contains(remedy), "{file}: {}", response.body);
        assert_eq!(stored(&self.node, "rejected").await, "", "{file}");
    }
}

fn encoded(text: &str, encoding: &str) -> Vec<u8> {
    let marked = format!("\u{feff}{text}");
    match encoding {
        "utf-8" => text.into(),
        "utf-8 with mark" => marked.into(),
        "utf-16le with mark" => marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        "utf-16be with mark" => marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        "utf-16le" => text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        other => encoding_rs::Encoding::for_label(other.as_bytes()).unwrap().encode(text).0.into_owned(),
    }
}

const ENCODINGS: [&str; 6] =
    ["utf-8", "utf-8 with mark", "utf-16le with mark", "utf-16be with mark", "utf-16le", "windows-1252"];

const STOCK: &str = r#"{"_id":"a","name":"Müller; Söhne","price":1234.50,"qty":1200,"ok":true,"zip":"01067"}
{"_id":"b","name":"Café, 5 €","price":-0.75,"qty":3,"ok":false,"zip":"10115"}"#;

#[tokio::test(flavor = "multi_thread")]
async fn a_spreadsheet_gives_the_same_documents_however_it_is_saved() {
    let mut importer = Importer::start().await;
    let files = [
        // English, with and without thousands separators.
        "_id,name,price,qty,ok,zip\na,Müller; Söhne,1234.50,1200,TRUE,01067\nb,\"Café, 5 €\",-0.75,3,FALSE,10115\n",
        "_id,name,price,qty,ok,zip\na,Müller; Söhne,\"1,234.50\",\"1,200\",TRUE,01067\nb,\"Café, 5 €\",-0.75,3,FALSE,10115",
        // German and French with semicolons.
        "_id;name;price;qty;ok;zip\na;\"Müller; Söhne\";1.234,50;1.200;WAHR;01067\nb;Café, 5 €;-0,75;3;FALSCH;10115\n",
        "_id;name;price;qty;ok;zip\na;\"Müller; Söhne\";1\u{a0}234,50;1\u{a0}200;VRAI;01067\nb;Café, 5 €;-0,75;3;FAUX;10115\n",
        // A decimal comma between commas, and between tabs.
        "_id,name,price,qty,ok,zip\na,Müller; Söhne,\"1.234,50\",1200,WAHR,01067\nb,\"Café, 5 €\",\"-0,75\",3,FALSCH,10115\n",
        "_id\tname\tprice\tqty\tok\tzip\na\tMüller; Söhne\t1234,50\t1200\tVRAI\t01067\nb\tCafé, 5 €\t-0,75\t3\tFAUX\t10115\n",
        // Every cell quoted, with a declared delimiter, a title, empty rows and empty columns.
        "sep=;\nStock list;;;;;;;\n;;;;;;;\n\"_id\";\"name\";\"price\";\"qty\";\"ok\";\"zip\";;\n\
         \"a\";\"Müller; Söhne\";\"1234,50\";\"1200\";\"True\";\"01067\";;\n;;;;;;;\n  \n\
         \"b\";\"Café, 5 €\";\"-0,75\";\"3\";\"False\";\"10115\";;\n;;;;;;;\n",
    ];
    for (number, file) in files.iter().enumerate() {
        for (encoding, line_end) in ENCODINGS.iter().zip(["\n", "\r\n", "\r"].iter().cycle().skip(number)) {
            let (report, found) = importer.run("format=csv", &encoded(&file.replace('\n', line_end), encoding)).await;
            assert_eq!(found, STOCK, "{file} in {encoding}");
            assert_eq!(report["detected"]["encoding"], encoding.trim_end_matches(" with mark"));
        }
    }
    let (report, _) = importer.run("format=csv", files[6].as_bytes()).await;
    let types = [
        ("_id", "string"),
        ("name", "string"),
        ("price", "number"),
        ("qty", "number"),
        ("ok", "boolean"),
        ("zip", "string"),
    ];
    let detected = json!({
        "format": "csv", "encoding": "utf-8", "delimiter": ";", "decimal": "comma", "header": 4, "typed": false, "key": "_id",
        "columns": types.map(|(name, kind)| json!({ "name": name, "type": kind })), "emptyRows": 3,
    });
    assert_eq!(report["detected"], detected);
}

#[tokio::test(flavor = "multi_thread")]
async fn json_is_read_in_any_encoding_and_with_any_line_end() {
    let mut importer = Importer::start().await;
    let array = format!("[\n{}\n]\n", STOCK.replace('\n', ",\n"));
    for (format, file) in [("ndjson", STOCK), ("json", STOCK), ("json", &array), ("ndjson", &array)] {
        for (encoding, line_end) in ENCODINGS.iter().zip(["\r", "\r\n", "\n"].iter().cycle()) {
            let (_, found) =
                importer.run(&format!("format={format}"), &encoded(&file.replace('\n', line_end), encoding)).await;
            assert_eq!(found, STOCK, "{format} in {encoding}");
        }
    }
    importer
        .check(
            "format=ndjson",
            "{\"_id\":2}\n{\"_id\":10,\"ref\":2}\n",
            "{\"_id\":\"10\",\"ref\":2}\n{\"_id\":\"2\"}",
            "a number in 2 of",
        )
        .await;
    importer.check("format=ndjson", "", "", "the file is empty").await;
    importer.check_rejected("format=ndjson", "{\"a\":1}{\"a\":2}", "--data-binary").await;
    importer.check_rejected("", "_id,n\na,1\n", "format=csv").await;
    importer.check_rejected("format=ndjson", "\r\r{]\r", "line 3").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn other_encodings_are_named_rather_than_guessed() {
    let mut importer = Importer::start().await;
    importer.check("format=csv", b"_id,name\na,M\xfcller\n", r#"{"_id":"a","name":"Müller"}"#, "windows-1252").await;
    for (encoding, name) in [("windows-1251", "Москва"), ("shift_jis", "東京都庁"), ("macintosh", "Müller")]
    {
        let file = encoded(&format!("_id,name\na,{name}\n"), encoding);
        importer.check_rejected("format=csv", &file, "encoding=").await;
        importer
            .check(
                &format!("format=csv&encoding={encoding}"),
                file,
                &json!({ "_id": "a", "name": name }).to_string(),
                "",
            )
            .await;
    }
    // Corrupt UTF-8 is not Windows-1252.
    let (report, found) = importer.run("format=csv&on_error=skip", b"_id,name\na,\xc3\xa9\nb,\xff\n").await;
    assert_eq!(
        (found.as_str(), &report["skipped"], &report["errors"][0]["line"]),
        (r#"{"_id":"a","name":"é"}"#, &json!(1), &json!(3))
    );
    // The first accented letter comes long after the sample, and multi-byte characters cross chunk boundaries.
    for (encoding, filler) in [("windows-1252", "x"), ("utf-8", "€"), ("utf-16le with mark", "😀")] {
        let name = format!("{}é", filler.repeat(400_001));
        let (_, found) = importer.run("format=csv", &encoded(&format!("_id,name\nabc,{name}\n"), encoding)).await;
        let expected = json!({ "_id": "abc", "name": name }).to_string();
        assert!(found == expected, "{encoding}");
    }
    importer.check_rejected("format=csv", b"PK\x03\x04\x14\x00", "save it as CSV").await;
    importer.check_rejected("format=json", b"\xd0\xcf\x11\xe0\xa1\xb1", "save it as CSV").await;
    importer.check_rejected("format=csv", b"\xff\xfe\x00\x00a\x00\x00\x00", "UTF-32").await;
    importer.check("format=csv", zstd::encode_all(&b"_id,n\na,1\n"[..], 1).unwrap(), r#"{"_id":"a","n":1}"#, "").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_layout_is_detected_or_set() {
    let mut importer = Importer::start().await;
    let pen = r#"{"_id":"a","name":"Pen"}"#;
    for (parameters, file, documents, warning) in [
        ("", "_id;name\na;Pen\n", pen, ""),
        ("", "_id|name\na|Pen\n", pen, ""),
        ("", "_id, name\na, \"Pen\"\n", pen, ""),
        ("", "_id,name\na,Pen\n,\n,\n", pen, ""),
        ("", "_id,name,\na,Pen\n", pen, ""),
        ("", "Stock list,\n_id,name\na,Pen\n", pen, "line 2 was used as the header"),
        ("", "# Exported: 2024-05-01\n# By: shop\n_id;name\na;Pen\n", pen, "line 3 was used as the header"),
        ("&header=3", "x,y\n\n_id,name\na,Pen\n", pen, ""),
        ("&delimiter=:", "_id:name\na:Pen\n", pen, ""),
        ("&delimiter=comma", "_id,a;b\nx,1;2\n", r#"{"_id":"x","a;b":"1;2"}"#, ""),
        (
            "",
            "_id,tags\na,x;y;z\nb,p;q;r\n",
            "{\"_id\":\"a\",\"tags\":\"x;y;z\"}\n{\"_id\":\"b\",\"tags\":\"p;q;r\"}",
            "",
        ),
        ("", "_id\nx;y\np;q\n", "{\"_id\":\"p;q\"}\n{\"_id\":\"x;y\"}", "delimiter="),
        (
            "",
            "_id;price, net\na;1,50\nb;2\n",
            "{\"_id\":\"a\",\"price, net\":1.50}\n{\"_id\":\"b\",\"price, net\":2}",
            "",
        ),
        ("", "_id,t:string\n1,x\n", r#"{"_id":"1","t:string":"x"}"#, ""),
        ("", "_id;t:string\n1;x\n", r#"{"_id":"1","t:string":"x"}"#, ""),
        ("", "_id:string;t:string\n1;2\n", r#"{"_id":"1","t":"2"}"#, ""),
        ("", "_id:string\na;b\n", r#"{"_id":"a;b"}"#, ""),
        ("", "_id\tprice, net\nx\t1,5\n", r#"{"_id":"x","price, net":1.5}"#, ""),
        ("", "_id,r;g;b\nx,1;2;3\n", r#"{"_id":"x","r;g;b":"1;2;3"}"#, ""),
        ("", "_id,ids,n\na,\"100,200\",1.5\n", r#"{"_id":"a","ids":"100,200","n":1.5}"#, "decimal=point"),
        ("&raw=true&key=k", "k\n'=a\n", r#"{"_id":"'=a","k":"'=a"}"#, ""),
        (
            "&trim=false&nest=true&raw=true&types=v1.2:any,ok:any,f:any",
            "_id, v1.2, ok, f\na,5,TRUE,'=x\nb,five,true, 1\n",
            concat!(
                r#"{"_id":"a","v1":{"2":5},"ok":"TRUE","f":"'=x"}"#,
                "\n",
                r#"{"_id":"b","v1":{"2":"five"},"ok":true,"f":" 1"}"#
            ),
            "",
        ),
        ("&detect=true&delimiter=semicolon&types=z:string", "id;z\na;1\n", r#"{"_id":"a","id":"a","z":"1"}"#, ""),
        ("&key=price", "price\n1,50\n", r#"{"_id":"1,50","price":1.50}"#, ""),
        ("", ",_id,name\n0,a,Pen\n", r#"{"":0,"_id":"a","name":"Pen"}"#, "column 1 has no name"),
        ("&header=none&key=column1", "a,3\n", r#"{"_id":"a","column1":"a","column2":3}"#, ""),
        ("&key=a", "a,3\nb,4\n", r#"{"_id":"b","a":"b","3":4}"#, "header=none"),
        ("", "_id,2023\na,4\n", r#"{"_id":"a","2023":4}"#, ""),
        ("", "_id,n\na,1\nTotal,1\n", "{\"_id\":\"Total\",\"n\":1}\n{\"_id\":\"a\",\"n\":1}", "line 3"),
        (
            "",
            "_id,No.,Amount incl. VAT,v1.2,to.city\na,7,12,3,Oslo\n",
            r#"{"_id":"a","No.":7,"Amount incl. VAT":12,"v1.2":3,"to":{"city":"Oslo"}}"#,
            "",
        ),
        ("&nest=false", "_id,to.city\na,Oslo\n", r#"{"_id":"a","to.city":"Oslo"}"#, ""),
        ("&nest=true", "_id,q1.2024\na,1\n", r#"{"_id":"a","q1":{"2024":1}}"#, ""),
        ("", "_id,a,a.b\nx,null,\ny,,2\n", "{\"_id\":\"x\",\"a\":null}\n{\"_id\":\"y\",\"a\":{\"b\":2}}", ""),
        ("", "_id,namea,Penb,Ink", "", "--data-binary"),
        ("", "_id,name\n", "", "no rows"),
    ] {
        importer.check(&format!("format=csv{parameters}"), file, documents, warning).await;
    }
    for (parameters, file, remedy) in [
        ("", "Stock list,\nitem,colour\nPen,blue\n", "header=2"),
        ("", "a,b;c\n1,2;3\n", "delimiter="),
        ("", "name\nSmith, John\nDoe, Jane\n", "line 2"),
        ("", "a,b\n1,2,3\n4,5,6\n", "line 2"),
        ("", "a,a\n1,2\n", "twice"),
        ("", "a,a.b\n1,2\n", "and nested fields"),
        ("", "_id,,\na,,x\n", "column 3"),
        ("", "{\"a\":1,\"b\":2}\n", "format=json"),
        ("&detect=false", "a\n1\n", "detect=false no longer exists"),
        ("&detect=maybe", "a\n1\n", "detect"),
        ("&delimiter=ab", "a\n1\n", "delimiter"),
        ("&encoding=klingon", "a\n1\n", "encoding"),
        ("&key=b", "a\n1\n", "no column"),
        ("&types=a:date", "a\n1\n", "not one of string"),
    ] {
        importer.check_rejected(&format!("format=csv{parameters}"), file, remedy).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_column_has_one_type() {
    let mut importer = Importer::start().await;
    for (parameters, delimiter, cells, values, warning) in [
        ("", ',', ["1.50", "-1e3"], ["1.50", "-1e3"], ""),
        ("", ',', ["9007199254740993", "null"], ["9007199254740993", "null"], ""),
        ("", ',', ["1", " 2 "], ["1", "2"], ""),
        ("", ',', ["10115", "01067"], [r#""10115""#, r#""01067""#], ""),
        ("", ',', ["12", "12a"], [r#""12""#, r#""12a""#], "types="),
        ("&types=v:any", ',', ["12", "12a"], ["12", r#""12a""#], ""),
        ("", ',', ["12", "#N/A"], ["12", r##""#N/A""##], "types="),
        ("", ',', ["TRUE", "False"], ["true", "false"], ""),
        ("&types=v:boolean", ',', ["TRUE", "False"], ["true", "false"], ""),
        ("", ',', ["true", "maybe"], [r#""true""#, r#""maybe""#], "types="),
        ("", ',', ["+4930123", "NaN"], [r#""+4930123""#, r#""NaN""#], ""),
        ("", ',', ["192.168.100.200", "10.0.0.1"], [r#""192.168.100.200""#, r#""10.0.0.1""#], ""),
        ("", ';', ["612 345 678", "699 111 222"], [r#""612 345 678""#, r#""699 111 222""#], "types="),
        ("", ';', ["1,50 €", "2,00 €"], [r#""1,50 €""#, r#""2,00 €""#], "symbol"),
        ("", ';', ["1,5E+10", "−2,5"], ["1.5E+10", "-2.5"], ""),
        ("", ';', ["1.5", "1'234.5"], ["1.5", "1234.5"], ""),
        ("", ';', ["1.5", "2,5"], [r#""1.5""#, r#""2,5""#], "types="),
        ("", ',', ["1.234", "5"], ["1.234", "5"], "decimal=comma"),
        ("", ',', ["\"1,234\"", "5"], [r#""1,234""#, r#""5""#], "decimal="),
        ("", ',', ["\"1,2\"", "\"3,4,5\""], [r#""1,2""#, r#""3,4,5""#], "types="),
        ("", ',', ["\"1,2\"", "\"3,10\""], [r#""1,2""#, r#""3,10""#], "decimal=comma"),
        ("", ',', ["\"101,102,103\"", "5"], [r#""101,102,103""#, r#""5""#], "decimal=point"),
        ("&decimal=comma", ',', ["\"1,2\"", "\"3,10\""], ["1.2", "3.10"], ""),
        ("&types=v:number", ',', ["\"1,2\"", "\"3,10\""], ["1.2", "3.10"], "decimal separator"),
        ("&decimal=point", ',', ["\"1,2\"", "\"3,4\""], [r#""1,2""#, r#""3,4""#], ""),
        ("&decimal=point", ';', ["1.234", "1,234"], ["1.234", "1234"], ""),
        ("&decimal=comma", ';', ["1.234", "1,234"], ["1234", "1.234"], ""),
        ("", ',', ["2024-05-01", "2024-05-13"], [r#""2024-05-01""#, r#""2024-05-13""#], ""),
        ("", ';', ["01.05.2024", "13.05.2024"], [r#""01.05.2024""#, r#""13.05.2024""#], "dmy"),
        ("&types=v:dmy", ';', ["01.05.24", "13/05/1999 08:30"], [r#""2024-05-01""#, r#""1999-05-13T08:30:00""#], ""),
        ("&types=v:mdy", ',', ["5/1/2024", "5/13/99 12:05 AM"], [r#""2024-05-01""#, r#""1999-05-13T00:05:00""#], ""),
        ("&types=v:json", ',', ["[1]", "{}"], ["[1]", "{}"], ""),
    ] {
        let file = format!("_id{delimiter}v\na{delimiter}{}\nb{delimiter}{}\n", cells[0], cells[1]);
        let documents = format!("{{\"_id\":\"a\",\"v\":{}}}\n{{\"_id\":\"b\",\"v\":{}}}", values[0], values[1]);
        importer.check(&format!("format=csv{parameters}"), file, &documents, warning).await;
    }
    importer.check("format=csv&types=a,b:string", "_id,\"a,b\"\nx,1\n", r#"{"_id":"x","a,b":"1"}"#, "").await;
    importer.check("format=csv", "_id,ref\n1,2\n", r#"{"_id":"1","ref":2}"#, "the ids are numbers").await;
    importer.check_rejected("format=csv", "_id;v\na;1.234\n", "decimal=").await;
    importer.check_rejected("format=csv", "_id,v,w\na,1.234,\"1.000,5\"\n", "decimal=").await;
    importer.check_rejected("format=csv&types=v:number", "_id,v\na,x\n", "is not a number").await;
    importer.check_rejected("format=csv&types=v:dmy", "_id,v\na,30.02.2024\n", "is not a date").await;
    importer.check_rejected("format=csv&types=v:json", "_id,v\na,\"1,\"\"w\"\":2\"\n", "is not JSON").await;

    // A cell after the sample keeps its own type, and is counted.
    let file = format!("_id,zip\n{}late,01067\nlater,true\n", "a,10115\n".repeat(10_000));
    let (report, found) = importer.run("format=csv", file.as_bytes()).await;
    assert_eq!(
        found,
        "{\"_id\":\"a\",\"zip\":10115}\n{\"_id\":\"late\",\"zip\":\"01067\"}\n{\"_id\":\"later\",\"zip\":true}"
    );
    let warning = report["warnings"][0].as_str().unwrap();
    assert!(["2 cells", "line 10002", "types="].iter().all(|part| warning.contains(part)), "{warning}");
    assert_eq!((&report["inserted"], &report["replaced"]), (&json!(3), &json!(9_999)));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_report_counts_inserted_replaced_and_skipped_rows() {
    let mut importer = Importer::start().await;
    let counts = |report: &Value| ["inserted", "replaced", "skipped"].map(|name| report[name].as_u64().unwrap());
    let orders = "id,item\nORD-1,pen\nORD-1,ink\n";
    let report = importer.check("format=csv", orders, r#"{"_id":"ORD-1","id":"ORD-1","item":"ink"}"#, "key=none").await;
    assert_eq!((counts(&report), &report["detected"]["key"]), ([1, 1, 0], &json!("id")));
    // The column is the key of all rows or of none.
    for (parameters, file, key, expected) in [
        ("format=csv&key=none", orders, Value::Null, [2, 0, 0]),
        ("format=csv", "id,item\n1,pen\n1,ink\n", Value::Null, [2, 0, 0]),
        ("format=csv", "id,item\n1,pen\n1,ink\nn/a,cap\nn/a,nib\n", Value::Null, [4, 0, 0]),
        ("format=csv", "id,item\n1,pen\n1,ink\nA2,cap\n", json!("id"), [2, 1, 0]),
        ("format=csv&key=id", "id,item\n1,pen\n1,ink\n", json!("id"), [1, 1, 0]),
    ] {
        let (report, found) = importer.run(parameters, file.as_bytes()).await;
        assert_eq!((counts(&report), &report["detected"]["key"]), (expected, &key), "{file}");
        assert_eq!(found.lines().count() as u64, expected[0], "{file}");
    }

    // A dry run predicts the counts in every mode, and writes nothing.
    let (node, file) = (&importer.node, "_id,n\nold,1\nnew,2\nnew,3\nshort\n");
    for (mode, expected) in [("upsert", [1, 2, 1]), ("merge", [1, 2, 1]), ("insert", [1, 0, 3])] {
        node.post(&format!("/api/doc?db=t&col={mode}"), r#"{"_id":"old"}"#).await.ok();
        let parameters = format!("col={mode}&mode={mode}&format=csv&on_error=skip");
        assert_eq!(counts(&import(node, &format!("{parameters}&dry_run=true"), file).await.ok()), expected, "{mode}");
        assert_eq!(stored(node, mode).await, r#"{"_id":"old"}"#);
        assert_eq!(counts(&import(node, &parameters, file).await.ok()), expected, "{mode}");
    }
}
