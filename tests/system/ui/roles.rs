//! Roles for each database on the Users page.

use serde_json::json;

use super::import::choose;
use crate::browser::Browser;
use crate::common::{Cluster, Node};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn editing_roles_preserves_a_concurrent_grant() {
    let node = Node::standalone(json!({})).await;
    let roles = json!([{"role": "writereader", "db": "shop"}]);
    node.post("/api/users", json!({"username": "eva", "password": "evas secret", "roles": roles})).await.ok();
    let browser = Browser::open(&node.url()).await;
    browser.click("a[href='#/users']").await;

    browser.press("[data-user=eva]", "Edit").await;
    browser.press("dialog", "Add a role").await;
    choose(&browser, "#user-roles li:last-child select", "read").await;
    browser.press("dialog", "Save").await;
    browser.shows("dialog .callout.bad", "Enter a database").await;
    browser.fill("#user-roles li:last-child input", "reports").await;
    node.put("/api/users?id=eva", json!({"grant": [{"role": "clusterMonitor"}]})).await.ok();
    browser.press("dialog", "Save").await;
    let row = browser.shows("[data-user=eva]", "on reports").await;
    assert!(row.contains("on shop") && row.contains("clusterMonitor"), "{row}");

    browser.press("[data-user=eva]", "Edit").await;
    browser.save_screenshots("roles", false).await;
    browser.press("#user-roles li:has([value=writereader]:checked)", "Remove").await;
    browser.press("dialog", "Save").await;
    browser.is_gone("[data-user=eva] li:nth-child(3)").await;
    assert!(!node.get("/api/users").await.body.contains("shop"));
    assert_eq!(browser.console_errors().await, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn each_role_is_offered_only_what_it_may_do() {
    let cluster = Cluster::start(1).await;
    let node = &cluster.nodes[0];
    node.put("/api/doc?db=shop&col=orders&id=a", "{}").await.ok();
    let operator = json!([{ "role": "read", "db": "shop" }, { "role": "hostManager" }]);
    let users = [
        (json!({ "role": "reader" }), &[][..]),
        (json!({ "role": "writereader" }), &["New document"][..]),
        (json!({ "role": "owner" }), &["New collection", "New document", "Drop"][..]),
        (json!({ "roles": operator }), &["Stop"][..]),
    ];
    for (n, (roles, _)) in users.iter().enumerate() {
        let mut user = roles.clone();
        user["username"] = format!("user{n}").into();
        if user["role"].is_string() {
            user["allowed_dbs"] = json!(["shop"]);
        }
        user["password"] = "a long secret".into();
        node.post("/api/users", user).await.ok();
    }
    node.post("/api/change-password", json!({ "newPassword": "the admins" })).await.ok();

    let browser = Browser::open(&node.url()).await;
    let guarded = ["Add a node", "Remove", "Stop", "New", "New collection", "New document", "Drop"];
    for (n, (roles, expected)) in users.iter().enumerate() {
        browser.sign_in(&format!("user{n}"), "a long secret").await;
        let mut offered = Vec::new();
        for (page, part, text) in
            [("cluster", "#peers", "LEADER"), ("data/shop", "main", "Choose a"), ("data/shop/orders", "#range", "1")]
        {
            browser.goto(&format!("{}/#/{page}", node.url())).await;
            browser.shows(part, text).await;
            let labels = "return [...document.querySelectorAll('main button')] \
                .filter((button) => !button.closest('[hidden]')).map((button) => button.textContent)";
            offered.extend(serde_json::from_value::<Vec<String>>(browser.run(labels).await).unwrap());
        }
        offered.retain(|label| guarded.contains(&label.as_str()));
        assert_eq!(offered, *expected, "{roles}");
        browser.press("#top", "Sign out").await;
    }
}
