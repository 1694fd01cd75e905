//! The Data page in a real browser, against three nodes. It displays and edits the API's data, and never silently
//! overwrites a concurrent change.

use std::time::Instant;

use crate::browser::{Browser, no_complaints};
use crate::common::{Cluster, Node, SECOND, eventually};
use fantoccini::Locator;
use serde_json::{Value, json};

/// An `f64` can represent neither this number nor [`LONG`] exactly.
const EXACT: &str = "9007199254740993";
const LONG: &str = "0.1000000000000000055511151231257827";

/// Three nodes, and a browser at one that follows.
async fn three_and_a_browser() -> (Cluster, usize, Browser) {
    // On a busy machine, a debug build needs more than the default timeout to write 12 MiB.
    let cluster = Cluster::start_with(3, json!({ "RequestTimeoutMs": 30_000 })).await;
    let follower = cluster.followers().await[0];
    let browser = Browser::open(&cluster.nodes[follower].url()).await;
    (cluster, follower, browser)
}

/// Navigates to `route` within the Data page.
async fn visit(browser: &Browser, node: &Node, route: &str) {
    browser.goto(&format!("{}/#/data{route}", node.url())).await;
}

/// Selects `old` in the editor and types `new` over it.
async fn retype(browser: &Browser, old: &str, new: &str) {
    browser.shows("#editor", "").await;
    let select = "const e = document.querySelector('#editor'); const at = e.value.indexOf(arguments[0]);
        e.focus(); e.setSelectionRange(at, at + arguments[0].length); return at";
    let at = browser.client().execute(select, vec![old.into()]).await.unwrap();
    assert!(at.as_i64().unwrap() >= 0, "{old} is not in the editor");
    browser.client().find(Locator::Css("#editor")).await.unwrap().send_keys(new).await.unwrap();
}

/// Fetches a document's unparsed JSON from the API.
async fn raw(node: &Node, id: &str) -> String {
    node.get(&format!("/api/doc?db=shop&col=orders&id={id}")).await.body
}

