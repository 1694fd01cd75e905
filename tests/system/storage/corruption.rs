//! Corruption is found before wrong data is served. The node repairs it, or names the commands that do.

use std::path::{Path, PathBuf};
use std::time::Instant;

use crate::common::{Acknowledged, Cluster, LIMIT, Node, SECOND, Writers, eventually, process, run_to_end};
use serde_json::{Value, json};

/// The index of the follower whose files are corrupted.
const VICTIM: usize = 2;

/// The outcome of starting a node on corrupt files.
#[derive(Debug)]
enum Start {
    /// The node exited with this one-line error.
    Refused(String),
    /// The node serves the same data as the other members.
    Serves,
}

/// Starts three members with documents of various sizes, some of them updated or deleted.
async fn members_with_data() -> Cluster {
    let cluster = Cluster::start_with(3, json!({})).await;
    write_some(&cluster, "first").await;
    cluster.settled().await;
    cluster
}

async fn write_some(cluster: &Cluster, run: &str) {
    let node = &cluster.nodes[0];
    for number in 0..40 {
        let document = json!({"_id": format!("{run}-{number}"), "text": "some words ".repeat(number * number)});
        node.post("/api/doc?db=shop&col=things", &document).await.ok();
    }
    for number in 0..10 {
        let path = format!("/api/doc?db=shop&col=things&id={run}-{number}");
        node.patch(&path, json!({"changed": number})).await.ok();
    }
    node.delete(&format!("/api/doc?db=shop&col=things&id={run}-3")).await.ok();
}

/// Reads all documents from `node`. `consistency` is appended to the query string.
async fn documents(node: &Node, consistency: &str) -> Result<Value, String> {
    node.try_get(&format!("/api/query?db=shop&col=things&limit=0{consistency}")).await?.success()
}

/// Repeats a read until it succeeds. Every error must be one that clients retry.
pub(super) async fn read_through_repair(node: &Node, path: &str) -> Value {
    eventually(LIMIT, "the read succeeds", async || {
        let response = node.try_get(path).await?;
        assert!(matches!(response.status, 200 | 503 | 504), "{}", response.summary());
        response.success()
    })
    .await
}

/// Starts the node at index `place`, and waits until it exits or serves the same documents as the other members.
async fn start(cluster: &mut Cluster, place: usize) -> Start {
    let expected = match cluster.nodes.len() {
        1 => None,
        _ => Some(documents(&cluster.nodes[0], "").await.unwrap()),
    };
    let before = cluster.nodes[place].log().len();
    cluster.nodes[place].launch();
    let limit = Instant::now() + LIMIT;
    loop {
        let node = &mut cluster.nodes[place];
        if node.has_ended() {
            let log = node.log();
            let said: Vec<&str> = log[before..].lines().filter(|line| line.starts_with("jettra-server: ")).collect();
            assert!(!log[before..].contains("panicked at") || !said.is_empty(), "{}", node.log_tail(30));
            assert_eq!(said.len(), 1, "one line says why: {}", node.log_tail(30));
            return Start::Refused(said[0].to_owned());
        }
        let has = documents(node, "").await;
        match (&has, &expected) {
            (Ok(has), Some(expected)) => {
                assert_eq!(has, expected, "{} serves something else", node.id);
                // Reads by id use a different code path from queries.
                for document in expected.as_array().unwrap() {
                    let id = document["_id"].as_str().unwrap();
                    let path = format!("/api/doc?db=shop&col=things&id={id}");
                    assert_eq!(&read_through_repair(node, &path).await, document);
                }
                return Start::Serves;
            }
            (Ok(_), None) => return Start::Serves,
            (Err(seen), _) => assert!(Instant::now() < limit, "neither served nor refused: {seen}"),
        }
        tokio::time::sleep(SECOND / 50).await;
    }
}

/// Flips one bit of the file and returns the original contents.
fn flip(path: &Path, at: usize, bit: u8) -> Vec<u8> {
    let whole = std::fs::read(path).unwrap();
    let mut flipped = whole.clone();
    flipped[at] ^= 1 << bit;
    std::fs::write(path, flipped).unwrap();
    whole
}

