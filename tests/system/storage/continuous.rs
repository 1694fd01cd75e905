//! Continuous backup and off-site copies, against a real S3 server and a directory.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::common::{
    Acknowledged, Cluster, LIMIT, Node, SmallDisk, Writers, eventually, member_config, process, run_to_end,
};
use crate::requests::until;
use crate::s3::S3Server;

pub const URL: &str = "s3://backups/shop";

/// A running cluster with access to the bucket.
pub async fn start_cluster(size: usize, s3: &S3Server, prepare: impl Fn(&mut Node)) -> Cluster {
    let mut cluster = Cluster::unregistered(|n| (n <= size).then(|| member_config(&format!("node{n}"), n == 1))).await;
    for node in &mut cluster.nodes {
        s3.admit(node);
        prepare(node);
        node.start().await;
    }
    for place in 1..size {
        cluster.register(place).await;
    }
    cluster.settled().await;
    cluster
}

/// Waits until a full backup and the revisions up to `rev` are stored, and returns the schedule.
pub async fn archived(node: &Node, rev: u64) -> Value {
    until(node, "/api/backup/schedule", "the revision is archived", |status| {
        let is_copied = status["copies"].as_array().is_some_and(|copies| copies.contains(&status["last"]["file"]));
        status["archivedRev"].as_u64() >= Some(rev)
            && status["last"].is_object()
            && (is_copied || status["to"] == "dir")
    })
    .await
}

/// The manifest of a new full backup: a revision, and the digest of each collection at it.
pub async fn manifest(node: &Node) -> Value {
    let create = async || node.send(node.request("POST", "/api/backup").timeout(4 * LIMIT)).await.success();
    let file = eventually(4 * LIMIT, "a backup is created", create).await["file"].take();
    let path = node.dir().join("data/backups").join(file.as_str().unwrap());
    let mut zip = zip::ZipArchive::new(std::fs::File::open(&path).unwrap()).unwrap();
    std::fs::remove_file(path).unwrap();
    serde_json::from_reader(zip.by_name("manifest.json").unwrap()).unwrap()
}

async fn save(node: &Node, id: &str) -> u64 {
    node.post("/api/doc?db=shop&col=c", json!({ "_id": id, "text": "x".repeat(2_000) })).await.ok()["rev"]
        .as_u64()
        .unwrap()
}

