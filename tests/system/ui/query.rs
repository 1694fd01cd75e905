//! The Query page and index management in a real browser, against three nodes: queries in each language, error
//! positions, and index suggestions from query plans.

use crate::browser::{Browser, no_complaints};
use crate::common::{Cluster, Node, SECOND, eventually};
use fantoccini::Locator;
use serde_json::{Value, json};

/// An `f64` cannot represent this integer exactly.
const EXACT: &str = "9007199254740993";

// WebDriver key codes. Control stays pressed until the end of the typed sequence.
const DOWN: char = '\u{e015}';
const ENTER: char = '\u{e007}';
const CONTROL: char = '\u{e009}';

/// Three nodes with 250 orders, and a browser at one that follows.
async fn orders_and_a_browser() -> (Cluster, usize, Browser) {
    let cluster = Cluster::start(3).await;
    let follower = cluster.followers().await[0];
    let browser = Browser::open(&cluster.nodes[follower].url()).await;
    fill_with_orders(&cluster.nodes[follower]).await;
    cluster.nodes[follower].catch_up().await;
    browser.run("location.hash = '#/query/shop/orders'").await;
    eventually(20 * SECOND, "the collection is chosen", async || {
        let chosen = browser.run("return document.querySelector('#query-col')?.value ?? null").await;
        if chosen == "orders" { Ok(()) } else { Err(chosen.to_string()) }
    })
    .await;
    (cluster, follower, browser)
}

async fn fill_with_orders(node: &Node) {
    let names = ["Ana", "Luis", "Zoé", "Müller & Söhne"];
    let lines: Vec<String> = (0..250)
        .map(|n| {
            let address = json!({ "city": (["Rome", "Quito"][n % 2]), "street": format!("Main street {n}") });
            json!({ "_id": format!("order-{n:03}"), "customer": (names[n % 4]), "total": n * 7, "address": address })
                .to_string()
        })
        .collect();
    node.post("/api/docs?db=shop&col=orders", lines.join("\n")).await.ok();
    node.post("/api/doc?db=shop&col=exact", format!("{{\"_id\":\"e\",\"n\":{EXACT}}}")).await.ok();
}

/// Sends keystrokes to the editor without clearing it.
async fn keys(browser: &Browser, keys: &str) {
    browser.client().find(Locator::Css("#query")).await.unwrap().send_keys(keys).await.unwrap();
}

/// Replaces the editor's contents with `text`, and runs the query with Ctrl-Enter.
async fn ask(browser: &Browser, text: &str) {
    browser.fill("#query", text).await;
    keys(browser, &format!("{CONTROL}{ENTER}")).await;
}

async fn value(browser: &Browser) -> String {
    browser.run("return document.querySelector('#query').value").await.as_str().unwrap().to_owned()
}