/// Many of sled's slots are free, so only this is certain to hit one in use. A slab is named after its slot size.
fn flip_every_slot(slabs: &Path) {
    for slab in std::fs::read_dir(slabs).unwrap().map(Result::unwrap) {
        let size = slab.file_name().to_str().unwrap().parse().unwrap();
        let mut bytes = std::fs::read(slab.path()).unwrap();
        bytes.iter_mut().step_by(size).for_each(|byte| *byte ^= 1);
        std::fs::write(slab.path(), bytes).unwrap();
    }
}

fn data(node: &Node) -> PathBuf {
    node.dir().join("data")
}

/// Asserts that the error names `path` and a repair command, and returns that command's arguments.
#[track_caller]
fn command_of(said: &str, path: &str) -> Vec<String> {
    assert!(said.contains(path), "{path} is not named: {said}");
    let command = said.split("jettra-server ").last().unwrap();
    assert!(command.starts_with("repair --data-dir "), "no command: {said}");
    command.split_whitespace().map(str::to_owned).collect()
}

/// Runs the server with the arguments `command`, and returns its exit code and combined output.
async fn run_named(node: &Node, command: &[String]) -> (i32, String) {
    let arguments: Vec<&str> = command.iter().map(String::as_str).collect();
    let output = run_to_end(node.dir(), &arguments).await;
    let printed = String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr);
    (output.status.code().unwrap(), printed)
}

async fn repair(node: &Node) -> (i32, String) {
    run_named(node, &["repair", "--data-dir", "data"].map(str::to_owned)).await
}

/// The offsets of the file's first, middle and last bytes.
fn places(path: &Path) -> [usize; 3] {
    let bytes = std::fs::metadata(path).unwrap().len() as usize;
    [0, bytes / 2, bytes - 1]
}

#[tokio::test(flavor = "multi_thread")]
async fn a_flipped_bit_in_a_small_file_is_found_and_put_back() {
    let mut cluster = members_with_data().await;
    let dir = data(&cluster.nodes[VICTIM]);
    cluster.addresses_stored(VICTIM).await;
    cluster.nodes[VICTIM].stop_gracefully().await;
    let durable = in_use(&dir).join("durable");
    for path in [dir.join("node.json"), dir.join("secret"), dir.join("state/CURRENT"), durable] {
        for n in 0..3 {
            let at = places(&path)[n];
            let whole = flip(&path, at, n as u8);
            if n == 0 {
                assert!(matches!(start(&mut cluster, VICTIM).await, Start::Serves), "{path:?}");
                let name = path.file_name().unwrap().to_string_lossy();
                assert!(cluster.nodes[VICTIM].log().contains(&format!("one flipped bit in {name}")));
                cluster.nodes[VICTIM].kill();
                continue;
            }
            let (code, printed) = repair(&cluster.nodes[VICTIM]).await;
            assert!(code == 0 && printed.contains("corrected"), "{printed}");
            // The repair opens the store, which advances its checkpoint marker.
            if !path.ends_with("durable") {
                assert_eq!(std::fs::read(&path).unwrap(), whole, "{path:?} is as it was");
            }
        }
    }
    // The node tolerates these: `log.acked` has two redundant slots, and `members.json` is rewritten.
    for path in [dir.join("log.acked"), dir.join("members.json")] {
        for n in 0..3 {
            flip(&path, places(&path)[n], 2);
            assert!(matches!(start(&mut cluster, VICTIM).await, Start::Serves), "{path:?}");
            cluster.nodes[VICTIM].stop_gracefully().await;
        }
    }
    let (code, printed) =
        run_named(&cluster.nodes[VICTIM], &["repair".into(), "--data-dir".into(), "data".into()]).await;
    assert!(code == 0 && !printed.contains("CORRUPT"), "{printed}");
}

/// The state directory that `state/CURRENT` points to.
fn in_use(dir: &Path) -> PathBuf {
    let current = std::fs::read_to_string(dir.join("state/CURRENT")).unwrap();
    dir.join("state").join(current.split(' ').next().unwrap())
}

/// Lists the store's files to corrupt, metadata first. Empty files have no bit to flip and are skipped.
fn store_files(dir: &Path) -> Vec<PathBuf> {
    let mut files = vec![in_use(dir).join("format")];
    for below in ["tree/metadata", "tree", DOCUMENTS[0], DOCUMENTS[1]] {
        // Each storage engine has only some of these directories.
        let Ok(entries) = std::fs::read_dir(in_use(dir).join(below)) else { continue };
        let found = entries.map(|entry| entry.unwrap().path());
        let mut found: Vec<PathBuf> =
            found.filter(|path| path.is_file() && path.metadata().unwrap().len() > 0 && !is_replaced(path)).collect();
        // The smallest data file and the two largest are a sufficient sample.
        found.sort_by_key(|path| path.metadata().unwrap().len());
        if DOCUMENTS.contains(&below) && found.len() > 3 {
            found.drain(1..found.len() - 2);
        }
        files.extend(found);
    }
    files
}

