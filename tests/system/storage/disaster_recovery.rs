//! Restoring after the loss of an entire cluster, and crashes during a backup or a restore.

use std::path::PathBuf;

use crate::common::{
    Acknowledged, Cluster, LIMIT, Node, Writers, eventually, member_config, process, program, run_to_end, send,
};
use serde_json::{Value, json};

use crate::requests::count;

/// Enough documents for a restore to need several batches.
const DOCUMENTS: u64 = 20_000;

async fn filled_node() -> Node {
    let node = Node::standalone(json!({ "distributed": false })).await;
    for first in (0..DOCUMENTS).step_by(2_000) {
        let documents = (first..first + 2_000).map(|n| json!({ "_id": format!("{n:05}") }));
        node.post("/api/docs?db=shop&col=c", documents.collect::<Value>()).await.ok();
    }
    node
}

fn backup_dir(node: &Node) -> PathBuf {
    node.dir().join("data/backups")
}

/// Lists the backup directory, including incomplete files.
fn files(node: &Node) -> Vec<String> {
    let entries = std::fs::read_dir(backup_dir(node)).into_iter().flatten().flatten();
    entries.map(|entry| entry.file_name().into_string().unwrap()).collect()
}

/// Backs up all databases, and returns the file name and the revision.
async fn back_up(node: &Node) -> (String, u64) {
    let made = node.send(node.request("POST", "/api/backup").timeout(LIMIT)).await.ok();
    (made["file"].as_str().unwrap().to_owned(), made["rev"].as_u64().unwrap())
}