/// Returns the ids of the displayed documents, in order.
async fn shown(browser: &Browser) -> Vec<String> {
    let ids =
        browser.run("return [...document.querySelectorAll('#documents [data-doc]')].map((e) => e.dataset.doc)").await;
    serde_json::from_value(ids).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn documents_are_made_changed_and_brought_back() {
    let (cluster, follower, browser) = three_and_a_browser().await;
    let (node, other) = (&cluster.nodes[follower], &cluster.nodes[cluster.leader().await]);

    // The empty state explains how to create a database.
    visit(&browser, node, "").await;
    browser.shows("#no-databases", "no databases yet").await;
    browser.shows("section pre", "/api/dbs -d").await;
    browser.press("section", "Create a database").await;
    browser.fill("dialog input", "_shop").await;
    browser.press("dialog", "Create").await;
    browser.shows("dialog .field-error", "must start with").await;
    browser.fill("dialog input", "shop").await;
    browser.press("dialog", "Create").await;
    browser.press("main", "New collection").await;
    browser.fill("dialog input", "orders").await;
    browser.press("dialog", "Create").await;
    browser.shows("#documents", "collection is empty").await;
    browser.shows("#places", "orders").await;

    // The editor validates the JSON as it is typed.
    browser.press("section", "New document").await;
    browser.fill("#editor", "{\"_id\": \"a/b é\",\n \"n\": 01}").await;
    browser.shows("#json-state", "Line 2, column 7").await;
    assert_eq!(browser.run("return document.querySelector('.data-document .primary').disabled").await, true);
    let text = format!("{{\"_id\": \"a/b é\", \"n\": {EXACT}, \"x\": {LONG}, \"name\": \"first\"}}");
    browser.fill("#editor", &text).await;
    browser.shows("#json-state", "Valid JSON").await;
    browser.press(".data-document", "Save").await;
    browser.shows("#document", EXACT).await;
    assert_eq!(browser.run("return location.hash").await, "#/data/shop/orders/a%2Fb%20%C3%A9");
    let id = "a/b%20%C3%A9";
    assert_eq!(raw(other, id).await, text.replace("\": ", "\":").replace(", \"", ",\""));

    // Editing another field preserves the exact numbers.
    browser.press(".data-document", "Edit").await;
    retype(&browser, "first", "second").await;
    browser.press(".data-document", "Save").await;
    browser.shows("#document", "second").await;
    browser.shows("#document", LONG).await;
    assert!(raw(other, id).await.contains(&format!("\"n\":{EXACT},\"x\":{LONG},\"name\":\"second\"")));

    // After a concurrent change, the page shows both versions and lets the user choose.
    let url = format!("/api/doc?db=shop&col=orders&id={id}");
    for (choice, before, typed, left) in
        [("Keep mine", "second", "mine", "mine"), ("Use theirs", "mine", "not kept", "theirs")]
    {
        browser.press(".data-document", "Edit").await;
        retype(&browser, before, typed).await;
        other.patch(&url, json!({ "name": "theirs" })).await.ok();
        browser.press(".data-document", "Save").await;
        browser.shows("#conflict", "Another client has changed this document").await;
        browser.shows("#conflict section[aria-label^=Theirs] .less", "theirs").await;
        browser.shows("#conflict section[aria-label=Yours] .more", typed).await;
        assert!(raw(other, id).await.contains("theirs"), "saved over another's change");
        browser.press("#conflict", choice).await;
        browser.shows("#document .show-json", left).await;
        assert!(raw(other, id).await.contains(left));
    }
    browser.press(".data-document", "Edit").await;
    retype(&browser, "theirs", "edited").await;
    other.patch(&url, json!({ "name": "again theirs" })).await.ok();
    browser.press(".data-document", "Save").await;
    browser.press("#conflict", "Edit").await;
    retype(&browser, "edited", "both").await;
    browser.press(".data-document", "Save").await;
    browser.shows("#document .show-json", "both").await;
    assert!(raw(other, id).await.contains(&format!("{EXACT},\"x\":{LONG},\"name\":\"both\"")));

    // The history compares the two newest versions by default, and any two on request.
    browser.press(".data-document", "History").await;
    browser.shows("#difference .less", "again theirs").await;
    browser.shows("#difference .more", "both").await;
    let versions = node.get(&url.replace("/doc?", "/versions?")).await.ok();
    let oldest = versions.as_array().unwrap().last().unwrap().as_str().unwrap().to_owned();
    browser.click(&format!("input[name=older][value='{oldest}']")).await;
    browser.shows("#difference .less", "first").await;
    browser.shows("#difference .more", "both").await;
    let (_, rev) = oldest.split_once('_').unwrap();
    browser.click(&format!("button[aria-label='Restore revision {rev}']")).await;
    browser.shows("#data-bar", "to its version of").await;
    assert!(raw(other, id).await.contains(&format!("{EXACT},\"x\":{LONG},\"name\":\"first\"")));

    // Undo restores a deleted document.
    browser.press(".data-document", "Delete").await;
    browser.shows("#document", "This document does not exist").await;
    other.get(&url).await.error("not_found");
    browser.press("#data-bar", "Undo").await;
    browser.shows("#doc-facts", "revision").await;
    assert!(raw(other, id).await.contains("first"));

    // An unsaved draft survives a visit to another page.
    browser.press(".data-document", "Edit").await;
    retype(&browser, "first", "draft").await;
    browser.client().find(Locator::Css("a[href='#/cluster']")).await.unwrap().click().await.unwrap();
    browser.shows("#verdict", "voters").await;
    browser.run("history.back()").await;
    browser.press(".data-document", "Continue editing").await;
    assert!(browser.run("return document.querySelector('#editor').value").await.as_str().unwrap().contains("draft"));
    browser.press(".data-document", "Cancel").await;
    browser.shows("#document", "first").await;

    // Dropping a collection requires typing its name.
    browser.run("location.hash = '#/data/shop/orders'").await;
    browser.shows("#doc-total", "1 document").await;
    browser.press("section", "Drop").await;
    browser.fill("dialog input", "order").await;
    browser.press("dialog", "Drop").await;
    browser.shows("dialog .field-error", "Type orders").await;
    browser.fill("dialog input", "orders").await;
    browser.press("dialog", "Drop").await;
    browser.shows("#data-bar", "Dropped orders").await;
    browser.is_gone("#places a[href='#/data/shop/orders']").await;
    let left = other.get("/api/dbs/shop/cols").await.ok();
    assert!(!left.as_array().unwrap().contains(&"orders".into()), "{left}");
    no_complaints(&browser).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn pages_visit_each_document_once_and_follow_changes() {
    let (cluster, follower, browser) = three_and_a_browser().await;
    let (node, other) = (&cluster.nodes[follower], &cluster.nodes[cluster.leader().await]);
    let lines: Vec<String> = (0..250)
        .map(|n| json!({ "_id": format!("order-{n:03}"), "n": n, "city": (["Rome", "Quito"][n % 2]) }).to_string())
        .collect();
    other.post("/api/docs?db=shop&col=orders", lines.join("\n")).await.ok();

    // Pagination uses cursors, so inserts and deletes on earlier pages do not shift later ones.
    visit(&browser, node, "/shop/orders").await;
    browser.shows("#live-state", "connected").await;
    let mut seen = Vec::new();
    for page in 0..5 {
        browser.shows("#range", &format!("{}–{}", page * 50 + 1, page * 50 + 50)).await;
        seen.extend(shown(&browser).await);
        if page == 1 {
            other.post("/api/doc?db=shop&col=orders", json!({ "_id": "order-0001" })).await.ok();
            other.delete("/api/doc?db=shop&col=orders&id=order-003").await.ok();
        }
        if page < 4 {
            browser.press(".data-pager", "Next").await;
        }
    }
    let all: Vec<String> = (0..250).map(|n| format!("order-{n:03}")).collect();
    assert_eq!(seen, all);
    assert_eq!(browser.run("return [...document.querySelectorAll('.data-pager button')][2].disabled").await, true);
    browser.press(".data-pager", "Previous").await;
    browser.shows("#range", "151–200").await;
    assert_eq!(shown(&browser).await, all[150..200]);
    browser.press(".data-pager", "First").await;
    browser.shows("#range", "1–50 of 250").await;
    assert_eq!(shown(&browser).await[..4], ["order-000", "order-0001", "order-001", "order-002"]);

    // A change made through another node appears without a reload.
    let began = Instant::now();
    other.patch("/api/doc?db=shop&col=orders&id=order-010", json!({ "city": "Lima" })).await.ok();
    browser.shows("[data-doc=order-010].changed", "Lima").await;
    println!("a change was on the page after {:?}", began.elapsed());
    other.post("/api/doc?db=shop&col=orders", json!({ "_id": "order-010b", "city": "Oslo" })).await.ok();
    browser.shows("[data-doc=order-010b].new", "Oslo").await;
    assert_eq!(shown(&browser).await[9..12], ["order-009", "order-010", "order-010b"]);
    other.delete("/api/doc?db=shop&col=orders&id=order-011").await.ok();
    browser.shows("[data-doc=order-011].deleted", "deleted").await;
    browser.press("[data-doc=order-011]", "Undo").await;
    browser.is_gone(".deleted").await;
    other.get("/api/doc?db=shop&col=orders&id=order-011").await.ok();

    // Turning live updates back on reloads the list, so it includes the changes made meanwhile.
    browser.click("#live").await;
    browser.shows("#live-state", "off").await;
    other.post("/api/doc?db=shop&col=orders", json!({ "_id": "a" })).await.ok();
    browser.click("#live").await;
    browser.shows("#live-state", "connected").await;
    browser.shows("[data-doc=a]", "a").await;

    // The server evaluates both word searches and filters.
    browser.fill("#filter", "QUITO").await;
    browser.press(".data-filter", "Find").await;
    browser.shows("#range", "1–50 of 124 matching").await;
    let first = shown(&browser).await;
    assert_eq!((first.len(), first[0].as_str(), first[49].as_str()), (50, "order-001", "order-101"));
    browser.press(".data-pager", "Next").await;
    browser.shows("#range", "51–100 of 124 matching").await;
    assert!(shown(&browser).await.iter().all(|id| !first.contains(id)));
    browser.fill("#filter", "lima").await;
    browser.press(".data-filter", "Find").await;
    browser.shows("#range", "1–1 of 1 matching").await;
    assert_eq!(shown(&browser).await, ["order-010"]);
    browser.fill("#filter", r#"{"n": {"$gte": 240}}"#).await;
    browser.press(".data-filter", "Find").await;
    browser.shows("#range", "1–10 of 10 matching").await;
    other.post("/api/doc?db=shop&col=orders", json!({ "_id": "order-260", "n": 1 })).await.ok();
    other.post("/api/doc?db=shop&col=orders", json!({ "_id": "order-261", "n": 261 })).await.ok();
    browser.shows("[data-doc=order-261].new", "261").await;
    assert!(!shown(&browser).await.contains(&"order-260".to_owned()), "it does not pass");
    browser.fill("#filter", r#"{"n": {"$gtee": 240}}"#).await;
    browser.press(".data-filter", "Find").await;
    browser.shows("section .callout", "did you mean $gte?").await;
    no_complaints(&browser).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn text_stays_text_and_large_documents_are_cut() {
    let (cluster, follower, browser) = three_and_a_browser().await;
    let node = &cluster.nodes[follower];
    let trap = r#""'><img src=x onerror="window.ran=1"><script>window.ran=2</script>"#;
    let id = format!("{trap}\u{202e}\u{200f}{}", "x".repeat(300));
    let doc = json!({ "_id": id, "html": trap, (trap): [trap, { (trap): trap }], "long": "y".repeat(5000) });
    node.post("/api/doc?db=shop&col=traps", doc).await.ok();
    node.post("/api/doc?db=shop&col=traps", json!({ "_id": id, "html": format!("{trap} again") })).await.ok();

    let fits = async || {
        for width in [1280, 375] {
            browser.view(width, 900, "light").await;
            let over = browser.run("const e = document.documentElement; return e.scrollWidth - e.clientWidth").await;
            assert_eq!(over, 0, "at {width}: {}", browser.run("return location.hash").await);
        }
        browser.view(1280, 900, "light").await;
    };
    visit(&browser, node, "/shop/traps").await;
    for look in ["Table", "JSON", "Tree"] {
        browser.press("section", look).await;
        browser.shows("[data-doc]", "onerror").await;
        fits().await;
    }
    browser.click("[data-doc] a").await;
    browser.shows("#doc-title", &format!("{trap}\\u202e\\u200f")).await;
    for look in ["Tree", "JSON", "History"] {
        browser.press(".data-document", look).await;
        browser.shows("#document", "").await;
        fits().await;
    }
    browser.shows("#difference .more", "again").await;
    browser.press(".data-document", "Edit").await;
    browser.shows("#json-state", "Valid JSON").await;
    fits().await;
    browser.press(".data-document", "Cancel").await;
    browser.press(".data-document", "Delete").await;
    browser.shows("#data-bar", "onerror").await;
    // Invalid names in the URL are displayed as text.
    visit(&browser, node, "/%3Cimg%20src=x%20onerror=%22window.ran=3%22%3E/%22%3E%3Cb%3E/%3Ci%3E").await;
    browser.shows("#document", "").await;
    browser.shows(".data-trail", "<img src=x").await;
    fits().await;
    assert_eq!(browser.run("return window.ran ?? null").await, Value::Null);
    assert_eq!(browser.run("return document.querySelectorAll('main img, main script, main b').length").await, 0);

    // System collections are read-only.
    visit(&browser, node, "/_system/_clusternodes").await;
    browser.shows("[data-doc=node1]", "node1").await;
    browser.click("[data-doc=node1] a").await;
    browser.shows("#document", "\"_id\": \"node1\"").await;
    let acts = "return [...document.querySelectorAll('section button, section a')].map((e) => e.innerText)
        .filter((name) => /New|Edit|Delete|Drop|Rename|Restore/.test(name)).length";
    assert_eq!(browser.run(acts).await, 0);

    // A 12 MiB document is truncated, and the page says so.
    let large = format!("{{\"_id\":\"large\",\"list\":[{}1]}}", format!("{EXACT},").repeat((12 << 20) / 17));
    node.post("/api/doc?db=shop&col=large", large).await.ok();
    node.post("/api/doc?db=shop&col=large", json!({ "_id": "small" })).await.ok();
    let began = Instant::now();
    visit(&browser, node, "/shop/large").await;
    eventually(90 * SECOND, "both are shown", async || match shown(&browser).await.len() {
        2 => Ok(()),
        n => Err(n.to_string()),
    })
    .await;
    visit(&browser, node, "/shop/large/large").await;
    browser.shows("#document", "Truncated to the first 100").await;
    println!("12 MiB were shown in {:?}", began.elapsed());
    browser.press(".data-document", "Tree").await;
    browser.click("#document summary").await;
    browser.shows("#document", "more").await;
    browser.shows(".data-document", "Download").await;
    browser.press(".data-document", "Edit").await;
    browser.shows("dialog", "slow").await;
    browser.press("dialog", "Cancel").await;
    no_complaints(&browser).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn files_come_in_and_go_out() {
    let (cluster, follower, browser) = three_and_a_browser().await;
    let node = &cluster.nodes[follower];
    node.post("/api/doc?db=shop&col=orders", r#"{"_id":"a","n":1}"#).await.ok();
    let dir = tempfile::tempdir().unwrap();
    let table = dir.path().join("orders.csv");
    std::fs::write(&table, "_id,n,to.city\na,2,Quito\nb,3,Rome\n").unwrap();
    visit(&browser, node, "/shop/orders").await;
    browser.press("section", "Import").await;
    let drop_a_file = "const dataTransfer = new DataTransfer();
        dataTransfer.items.add(new File(['_id,city\\nz,Lima'], 'dropped.csv'));
        document.querySelector('dialog').dispatchEvent(new DragEvent('drop', { dataTransfer }))";
    browser.shows("dialog", "drop it here").await;
    browser.run(drop_a_file).await;
    browser.shows("#import-tried", "Lima").await;
    browser.fill_file("#import-file", &table).await;
    browser.shows("#import-tried", "1 document would be inserted and 1 replaced").await;
    browser.shows("#import-tried", "Quito").await;
    assert_eq!(raw(node, "a").await, r#"{"_id":"a","n":1}"#);
    browser.press("dialog", "Import").await;
    browser.shows("dialog .callout", "Imported 2 documents: 1 inserted, 1 replaced").await;
    browser.press("dialog", "Close").await;
    assert_eq!(raw(node, "a").await, r#"{"_id":"a","n":2,"to":{"city":"Quito"}}"#);
    browser.shows("#documents", "Rome").await;

    // Import errors are reported with their line numbers.
    let lines = dir.path().join("orders.ndjson");
    std::fs::write(&lines, "{\"_id\":\"c\"}\n{\"_id\":\n").unwrap();
    browser.press("section", "Import").await;
    browser.fill_file("#import-file", &lines).await;
    browser.run("document.querySelector('#import-skips').click()").await;
    browser.press("dialog", "Import").await;
    browser.shows("dialog .callout.good", "Imported 1 document").await;
    browser.shows("dialog .callout.bad", "line 2").await;
    browser.press("dialog", "Close").await;

    browser.press("section", "Export").await;
    browser.run("const c = document.querySelector('#export-format'); c.value = 'csv'").await;
    browser.press("dialog", "Export").await;
    browser.shows("#data-bar", "Downloaded orders.csv").await;

    // Rules can be checked against the existing documents before they are saved.
    visit(&browser, node, "/shop").await;
    browser.press("section", "Rules").await;
    browser.fill("#rules-text", r#"{"_id":"r","orders":[{"n":{"type":"min_value","value":3}}]}"#).await;
    browser.press("dialog", "Check").await;
    browser.shows("#rules-broken", "orders/a").await;
    browser.press("dialog", "Save").await;
    browser.shows("#data-bar", "Saved the rules").await;
    node.post("/api/doc?db=shop&col=orders", r#"{"n":1}"#).await.error("validation_failed");
    no_complaints(&browser).await;
}

/// Saves light and dark screenshots of the page in `target/screenshots`, at widths of 1280 and 375 pixels.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "writes screenshots to target/screenshots"]
async fn manual_screenshots() {
    let node = Node::standalone(json!({ "NodeID": "node1", "distributed": true, "Bootstrap": true })).await;
    node.get("/readyz").await;
    let browser = Browser::open(&node.url()).await;
    browser.press("#protected", "Set a password").await;
    browser.fill("#new-password", "a secret").await;
    browser.fill("#new-password-again", "a secret").await;
    browser.press("dialog", "Set password").await;
    browser.is_gone("dialog").await;
    let mut node = node;
    node.authorize("Basic YWRtaW46YSBzZWNyZXQ=");
    browser.run("location.hash = '#/data'").await;
    browser.shows("#no-databases", "no databases yet").await;
    browser.save_screenshots("data-empty", false).await;

    let names = ["Ana", "Luis", "Zoé", "Müller & Söhne"];
    let orders: Vec<String> = (0..250)
        .map(|n| {
            let items = json!([{ "sku": format!("A-{n}"), "n": 2 }, { "sku": "B-7", "n": 1 }]);
            let address = json!({ "city": (["Rome", "Quito"][n % 2]), "street": format!("Main street {n}") });
            let order = json!({ "_id": format!("order-{n:04}"), "customer": (names[n % 4]), "total": n * 7,
                "paid": n % 3 == 0, "items": items, "address": address, "note": "ring twice" });
            order.to_string()
        })
        .collect();
    node.post("/api/docs?db=shop&col=orders", orders.join("\n")).await.ok();
    node.post("/api/dbs", json!({ "name": "archive" })).await.ok();
    browser.run("location.hash = '#/data/shop'").await;
    browser.shows("#places", "orders").await;
    browser.save_screenshots("data-database", false).await;
    browser.press("section", "Rules").await;
    browser.fill("#rules-text", r#"{"_id":"rules","orders":[{"customer":{"type":"enum","value":["Ana"]}}]}"#).await;
    browser.press("dialog", "Check").await;
    browser.shows("#rules-broken", "order").await;
    browser.save_screenshots("data-rules", false).await;
    browser.press("dialog", "Close").await;
    browser.is_gone("dialog").await;
    browser.run("location.hash = '#/data/shop/orders'").await;
    browser.shows("#range", "1–50 of 250").await;
    node.patch("/api/doc?db=shop&col=orders&id=order-0003", json!({ "paid": false })).await.ok();
    node.delete("/api/doc?db=shop&col=orders&id=order-0005").await.ok();
    node.post("/api/doc?db=shop&col=orders", json!({ "_id": "order-0001-b", "customer": "Iris" })).await.ok();
    browser.shows(".deleted", "deleted").await;
    browser.save_screenshots("data-documents", false).await;
    browser.press("section", "Import").await;
    browser.shows("dialog", "File").await;
    let file = tempfile::NamedTempFile::with_suffix(".csv").unwrap();
    std::fs::write(&file, "_id,total,to.city\norder-0001,2,Quito\nnew,3,Rome\nwrong,3\n").unwrap();
    browser.fill_file("#import-file", file.path()).await;
    browser.shows("#import-tried", "would be").await;
    browser.save_screenshots("data-import", false).await;
    browser.press("dialog", "Cancel").await;
    browser.is_gone("dialog").await;
    browser.press("section", "JSON").await;
    browser.save_screenshots("data-json", false).await;
    browser.press("section", "Table").await;

    let url = "/api/doc?db=shop&col=orders&id=order-0010";
    node.patch(url, json!({ "paid": true, "note": null })).await.ok();
    browser.run("location.hash = '#/data/shop/orders/order-0010'").await;
    browser.shows("#document", "Main street").await;
    browser.save_screenshots("data-document", false).await;
    browser.press(".data-document", "Tree").await;
    browser.run("for (const e of document.querySelectorAll('#document summary')) e.click()").await;
    browser.save_screenshots("data-tree", false).await;
    browser.press(".data-document", "History").await;
    browser.shows("#difference", "ring").await;
    browser.save_screenshots("data-history", true).await;
    browser.press(".data-document", "Edit").await;
    retype(&browser, "\"Main", "Main").await;
    browser.shows("#json-state", "Line").await;
    browser.save_screenshots("data-editor", false).await;
    retype(&browser, "Main", "\"Main").await;
    retype(&browser, "70,", "72,").await;
    node.patch(url, json!({ "total": 71, "discount": [5, 10] })).await.ok();
    browser.press(".data-document", "Save").await;
    browser.shows("#conflict", "Another client").await;
    browser.save_screenshots("data-conflict", true).await;
    browser.press("#conflict", "Use theirs").await;
    browser.press(".data-document", "Delete").await;
    browser.shows("#data-bar", "Deleted").await;
    browser.save_screenshots("data-deleted", true).await;
    browser.run("location.hash = '#/data/archive'").await;
    browser.press("section", "Drop").await;
    browser.fill("dialog input", "archiv").await;
    browser.press("dialog", "Drop").await;
    browser.save_screenshots("data-drop", false).await;
}