/// The engines' directories for data files. Corruption there can go undetected until the affected block is read.
const DOCUMENTS: [&str; 2] = ["tree/slabs", "tree/tables"];

/// Whether `path` is a superseded fjall manifest, which is never read again.
fn is_replaced(path: &Path) -> bool {
    let number = path.file_name().unwrap().to_str().unwrap().strip_prefix('v').and_then(|n| n.parse::<u64>().ok());
    let current = std::fs::read(path.with_file_name("current")).ok();
    let current = current.and_then(|current| Some(u64::from_le_bytes(current.get(..8)?.try_into().ok()?)));
    number.is_some() && current.is_some() && number != current
}

#[tokio::test(flavor = "multi_thread")]
async fn a_flipped_bit_in_the_state_is_found_and_the_state_is_built_again() {
    state_is_built_again("fjall").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_flipped_bit_in_a_state_of_sled_is_found_and_the_state_is_built_again() {
    state_is_built_again("sled").await;
}

async fn state_is_built_again(engine: &str) {
    let mut cluster = Cluster::start_with(3, json!({ "StorageEngine": engine })).await;
    write_some(&cluster, "first").await;
    cluster.settled().await;
    let mut found = 0;
    let mut kinds = std::collections::BTreeSet::new();
    for round in 0.. {
        // In odd rounds the node is restarted and killed, so its files are those left by a crash.
        write_some(&cluster, &format!("round-{}", round % 4)).await;
        cluster.settled().await;
        let victim = &mut cluster.nodes[VICTIM];
        victim.stop_gracefully().await;
        if round % 2 == 1 {
            assert!(matches!(start(&mut cluster, VICTIM).await, Start::Serves));
            cluster.nodes[VICTIM].kill();
        }
        let dir = data(&cluster.nodes[VICTIM]);
        let files = store_files(&dir);
        let Some(path) = files.get(round) else { break };
        for (n, at) in places(path).into_iter().enumerate() {
            if !path.exists() {
                break; // the state was set aside, and the new one has other files
            }
            match path.parent().filter(|parent| n > 0 && parent.ends_with("slabs")) {
                Some(slabs) => flip_every_slot(slabs),
                None => drop(flip(path, at, n as u8 + 1)),
            }
            let repairs = |cluster: &Cluster| cluster.nodes[VICTIM].log().matches("rebuilt its state").count();
            let before = repairs(&cluster);
            let started = start(&mut cluster, VICTIM).await;
            assert!(matches!(started, Start::Serves), "{path:?} at {at}: {started:?}");
            cluster.nodes[VICTIM].stop_gracefully().await;
            if repairs(&cluster) == before {
                // The block is unused, or no reader has needed it yet. `repair` reads everything.
                let is_read_late = DOCUMENTS.iter().any(|below| path.parent().unwrap().ends_with(below));
                assert!(is_read_late, "{path:?} at {at} went unnoticed");
                let (code, printed) = repair(&cluster.nodes[VICTIM]).await;
                assert_eq!(code, 0, "{printed}");
                if !printed.contains("set aside") {
                    continue;
                }
            }
            found += 1;
            kinds.insert(path.parent().unwrap().file_name().unwrap().to_string_lossy().into_owned());
            break;
        }
        assert!(matches!(start(&mut cluster, VICTIM).await, Start::Serves));
    }
    assert!(found >= 4 && kinds.len() >= 3, "{found} flips were found in {kinds:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_whose_log_does_not_reach_back_fetches_its_state_from_another_one() {
    let mut cluster =
        Cluster::start_with(3, json!({ "StorageEngine": "fjall", "LogRetainEntries": 20, "LogRetainBytes": 1 << 20 }))
            .await;
    for run in 0..4 {
        write_some(&cluster, &format!("run-{run}")).await;
    }
    cluster.settled().await;
    let dir = data(&cluster.nodes[VICTIM]);
    cluster.addresses_stored(VICTIM).await;
    eventually(2 * LIMIT, "the log has let go of its beginning", async || {
        write_some(&cluster, "more").await;
        let metrics = cluster.nodes[VICTIM].try_get("/metrics").await?.body;
        let first = metrics.lines().find_map(|line| line.strip_prefix("jettra_log_first_index ")).unwrap_or("0");
        match first.parse::<u64>() {
            Ok(1..) => Ok(()),
            _ => Err(format!("the first index is {first}")),
        }
    })
    .await;
    cluster.settled().await;
    cluster.nodes[VICTIM].kill();
    let manifest = in_use(&dir).join("tree/current");
    let middle = places(&manifest)[1];
    flip(&manifest, middle, 6);

    // Kill the node while it fetches the state under write load. It must start the fetch again.
    let writers = Writers::start(&cluster, 4, "meanwhile");
    let before = cluster.nodes[VICTIM].log().len();
    cluster.nodes[VICTIM].launch();
    eventually(LIMIT, "it asks for the state", async || {
        let log = cluster.nodes[VICTIM].log();
        if log[before..].contains("fetching it from another member") { Ok(()) } else { Err(log) }
    })
    .await;
    cluster.nodes[VICTIM].kill();
    assert!(matches!(start(&mut cluster, VICTIM).await, Start::Serves));
    assert!(cluster.nodes[VICTIM].log().contains("fetched the state"));
    let acknowledged = writers.stop().await;
    cluster.settled().await;
    Acknowledged::all_on_every_node(&acknowledged, &cluster).await;

    // The repaired node is a full voter: it forms a quorum with one other member.
    let other = (VICTIM + 1) % 3;
    cluster.nodes[other].kill();
    eventually(LIMIT, "two of three write", async || {
        cluster.nodes[VICTIM].try_post("/api/doc?db=shop&col=things", json!({"_id": "two"})).await?.success()
    })
    .await;
}

/// Returns the offset of the last occurrence of `needle`.
#[track_caller]
fn last_place_of(bytes: &[u8], needle: &[u8]) -> usize {
    (0..bytes.len() - needle.len())
        .rev()
        .find(|at| bytes[*at..].starts_with(needle))
        .unwrap_or_else(|| panic!("{:?} is not in {} bytes", std::str::from_utf8(needle), bytes.len()))
}

fn newest_chunk(node: &Node) -> PathBuf {
    let chunks = std::fs::read_dir(data(node).join("log")).unwrap().map(|entry| entry.unwrap().path());
    chunks.filter(|path| path.extension().is_some_and(|ext| ext == "wal")).max().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_flipped_bit_in_the_log_is_found_and_the_node_comes_back_as_a_new_member() {
    let mut cluster = members_with_data().await;
    // A node that knows no other members cannot ask them to replace it, so it exits.
    let addresses = data(&cluster.nodes[VICTIM]).join("members.json");
    let hidden = addresses.with_extension("hidden");
    for gently in [true, false] {
        write_some(&cluster, if gently { "gently" } else { "killed" }).await;
        cluster.nodes[0].post("/api/doc?db=shop&col=things", json!({"_id": "needle", "n": gently})).await.ok();
        cluster.settled().await;
        cluster.addresses_stored(VICTIM).await;
        let victim = &mut cluster.nodes[VICTIM];
        if gently {
            victim.stop_gracefully().await;
        } else {
            victim.kill();
        }
        std::fs::rename(&addresses, &hidden).unwrap();
        let chunk = newest_chunk(victim);
        let bytes = std::fs::read(&chunk).unwrap();
        let needle = last_place_of(&bytes, b"needle");
        let command = last_place_of(&bytes[..needle], b"{\"v\"");
        let flips = [
            (3, 2),               // the first record's kind: it reads as an entry of enormous length
            (3, 0),               // its kind again
            (bytes.len() / 2, 5), // somewhere in the middle
            (needle + 2, 1),      // the content of an entry that was acknowledged
            (command - 4, 6),     // its length: enormous
            (command - 1, 0),     // its length: a byte off
            (bytes.len() - 1, 7), // the last byte
        ];
        for (at, bit) in flips {
            flip(&chunk, at, bit);
            let flipped = std::fs::read(&chunk).unwrap();
            let Start::Refused(said) = start(&mut cluster, VICTIM).await else {
                panic!("byte {at} of {} went unnoticed", bytes.len())
            };
            command_of(&said, chunk.to_str().unwrap().split("data/").last().unwrap());
            assert!(chunk.exists(), "{said}");
            assert_eq!(std::fs::read(&chunk).unwrap(), flipped, "a damaged log is left as it is");
            std::fs::write(&chunk, &bytes).unwrap();
        }
        std::fs::rename(&hidden, &addresses).unwrap();
        // With the segment restored, the node serves. The trailing zeros were never acknowledged and are truncated.
        std::fs::write(&chunk, [&bytes[..], &[0; 500]].concat()).unwrap();
        assert!(matches!(start(&mut cluster, VICTIM).await, Start::Serves));
    }
    cluster.nodes[VICTIM].stop_gracefully().await;

    // Run the commands that the repair prints, verbatim.
    let chunk = newest_chunk(&cluster.nodes[VICTIM]);
    flip(&chunk, 20, 3);
    let (code, printed) = repair(&cluster.nodes[VICTIM]).await;
    assert_eq!(code, 1, "{printed}");
    let commands = printed.split("as a new member: run: ").last().unwrap().trim();
    let (first, rest) = commands.split_once("; then start the node with \"Bootstrap\": false").expect(commands);
    let (_, second) = rest.rsplit_once("run: ").expect(commands);
    shell(cluster.nodes[VICTIM].dir(), first).await;
    cluster.nodes[VICTIM].start().await;
    shell(cluster.nodes[VICTIM].dir(), second).await;
    cluster.settled().await;
    assert_eq!(documents(&cluster.nodes[VICTIM], "").await, documents(&cluster.nodes[0], "").await);
}

/// Runs `line` with `sh`, as if an operator had pasted it, and asserts that it succeeds.
async fn shell(dir: &Path, line: &str) {
    let output = process::async_command("sh").args(["-c", line]).current_dir(dir).output().await.unwrap();
    let printed = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && !printed.contains("\"error\""), "{line}: {printed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repair_refuses_what_is_no_stopped_node() {
    let node = Node::standalone(json!({})).await;
    let repair = |dir: &str| ["repair".to_owned(), "--data-dir".to_owned(), dir.to_owned()];
    for (dir, why) in [("data", "in use"), ("nowhere", "not a directory"), (".", "not a data directory")] {
        let (code, printed) = run_named(&node, &repair(dir)).await;
        assert!(code == 2 && printed.contains(why) && printed.lines().count() == 1, "{dir}: {code} {printed}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_whose_log_is_gone_is_not_started_and_not_begun_anew() {
    let mut node = Node::standalone(json!({})).await;
    node.post("/api/doc?db=shop&col=things", json!({"_id": "kept"})).await.ok();
    node.stop_gracefully().await;
    let dir = data(&node);
    // Remove more in each round. In the last, only `node.json` shows that the node had data.
    for gone in [&["log"][..], &["log", "log.acked"], &["log", "log.acked", "state"]] {
        for name in gone {
            std::fs::rename(dir.join(name), dir.join(format!("{name}.away"))).unwrap();
        }
        let repair = ["repair".to_owned(), "--data-dir".to_owned(), "data".to_owned()];
        for started in [false, true] {
            if started {
                node.launch();
                assert_eq!(node.wait_for_exit(LIMIT).await.code(), Some(2), "without {gone:?}: {}", node.log_tail(3));
                command_of(&node.log_tail(1), "log");
            }
            let (code, printed) = run_named(&node, &repair).await;
            assert!(
                code == 1 && printed.contains("acknowledged log entries cannot be read"),
                "without {gone:?}: {code} {printed}"
            );
            assert!(!printed.contains("can be started") && !printed.contains("set aside"), "{printed}");
        }
        for name in gone {
            let place = dir.join(name);
            if place.is_dir() {
                std::fs::remove_dir_all(&place).unwrap();
            }
            std::fs::rename(dir.join(format!("{name}.away")), &place).unwrap();
        }
    }
    // `recover --accept-loss` creates a new cluster from the remaining data.
    std::fs::remove_dir_all(dir.join("log")).unwrap();
    let recover = ["recover", "--accept-loss", "--apply", "data"].map(str::to_owned);
    let (code, printed) = run_named(&node, &recover).await;
    assert_eq!(code, 0, "{printed}");
    node.start().await;
    let has =
        eventually(LIMIT, "it serves", async || node.try_get("/api/doc?db=shop&col=things&id=kept").await?.success());
    assert_eq!(has.await["_id"], "kept");
}
