//! The Backups and Users pages in a real browser against three nodes.

use crate::browser::Browser;
use crate::common::{Cluster, SECOND, eventually};
use serde_json::json;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn a_backup_is_made_checked_and_restored_and_a_user_is_kept() {
    work(false).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "writes screenshots to target/screenshots"]
async fn manual_screenshots() {
    work(true).await;
}

async fn work(with_pictures: bool) {
    let cluster = Cluster::start(3).await;
    let follower = cluster.followers().await[0];
    let node = &cluster.nodes[follower];
    let browser = Browser::open(&node.url()).await;
    node.post("/api/docs?db=shop&col=orders", r#"[{"_id":"a","n":1},{"_id":"b","n":2}]"#).await.ok();

    browser.run("location.hash = '#/backups'").await;
    browser.shows("#backups tbody", "no backups yet").await;
    browser.press("#backups", "New backup").await;
    eventually(20 * SECOND, "the databases are there to choose from", async || {
        let set =
            "const c = document.querySelector('#backup-db'); if (!c) return null; c.value = 'shop'; return c.value";
        (browser.run(set).await == "shop").then_some(()).ok_or("not yet".into())
    })
    .await;
    browser.press("dialog", "Create backup").await;
    browser.shows("#backups .callout", "2 documents at revision").await;
    browser.shows("#backups tbody th", "shop_").await;
    browser.press("#backups tbody", "Verify").await;
    browser.shows("#backups .callout", "is intact: 2 documents").await;
    if with_pictures {
        browser.save_screenshots("backups", false).await;
    }

    let before = node.patch("/api/doc?db=shop&col=orders&id=b", "{}").await.ok()["rev"].to_string();
    node.delete("/api/doc?db=shop&col=orders&id=a").await.ok();
    browser.press("#backups", "Undo").await;
    browser.shows("dialog", "oldest restorable time").await;
    for (field, text) in [("db", "shop"), ("col", "orders"), ("at", &before), ("as", "earlier")] {
        browser.fill(&format!("#undo-{field}"), text).await;
    }
    browser.press("dialog", "Restore").await;
    browser.shows("#undo-outcome", "Restored 2 documents as shop/earlier").await;
    browser.press("dialog", "Close").await;
    browser.is_gone("dialog").await;
    browser.press("#backups tbody", "Restore").await;
    browser.press("dialog", "Restore").await;
    browser.shows("#backups .callout", "Restored shop: 2 documents").await;
    assert_eq!(node.get("/api/doc?db=shop&col=orders&id=a").await.ok()["n"], 1);
    browser.press("#backups tbody", "Delete").await;
    browser.press("dialog", "Delete").await;
    browser.shows("#backups tbody", "no backups yet").await;

    // This JettraDBVM backup contains one empty document and one truncated file.
    let old = node.dir().join("old_20251214220000.zip");
    let mut zip = zip::ZipWriter::new(std::fs::File::create(&old).unwrap());
    for (name, byte) in [("users/whole.jdb", 0xa0), ("users/broken.jdb", 0xa1)] {
        zip.start_file(name, zip::write::SimpleFileOptions::default()).unwrap();
        std::io::Write::write_all(&mut zip, &[byte]).unwrap();
    }
    zip.finish().unwrap();
    browser.fill_file("#backups input[type=file]", &old).await;
    browser.press("dialog", "Restore").await;
    browser.shows("#backups .callout.warn li", "users/broken.jdb").await;
    if with_pictures {
        browser.save_screenshots("backups-old", false).await;
    }

    browser.run("location.hash = '#/users'").await;
    browser.press("#users", "New user").await;
    browser.fill("#user-name", "eva").await;
    browser.fill("#user-roles input", "shop").await;
    browser.fill("#user-password", "short").await;
    browser.press("dialog", "Create").await;
    browser.shows("dialog .callout", "8 to 1024").await;
    browser.fill("#user-password", "evas secret").await;
    browser.press("dialog", "Create").await;
    browser.shows("#users tbody", "eva").await;
    if with_pictures {
        browser.save_screenshots("users", false).await;
    }
    assert_eq!(node.get("/api/users").await.ok()[0]["allowed_dbs"], json!(["shop"]));
    browser.press("#users tbody", "Delete").await;
    browser.press("dialog", "Delete").await;
    browser.shows("#users tbody", "no users yet").await;
    let complaints = browser.console_errors().await;
    assert!(complaints.iter().all(|line| line.contains("400")), "{complaints:#?}");
}
