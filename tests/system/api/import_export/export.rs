//! An export keeps every value, and an import reverses it.

use serde_json::json;

use super::{import, stored};
use crate::common::{Answer, Node};

async fn save(node: &Node, col: &str, documents: &[&str]) {
    for document in documents {
        node.post(&format!("/api/doc?db=t&col={col}"), document).await.ok();
    }
}

async fn csv(node: &Node, parameters: &str) -> Answer {
    node.get(&format!("/api/export?db=t&format=csv&{parameters}")).await
}

#[tokio::test(flavor = "multi_thread")]
async fn no_column_is_dropped() {
    let node = Node::standalone(json!({ "distributed": false })).await;
    let early: String = (0..1_001).map(|n| format!("{{\"_id\":\"{n:04}\"}}\n")).collect();
    import(&node, "col=late&format=ndjson", early + r#"{"_id":"z","late":1}"#).await.ok();
    let table = csv(&node, "col=late").await;
    assert!(table.body.starts_with("_id,late\n0000,\n") && table.body.ends_with("\nz,1\n"));
    assert_eq!(table.header("x-jettra-warning"), None);

    save(&node, "orders", &[r#"{"_id":"a","lines":[{"sku":"x","n":1},{"sku":"y"}],"to":{"city":"Oslo"},"a.b":2}"#])
        .await;
    let table = csv(&node, "col=orders&fields=lines.sku,lines.1.sku,to,a.b,nosuch").await;
    let row = r#""[""x"",""y""]",y,"{""city"":""Oslo""}",2,"#;
    assert_eq!(table.body, format!("lines.sku,lines.1.sku,to,a.b,nosuch\n{row}\n"));
    assert!(table.header("x-jettra-warning").unwrap().starts_with("no document has \"nosuch\""));

    let fields: Vec<String> = (0..10_005).map(|n| format!("\"f{n}\":1")).collect();
    save(&node, "wide", &[&format!("{{{}}}", fields.join(","))]).await;
    for parameters in ["col=wide", "col=wide&typed=true"] {
        assert!(csv(&node, parameters).await.error("too_large")["message"].as_str().unwrap().contains("format=ndjson"));
    }
    save(&node, "clash", &[r#"{"a.b":1,"a":{"b":2}}"#]).await;
    assert!(csv(&node, "col=clash").await.error("bad_request")["message"].as_str().unwrap().contains("typed=true"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_typed_export_is_exact_and_a_plain_one_warns() {
    let node = Node::standalone(json!({ "distributed": false })).await;
    let documents = [
        r#"{"_id":"a","zip":"10115","größe":[1,"x"],"note":"","n":1.234,"to":{"city":"Oslo"}}"#,
        r#"{"n":2,"_id":"b","note":null,"ok":true}"#,
    ];
    save(&node, "c", &documents).await;
    let warning = csv(&node, "col=c").await.header("x-jettra-warning").unwrap();
    assert!(warning.contains(r#" of "zip", "gr\u{f6}\u{df}e", "note"; typed=true"#), "{warning}");

    let typed = csv(&node, "col=c&typed=true").await;
    assert_eq!(typed.header("x-jettra-warning"), None);
    let header = "_id:string,zip:string,größe:json,note:json,n:number,to:json,ok:boolean,#order";
    assert_eq!(typed.body.lines().next(), Some(header));
    let report = import(&node, "col=copy&format=csv", typed.body).await.ok();
    assert_eq!((&report["detected"]["typed"], &report["warnings"]), (&json!(true), &json!([])));
    assert_eq!(stored(&node, "copy").await, documents.join("\n"));

    // A stored object that looks like Extended JSON is not converted by the import of an export.
    let extended = json!({ "_id": "a", "at": { "$date": 0 }, "price": "$5" });
    save(&node, "extended", &[&extended.to_string()]).await;
    import(&node, "col=extended2", node.get("/api/export?db=t&col=extended").await.body).await.ok();
    assert_eq!(node.get("/api/doc?db=t&col=extended2&id=a").await.ok(), extended);
    node.get("/api/export?db=t&col=c&typed=true").await.error("bad_request");
}

#[tokio::test(flavor = "multi_thread")]
async fn text_is_not_written_as_a_formula() {
    let node = Node::standalone(json!({ "distributed": false })).await;
    let document =
        r#"{"_id":"@a","=f":"=1+1","plus":"+1","minus":"-1","n":-1,"tab":"\t=1","quoted":"'=1","word":"'tis"}"#;
    save(&node, "c", &[document]).await;
    let escaped = csv(&node, "col=c").await.body;
    assert_eq!(escaped, "_id,'=f,plus,minus,n,tab,quoted,word\n'@a,'=1+1,'+1,'-1,-1,'\t=1,''=1,'tis\n");
    import(&node, "col=copy&format=csv", escaped).await.ok();
    assert_eq!(stored(&node, "copy").await, document);

    let raw = csv(&node, "col=c&raw=true").await.body;
    assert_eq!(raw, "_id,=f,plus,minus,n,tab,quoted,word\n@a,=1+1,+1,-1,-1,\t=1,'=1,'tis\n");
    import(&node, "col=raw&format=csv&raw=true&types=minus:string", raw).await.ok();
    assert_eq!(stored(&node, "raw").await, document);

    // A sign alone is not a formula, but 0.2.0 escaped it.
    import(&node, "col=signs&format=csv", "_id,new,old,quoted\na,-,'-,''-\n").await.ok();
    assert_eq!(csv(&node, "col=signs").await.body, "_id,new,old,quoted\na,-,-,''-\n");
}