/// Waits until the result has `count` rows.
async fn rows(browser: &Browser, count: usize) {
    eventually(20 * SECOND, &format!("{count} rows are shown"), async || {
        let shown = browser.run("return document.querySelectorAll('#result tbody tr').length").await;
        if shown == count { Ok(()) } else { Err(shown.to_string()) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn each_language_is_completed_answered_and_remembered() {
    let (cluster, follower, browser) = orders_and_a_browser().await;
    let node = &cluster.nodes[follower];

    // Completion offers field names and operators, and Enter accepts a suggestion.
    eventually(20 * SECOND, "fields are offered", async || {
        browser.fill("#query", "{\"tot").await;
        browser.text("#query-list").await
    })
    .await;
    keys(&browser, &format!("{ENTER}{{\"$gt")).await;
    browser.shows("#query-list", "$gte").await;
    keys(&browser, &format!("{DOWN}{ENTER}700}}}}")).await;
    assert_eq!(value(&browser).await, "{\"total\": {\"$gte\": 700}}");
    keys(&browser, &format!("{CONTROL}{ENTER}")).await;

    // Results load one page at a time, and each row links to its document.
    browser.shows("#result-title", "First 100 rows").await;
    browser.press("#result", "Load more").await;
    rows(&browser, 150).await;
    browser.shows("#result-title", "150 rows").await;
    browser.shows("#result a[href='#/data/shop/orders/order-100']", "order-100").await;

    // A download contains the entire result, including rows that are not loaded yet.
    browser.run("window.files = []; const make = URL.createObjectURL; URL.createObjectURL = (blob) => { blob.text().then((text) => files.push(text)); return make(blob) }").await;
    ask(&browser, "{}").await;
    browser.shows("#result-title", "First 100 rows").await;
    for kind in ["JSON", "CSV"] {
        browser.click(&format!("#result button[aria-label='Save as {kind}']")).await;
    }
    let files = eventually(20 * SECOND, "two files are made", async || {
        let files = browser.run("return window.files").await;
        if files.as_array().unwrap().len() == 2 { Ok(files) } else { Err("not yet".to_owned()) }
    })
    .await;
    let saved: Value = serde_json::from_str(files[0].as_str().unwrap()).unwrap();
    assert_eq!(saved.as_array().unwrap().len(), 250);
    let csv: Vec<&str> = files[1].as_str().unwrap().lines().collect();
    assert_eq!((csv.len(), csv[0]), (251, "_id,customer,total,address.city,address.street"));
    assert_eq!(csv[4], "order-003,Müller & Söhne,21,Quito,Main street 3");

    // The other query languages work too, and numbers keep their exact digits.
    ask(&browser, "SELECT customer, COUNT(*) AS n FROM orders WHERE address.city = 'Rome' GROUP BY customer").await;
    browser.shows("#result", "63").await;
    browser.shows("#query-kind", "SQL").await;
    rows(&browser, 2).await;
    ask(&browser, "db.exact.find({n: {$gt: 1}})").await;
    browser.shows("#result", EXACT).await;
    ask(&browser, "FIND IN orders WHERE total = 21").await;
    browser.shows("#result", "order-003").await;
    ask(&browser, "[{\"$group\": {\"_id\": \"$address.city\"}}]").await;
    browser.shows("#result", "Quito").await;
    rows(&browser, 2).await;
    ask(&browser, "db.orders.countDocuments()").await;
    browser.shows("#result", "250").await;
    ask(&browser, "db.nothing.find()").await;
    browser.shows("#result", "Collection nothing does not exist").await;

    ask(&browser, "db.ordrs.find()").await;
    browser.shows("#result", "Collection ordrs does not exist in shop. Did you mean orders?").await;
    ask(&browser, "/* FROM old */ SELECT COUNT(*) FROM invoices").await;
    let shown = browser.shows("#result", "Collection invoices does not exist").await;
    assert!(!shown.contains("Collection old"), "{shown}");

    // A comment neither hides a deletion nor makes Explain run it.
    ask(&browser, "db.exact.deleteMany /* all */ ({}) // .find().explain()").await;
    browser.press("dialog", "Cancel").await;
    browser.press("form", "Explain").await;
    browser.shows("#plan", "Scan the collection").await;
    node.get("/api/doc?db=shop&col=exact&id=e").await.ok();

    // Updates and deletes need confirmation.
    let stored = async || node.get("/api/doc?db=shop&col=exact&id=e").await.ok();
    for update in ["db.exact.updateMany({}, {$set: {m: 1}})", "/* all */ update exact SET m = 1 WHERE TRUE"] {
        ask(&browser, update).await;
        browser.shows("dialog", "modifies the documents").await;
        browser.press("dialog", "Cancel").await;
        browser.is_gone("dialog").await;
        assert!(stored().await["m"].is_null(), "{update}");
    }
    keys(&browser, &format!("{CONTROL}{ENTER}")).await;
    browser.press("dialog", "Run").await;
    browser.shows("#result", "1 document updated").await;
    assert_eq!(stored().await["m"], 1);

    ask(&browser, "DELETE FROM exact WHERE TRUE").await;
    browser.press("dialog", "Cancel").await;
    node.get("/api/doc?db=shop&col=exact&id=e").await.ok();
    keys(&browser, &format!("{CONTROL}{ENTER}")).await;
    browser.press("dialog", "Run").await;
    browser.shows("#result", "1 document deleted").await;

    // Other clients do not see a transaction's writes before it commits.
    let count = async || node.get("/api/count?db=shop&col=kept").await.ok()["count"].clone();
    for (label, said, left) in [("Roll back", "Transaction rolled back", 0), ("Commit", "Transaction committed", 1)] {
        browser.press("form", "Begin a transaction").await;
        browser.shows("#query-transaction", "in a transaction").await;
        ask(&browser, "INSERT INTO kept (_id) VALUES ('one')").await;
        browser.shows("#result", "one").await;
        ask(&browser, "SELECT _id AS found FROM kept").await;
        browser.shows("#result th", "found").await;
        assert_eq!(count().await, 0);
        browser.press("form", label).await;
        browser.shows("#result", said).await;
        assert_eq!(count().await, left);
    }

    // The page leaves a transaction that the node no longer has.
    browser.press("form", "Begin a transaction").await;
    browser.shows("#query-transaction", "in a transaction").await;
    browser.run("performance.clearResourceTimings()").await;
    ask(&browser, "SELECT _id AS again FROM kept").await;
    browser.shows("#result th", "again").await;
    let id = "return performance.getEntriesByType('resource').map((r) => new URL(r.name).searchParams.get('tx')).find(Boolean)";
    let id = browser.run(id).await;
    node.post(&format!("/api/tx/rollback?txID={}", id.as_str().unwrap()), "").await.ok();
    ask(&browser, "SELECT _id FROM kept").await;
    browser.shows("#query-transaction", "Begin a transaction").await;

    // An error is marked where it is. Consecutive places differ, so that the wait cannot see the previous error.
    for (text, place, marked) in [
        ("{\"total\": {\"$gtt\": 1}}", "Line 1, column 12", "\"$gtt\""),
        ("SELECT * FROM orders WHERE total = = 3", "Line 1, column 36", "="),
        ("{\"total\": 1", "Line 1, column 12", "1"),
        ("db.orders.find({total: {$gtt: 1}})", "Line 1, column 25", "$gtt"),
    ] {
        ask(&browser, text).await;
        browser.shows("#query-wrong", place).await;
        assert_eq!(browser.run("return document.querySelector('#main mark').textContent").await, marked, "{text}");
    }

    // The user can cancel a query to an unresponsive node.
    node.pause();
    ask(&browser, "SELECT * FROM orders").await;
    browser.press("form", "Stop").await;
    browser.shows("#result", "Stopped").await;
    node.resume();

    // The query history survives a reload.
    browser.client().refresh().await.unwrap();
    browser.shows("#query-history", "db.exact.find").await;
    browser.run("[...document.querySelectorAll('#query-history button')].find((b) => b.innerText.includes('FIND IN')).click()").await;
    assert_eq!(value(&browser).await, "FIND IN orders WHERE total = 21");
    no_complaints(&browser).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn a_plan_says_what_is_costly_and_the_index_that_it_advises_helps() {
    let (cluster, follower, browser) = orders_and_a_browser().await;
    let (node, other) = (&cluster.nodes[follower], &cluster.nodes[cluster.leader().await]);

    for (query, total) in
        [(r#"[{"$match": {"total": 7001}}]"#, "7001"), ("DELETE FROM orders WHERE total = 7002", "7002")]
    {
        browser.fill("#query", query).await;
        browser.press("form", "Explain").await;
        browser.shows("#plan .query-condition", total).await;
    }
    browser.fill("#query", "{\"total\": 70}").await;
    browser.press("form", "Explain").await;
    browser.shows("#plan .query-condition", "70}").await;
    browser.shows("#plan .callout", "Full collection scan").await;
    browser.shows("#plan .query-step.warn", "most expensive step").await;
    browser.press("#plan", "Create this index").await;
    assert_eq!(browser.run("return document.querySelector('dialog input').value").await, "total");
    browser.press("dialog", "Create").await;
    browser.shows("#plan .callout", "Efficient plan").await;
    browser.shows("#plan .query-candidates", "used").await;
    assert_eq!(other.get("/api/index?db=shop&col=orders").await.ok()[0]["name"], "total");

    // On the Indexes tab, create an index, fail to create another, and drop one.
    browser.run("location.hash = '#/data/shop/orders'").await;
    browser.shows("#range", "1–50 of 250").await;
    browser.client().find(Locator::LinkText("Indexes")).await.unwrap().click().await.unwrap();
    browser.shows("[data-index=total]", "ready").await;
    browser.press("#indexes", "New index").await;
    browser.fill("dialog input", "customer").await;
    browser.click("dialog .index-choice input").await;
    browser.press("dialog", "Create").await;
    browser.shows("dialog .callout", "have the same customer").await;
    browser.press("dialog", "Cancel").await;
    browser.shows("[data-index=customer]", "failed").await;
    browser.press("[data-index=customer]", "Drop").await;
    browser.press("dialog", "Drop").await;
    browser.is_gone("[data-index=customer]").await;
    browser.press("#indexes", "New index").await;
    browser.fill("dialog input", "address.city").await;
    browser.press("dialog", "Add a field").await;
    browser.fill("dialog li:last-child input", "total").await;
    browser.run("document.querySelector('dialog summary').click()").await;
    browser.fill("dialog input[placeholder^='{']", &format!("{{\"total\": {{\"$lt\": {EXACT}}}}}")).await;
    browser.press("dialog", "Create").await;
    browser.shows("[data-index='address.city,total']", EXACT).await;
    browser.shows("[data-index='address.city,total']", "250").await;
    let indexes = node.get("/api/index?db=shop&col=orders").await.ok();
    assert_eq!(indexes.as_array().unwrap().len(), 2, "{indexes}");
    no_complaints(&browser).await;
}

/// Saves light and dark screenshots of the page in `target/screenshots`, at widths of 1280 and 375 pixels.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "writes screenshots to target/screenshots"]
async fn manual_screenshots() {
    let (_cluster, _, browser) = orders_and_a_browser().await;
    browser.save_screenshots("query-first", false).await;
    browser.press("form", "Begin a transaction").await;
    browser.shows("#query-transaction", "in a transaction").await;
    browser.save_screenshots("query-transaction", false).await;
    browser.press("form", "Roll back").await;
    browser.fill("#query", "{\"to").await;
    browser.shows("#query-list", "total").await;
    browser.save_screenshots("query-complete", false).await;
    ask(&browser, "{\"total\": {\"$gte\": 700}}").await;
    rows(&browser, 100).await;
    browser.save_screenshots("query-rows", false).await;
    ask(&browser, "SELECT customer, SUM(total) AS sum FROM orders GROUP BY customer ORDER BY sum DESC").await;
    rows(&browser, 4).await;
    browser.save_screenshots("query-sql", false).await;
    ask(&browser, "db.orders.find({total: {$gtt: 10}})").await;
    browser.shows("#query-wrong", "Line").await;
    browser.save_screenshots("query-error", false).await;
    browser.fill("#query", "{\"customer\": \"Ana\", \"total\": {\"$lt\": 100}}").await;
    browser.fill("#query-sort", "total:desc").await;
    browser.press("form", "Explain").await;
    browser.shows("#plan", "most expensive step").await;
    browser.save_screenshots("query-plan", true).await;
    browser.press("#plan", "Create this index").await;
    browser.save_screenshots("index-form", false).await;
    browser.press("dialog", "Create").await;
    browser.shows("#plan", "used").await;
    browser.run("location.hash = '#/data/shop/orders//indexes'").await;
    browser.shows("#indexes", "customer").await;
    browser.save_screenshots("indexes", false).await;
}