/// The files in `dir` whose names contain `part`, sorted.
fn files(dir: &Path, part: &str) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
    let mut files: Vec<_> =
        entries.filter(|e| e.file_name().to_string_lossy().contains(part)).map(|e| e.path()).collect();
    files.sort();
    files
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs rclone"]
async fn a_cluster_is_rebuilt_from_the_bucket_at_a_revision_after_a_leader_change() {
    let (s3, root) = (S3Server::start().await, tempfile::tempdir().unwrap());
    let mut cluster = start_cluster(3, &s3, |_| ()).await;
    let first = cluster.leader().await;
    cluster.nodes[first]
        .put("/api/backup/schedule", json!({ "every": "1h", "to": URL, "continuous": true }))
        .await
        .ok();
    archived(&cluster.nodes[first], 1).await;
    let writers = Writers::start(&cluster, 1, "archive");
    writers.wait_for_writes(10).await;
    cluster.nodes[first].kill();
    let node = &cluster.nodes[cluster.leader_other_than(first).await];
    writers.wait_for_writes(10).await;
    let expected = manifest(node).await;
    writers.wait_for_writes(10).await;
    let writes = writers.stop().await;
    archived(node, writes.iter().map(|write| write.rev).max().unwrap()).await;
    drop(cluster);
    assert_eq!(files(&s3.bucket().join("shop"), ".zip").len(), 1, "the leader change needed no full backup");

    let [mut then, mut latest] = ["then", "latest"].map(|name| Node::new(root.path(), name, json!({})));
    s3.run(then.dir(), &["restore", URL, "--data-dir", "data", "--at", &expected["rev"].to_string()]).await.unwrap();
    s3.run(latest.dir(), &["restore", URL, "--data-dir", "data"]).await.unwrap();
    for node in [&mut then, &mut latest] {
        s3.admit(node);
        node.start().await;
    }
    assert_eq!(manifest(&then).await["collections"], expected["collections"]);
    Acknowledged::all_on(&writes, &latest).await;

    // The restored clusters continue the schedule in the same folder.
    archived(&latest, 1).await;
    let (restore, old) = (["restore", URL, "--data-dir", "again", "--cluster"], expected["cluster"].as_str().unwrap());
    assert!(s3.run(root.path(), &restore[..4]).await.unwrap_err().contains("--cluster"));
    s3.run(root.path(), &[&restore[..], &[old]].concat()).await.unwrap();
    s3.run(root.path(), &["backup", "remove", URL, "--cluster", old]).await.unwrap();
    let listed = s3.run(root.path(), &["backup", "inspect", URL]).await.unwrap();
    assert!(listed.contains("restorable") && !listed.contains(&old[28..]), "{listed}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs rclone"]
async fn an_outage_stops_no_write_and_an_overflowing_backlog_causes_a_full_backup() {
    let (mut s3, root) = (S3Server::start().await, tempfile::tempdir().unwrap());
    let mut node = Node::new(root.path(), "alone", json!({}));
    s3.admit(&mut node);
    node.start().await;
    node.put("/api/cluster/settings", json!({ "backupBacklogBytes": 10_000 })).await.ok();
    let policy = json!({ "every": "1h", "keep": 1, "to": URL, "continuous": true, "removeUploaded": true });
    node.put("/api/backup/schedule", policy).await.ok();
    let first = archived(&node, save(&node, "before").await).await["last"]["file"].take();

    s3.stop();
    for n in 0..10 {
        save(&node, &n.to_string()).await;
    }
    until(&node, "/api/cluster/doctor", "the outage is reported", |d| d.to_string().contains("cannot use the archive"))
        .await;
    assert!(node.metric::<f64>("jettra_backup_archive_age_seconds").await.unwrap() > 5.0);
    s3.resume().await;
    until(&node, "/api/cluster/events", "the gap is closed", |e| e.to_string().contains("from a new full backup"))
        .await;
    until(&node, "/api/cluster/doctor", "the findings end", |d| !d.to_string().contains("archive")).await;
    let last = save(&node, "after").await;
    let second = archived(&node, last).await["last"]["file"].take();
    assert_ne!(first, second);

    // The node has no copy, so it fetches one.
    until(&node, "/api/backups", "uploaded files are removed", |files| *files == json!([])).await;
    let restore = json!({ "file": second, "from": "shop", "db": "copy" });
    let output = s3.run(root.path(), &["restore", URL, "--data-dir", "new", "--at", &last.to_string()]).await.unwrap();
    assert!(output.contains("12 documents"), "{output}");
    assert_eq!(node.post("/api/restore", restore).await.ok()["documents"], 11);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_archive_in_a_directory_survives_a_crash_and_a_corrupt_segment_names_the_last_restorable_time() {
    let mut node = Node::standalone(json!({})).await;
    node.put("/api/backup/schedule", json!({ "continuous": true })).await.error("bad_request");
    node.put("/api/backup/schedule", json!({ "every": "1h", "continuous": true })).await.ok();
    archived(&node, 1).await;
    let rev = save(&node, "a").await;
    node.restart().await;
    archived(&node, rev).await;
    let last = save(&node, "b").await;
    archived(&node, last).await;
    node.kill();

    let restore = async |more: &[&str]| {
        let output = run_to_end(node.dir(), &[&["restore", "data/backups", "--data-dir"], more].concat()).await;
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };
    assert!(restore(&["all"]).await.contains("2 documents"));
    assert!(restore(&["early", "--at", "2020-01-01T00:00:00Z"]).await.contains("first restorable time"));
    let segments = files(&files(&node.dir().join("data/backups"), "_archive")[0], ".redo");
    let first_rev = |path: &Path| path.file_name().unwrap().to_str().unwrap()[..16].parse::<u64>().unwrap();
    std::fs::write(segments.iter().rfind(|path| first_rev(path) <= last).unwrap(), "garbage").unwrap();
    let error = restore(&["part"]).await;
    let time = error.split_once("the last restorable time is ").expect(&error).1.split(' ').next().unwrap();
    assert!(error.contains("corrupt") && restore(&["part", "--at", time]).await.contains("1 document "), "{error}");

    std::fs::remove_dir_all(segments[0].parent().unwrap()).unwrap();
    let error = restore(&["none"]).await;
    assert!(error.contains("is missing") && error.contains("the last restorable time"), "{error}");
    assert_eq!(run_to_end(node.dir(), &["backup", "verify", "data/backups"]).await.status.code(), Some(2));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs rclone, and root to mount a tmpfs"]
async fn backups_leave_the_disk_reserve_free_and_a_deleted_copy_is_replaced() {
    let (s3, disk, root) = (S3Server::start().await, SmallDisk::new(128), tempfile::tempdir().unwrap());
    let mut node =
        Node::new(root.path(), "alone", json!({ "DataDir": disk.path().join("data"), "DiskReserveBytes": 32 << 20 }));
    s3.admit(&mut node);
    node.start().await;
    node.put("/api/backup/schedule", json!({ "every": "1h", "to": URL })).await.ok();
    let status = until(&node, "/api/backup/schedule", "a backup is copied", |status| status["copies"].is_array()).await;
    let copy = s3.bucket().join("shop").join(status["copies"][0].as_str().unwrap());
    std::fs::remove_file(&copy).unwrap();
    eventually(2 * LIMIT, "the copy is replaced", async || copy.metadata().map_err(|e| e.to_string())).await;

    disk.fill(44 << 10);
    node.post("/api/backup", "").await.error("storage_full");
    node.post("/api/restore/upload?db=copy", "any").await.error("storage_full");
    save(&node, "a").await;
    until(&node, "/api/backups", "the uploaded file gives way", |files| *files == json!([])).await;
    assert_eq!(node.get("/api/backup/schedule").await.ok()["last"]["file"], status["copies"][0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_backlog_stays_within_its_limit_while_the_archive_hangs() {
    let node = Node::standalone(json!({})).await;
    node.put("/api/cluster/settings", json!({ "backupBacklogBytes": 10_000 })).await.ok();
    node.put("/api/backup/schedule", json!({ "every": "1h", "continuous": true })).await.ok();
    archived(&node, 1).await;
    // Reading a named pipe blocks, like a file on a mount that hangs.
    let head = files(&node.dir().join("data/backups"), "_archive")[0].join("head.json");
    let pipe = node.dir().join("pipe");
    assert!(process::command("mkfifo").arg(&pipe).status().unwrap().success());
    eventually(LIMIT, "the backlog is trimmed", async || {
        // An upload in progress may replace the pipe.
        if !head.is_symlink() {
            std::fs::remove_file(&head).ok();
            std::os::unix::fs::symlink(&pipe, &head).ok();
            for n in 0..10 {
                save(&node, &n.to_string()).await;
            }
        }
        let bytes = node.metric::<f64>("jettra_backup_backlog_bytes").await.unwrap();
        if (7_000.0..=10_000.0).contains(&bytes) { Ok(()) } else { Err(bytes.to_string()) }
    })
    .await;
}