/// Reads each collection's document count, size and digest from a backup's manifest.
fn digests(node: &Node, file: &str) -> Value {
    let mut zip = zip::ZipArchive::new(std::fs::File::open(backup_dir(node).join(file)).unwrap()).unwrap();
    let mut manifest: Value = serde_json::from_reader(zip.by_name("manifest.json").unwrap()).unwrap();
    manifest["collections"].take()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_beside_sixteen_writers_becomes_a_cluster_of_three_as_it_was_at_its_revision() {
    let elsewhere = tempfile::tempdir().unwrap();
    let old = Cluster::start(3).await;
    let writers = Writers::start(&old, 16, "drill");
    writers.wait_for_writes(200).await;
    let follower = &old.nodes[old.followers().await[0]];
    let (file, rev) = back_up(follower).await;
    writers.wait_for_writes(100).await;
    let (before, after): (Vec<_>, Vec<_>) = writers.stop().await.into_iter().partition(|write| write.rev <= rev);
    let held = digests(follower, &file);
    std::fs::copy(backup_dir(follower).join(&file), elsewhere.path().join(&file)).unwrap();
    drop(old);

    let mut new = Cluster::unregistered(|n| (n <= 3).then(|| member_config(&format!("node{n}"), n == 1))).await;
    let data = new.nodes[0].dir().join("data");
    let restore = ["restore", &file, "--data-dir", data.to_str().unwrap(), "--node-id", "node1"];
    let told = run_to_end(elsewhere.path(), &restore).await;
    assert!(told.status.success(), "{told:?}");
    for node in &mut new.nodes {
        node.start().await;
    }
    new.register(1).await;
    new.register(2).await;
    new.settled().await;

    Acknowledged::all_on_every_node(&before, &new).await;
    for node in &new.nodes {
        assert_eq!(digests(node, &back_up(node).await.0), held, "{}", node.id);
        node.get(&format!("/api/doc?db=proof&col=writes&id={}", after[0].id)).await.error("not_found");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_that_is_killed_leaves_nothing_and_those_before_it_are_whole() {
    let mut node = filled_node().await;
    back_up(&node).await;
    let is_unfinished = |node: &Node| files(node).iter().any(|name| name.ends_with(".part"));
    eventually(LIMIT, "the node is killed while it writes a backup", async || {
        let asked = tokio::spawn(send(node.request("POST", "/api/backup")));
        while !is_unfinished(&node) && !asked.is_finished() {
            tokio::task::yield_now().await;
        }
        node.kill();
        let was_hit = is_unfinished(&node);
        node.start().await;
        if was_hit { Ok(()) } else { Err("it was done before".to_owned()) }
    })
    .await;

    assert!(!is_unfinished(&node), "{:?}", files(&node));
    back_up(&node).await;
    for file in files(&node) {
        let verify = node.request("POST", &format!("/api/backup/verify?file={file}")).timeout(LIMIT);
        assert_eq!(node.send(verify).await.ok()["documents"], DOCUMENTS);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_that_is_killed_leaves_the_old_database_or_the_new_one() {
    let mut node = filled_node().await;
    let (file, _) = back_up(&node).await;
    let mut kept = 0;
    // Kill the node at the start, in the middle and near the end of the restore.
    for written in [0, DOCUMENTS / 2, DOCUMENTS] {
        let db = format!("at{written}");
        node.post(&format!("/api/doc?db={db}&col=old"), "{}").await.ok();
        let wish = json!({ "file": file, "from": "shop", "db": db }).to_string();
        // Interrupted restores from earlier rounds are still listed.
        let so_far = async || {
            let all = node.get("/api/restore").await.ok();
            all.as_array().unwrap().iter().filter(|one| one["documents"].as_u64() >= Some(written)).count()
        };
        let left = so_far().await;
        let asked = tokio::spawn(send(node.request("POST", "/api/restore").body(wish).timeout(LIMIT)));
        while !asked.is_finished() && so_far().await <= left {}
        node.restart().await;

        let was_acknowledged = asked.await.unwrap().is_ok_and(|answer| answer.status == 200);
        match (count(&node, &db, "old").await, count(&node, &db, "c").await) {
            (1, 0) if !was_acknowledged => kept += 1,
            (0, DOCUMENTS) => {}
            mixture => panic!("killed at {written} documents, there are {mixture:?} of the old and the new ones"),
        }
    }
    assert!(kept > 0, "each restore was done before its node was killed");
    eventually(2 * LIMIT, "what they have left goes by itself", async || match node.get("/api/restore").await.ok() {
        left if left == json!([]) => Ok(()),
        left => Err(left.to_string()),
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_node_starts_on_a_restore_that_was_killed_and_the_next_one_finishes_it() {
    let old = filled_node().await;
    let file = backup_dir(&old).join(back_up(&old).await.0);
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("data");
    let (workshop, identity) = (data.join(".restoring"), data.join("node.json"));
    let restore = ["restore", file.to_str().unwrap(), "--data-dir", "data", "--node-id", "new"];
    let goes_on = async || {
        let refused = run_to_end(dir.path(), &["--data-dir", "data"]).await;
        assert!(String::from_utf8_lossy(&refused.stderr).contains("is not finished"), "{refused:?}");
        let told = run_to_end(dir.path(), &restore).await;
        assert!(told.status.success() && !workshop.exists(), "{told:?}");
    };

    // Kill the restore while it writes the documents.
    eventually(LIMIT, "it is killed in its middle", async || {
        std::fs::remove_dir_all(&data).ok();
        let mut restoring = process::command(program()).current_dir(&dir).args(restore).spawn().unwrap();
        while !workshop.join("state/1").exists() && restoring.try_wait().unwrap().is_none() {
            tokio::task::yield_now().await;
        }
        restoring.kill().and_then(|()| restoring.wait()).unwrap();
        if identity.exists() { Err("it was done before".to_owned()) } else { Ok(()) }
    })
    .await;
    goes_on().await;
    // Simulate a crash while the files are moved into place. `node.json` is moved last.
    for left in [&["node.json"][..], &["node.json", "state"], &["node.json", "log"]] {
        std::fs::create_dir(&workshop).unwrap();
        left.iter().for_each(|name| std::fs::rename(data.join(name), workshop.join(name)).unwrap());
        goes_on().await;
    }
    let mut new = Node::new(dir.path(), "new", json!({ "distributed": false, "DataDir": data }));
    new.start().await;
    assert_eq!(count(&new, "shop", "c").await, DOCUMENTS);
}
