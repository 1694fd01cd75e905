//! The requests that a node serves while its `apply` is stalled.

use std::time::Duration;

use serde_json::json;
use tokio::time::sleep;

use super::cases::{self, GET, Names, PUT, READS, Request, UNRELATED_WRITE};
use super::linearizable::CHECK;
use crate::scenarios::harness::{Cluster, Node, SECOND, send, simulate};
use crate::world::{ADMIN_PASSWORD, World};

const STALL_MS: u64 = 1_000;
/// Ample for a write to be committed on every node.
const COMMIT_TIME: Duration = Duration::from_millis(100);

async fn start(world: &World) -> (Cluster, Names) {
    let cluster = Cluster::start(world, 3).await;
    let names = Names { db: "shop".to_owned(), new: "first".to_owned() };
    cases::create(&cluster, &names, "json").await;
    PUT.run(&cluster.nodes[0], &names).await;
    (cluster, names)
}

/// Runs `check` once `write` is committed, and a second before `node` applies it.
async fn behind(cluster: &Cluster, node: &Node, names: &Names, write: Request, check: impl Future<Output = ()>) {
    cases::catch_up(cluster).await;
    node.machine.disk().set_apply_delay(Some(STALL_MS..=STALL_MS));
    tokio::join!(write.run(&cluster.nodes[0], names), async {
        sleep(COMMIT_TIME).await;
        node.machine.disk().set_apply_delay(None);
        check.await;
    });
}

async fn applied_index(node: &Node) -> u64 {
    node.get("/api/dbs?consistency=local").await.number("x-jettra-index")
}

/// Whether the response reflects an index that its node has still not applied.
async fn skips(read: Request, node: &Node, names: &Names) -> bool {
    read.run(node, names).await.number("x-jettra-index") > applied_index(node).await
}

#[test]
fn reads_do_not_wait_for_writes_to_other_documents() {
    simulate(async |world| {
        let (cluster, names) = start(&world).await;
        let other_collection = Request::Statement("db.dropped.insertOne({})");
        let other_id = Request::Statement("db.a.updateOne({_id: 'y'}, {$inc: {n: 1}})");

        for node in &cluster.nodes[..2] {
            for (write, reads) in
                [(UNRELATED_WRITE, &READS[..]), (other_collection, &READS[..]), (other_id, &[GET][..])]
            {
                behind(&cluster, node, &names, write, async {
                    for read in reads {
                        assert!(skips(*read, node, &names).await, "{read:?} waits for {write:?} on {}", node.id);
                    }
                })
                .await;
            }
        }
    });
}

async fn log_in(node: &Node) -> String {
    let login = node.post("/api/login", json!({ "username": "admin", "password": ADMIN_PASSWORD })).await;
    login.ok()["token"].as_str().unwrap().to_owned()
}

#[test]
fn reads_do_not_wait_for_logins_or_for_the_definitions_of_other_databases() {
    simulate(async |world| {
        let (cluster, names) = start(&world).await;
        let node = &cluster.nodes[1];
        let other = Names { db: "other".to_owned(), new: String::new() };
        let changes = [
            "db.created.insertOne({})",
            "db.created.createIndex({k: 1})",
            "db.created.renameCollection('renamed')",
            "db.renamed.drop()",
        ];

        behind(&cluster, node, &names, UNRELATED_WRITE, async {
            log_in(&cluster.nodes[0]).await;
            for change in changes {
                Request::Statement(change).run(&cluster.nodes[0], &other).await;
            }

            let before = applied_index(node).await;
            for read in READS {
                assert!(skips(read, node, &names).await, "{read:?}");
            }
            assert_eq!(applied_index(node).await, before);
        })
        .await;
    });
}

#[test]
fn a_query_waits_for_the_index_builds_of_only_its_own_collections() {
    simulate(async |world| {
        let (cluster, names) = start(&world).await;
        let leader = &cluster.nodes[0];
        let node = &cluster.nodes[1];
        // The command that creates the index cannot build it over so much data.
        for id in 0..3 {
            leader
                .post("/api/doc?db=shop&col=c", json!({ "_id": id.to_string(), "pad": "x".repeat(1 << 20) }))
                .await
                .ok();
        }
        cases::catch_up(&cluster).await;

        // The leader delays the step, so that the follower applies the creation without it.
        leader.machine.disk().set_apply_delay(Some(STALL_MS..=STALL_MS));
        tokio::join!(Request::Statement("db.c.createIndex({t: 'text'})").run(leader, &names), async {
            sleep(5 * COMMIT_TIME).await;
            leader.machine.disk().set_apply_delay(None);
            node.machine.disk().set_apply_delay(Some(STALL_MS..=STALL_MS));
        });

        for read in [Request::Statement("db.a.find()"), Request::Http("GET", "/api/doc?db=@db&col=c&id=x", "")] {
            assert!(skips(read, node, &names).await, "{read:?}");
        }
        let search = send(Request::Statement("db.c.find({$text: {$search: 'x'}})").to(node, &names, "")).await.unwrap();
        if search.status != 200 {
            world.fail(CHECK, format!("the index is not ready after its creation: {}", search.summary()));
        }
    });
}

#[test]
fn a_token_expires_by_the_time_of_the_entries_that_a_read_has_skipped() {
    const LIFETIME_MS: i64 = 15 * 60_000;

    simulate(async |world| {
        let (cluster, names) = start(&world).await;
        let token = log_in(&cluster.nodes[0]).await;

        // By all clocks, the token then has five seconds left.
        let shift_ms = LIFETIME_MS - 20_000;
        cluster.nodes.iter().for_each(|node| node.machine.shift_clock(shift_ms));
        sleep(15 * SECOND).await;

        // A lead of less than ten seconds is tolerated, so the leader stamps the next write with a time after the expiry.
        let node = &cluster.nodes[cluster.followers().await[1]];
        cluster.nodes[cluster.leader().await].machine.shift_clock(shift_ms + 8_000);
        let status = async || {
            send(GET.to(node, &names, "&consistency=local").header("authorization", &token)).await.unwrap().status
        };

        behind(&cluster, node, &names, UNRELATED_WRITE, async {
            // An earlier use of the token would renew it, and the node would learn the time from that forwarded write.
            assert!(skips(GET, node, &names).await);
            if status().await != 401 {
                world.fail(CHECK, "a token outlives the time that its node has reported");
            }
        })
        .await;
    });
}

#[test]
fn reads_of_more_than_documents_wait_for_every_entry() {
    simulate(async |world| {
        let (cluster, names) = start(&world).await;
        let node = &cluster.nodes[1];
        let paths = [
            "/api/versions?db=@db&col=a&id=x",
            "/api/query?db=_system&col=_clusternodes",
            "/api/query?db=@db&col=a&explain=true",
        ];

        for path in paths {
            behind(&cluster, node, &names, UNRELATED_WRITE, async {
                let before = applied_index(node).await;
                Request::Http("GET", path, "").run(node, &names).await;
                assert!(applied_index(node).await > before, "{path}");
            })
            .await;
        }
    });
}

#[test]
fn a_page_and_a_watch_continue_from_a_revision_that_is_not_applied_yet() {
    simulate(async |world| {
        let (cluster, names) = start(&world).await;
        let node = &cluster.nodes[1];

        for consistency in ["linearizable", "local"] {
            behind(&cluster, node, &names, UNRELATED_WRITE, async {
                let first = node.get("/api/query?db=shop&col=a&limit=1").await;
                assert!(first.number("x-jettra-index") > applied_index(node).await);
                let rev = first.number("x-jettra-rev");
                let next = first.header("x-jettra-next").unwrap();

                let page = format!("/api/query?db=shop&col=a&limit=1&at={rev}&after={next}&consistency={consistency}");
                let watch = format!("/api/watch?db=shop&col=a&from={rev}&consistency={consistency}");
                let (second, stream) = tokio::join!(node.get(&page), node.request("GET", &watch).stream());
                assert_eq!(second.ok()[0]["_id"], "y");

                let mut stream = stream.unwrap();
                assert_eq!(stream.status, 200);
                let later = Names { db: names.db.clone(), new: consistency.to_owned() };
                PUT.run(node, &later).await;
                let mut events = String::new();
                while !events.contains(&later.new) {
                    events += &String::from_utf8_lossy(&stream.chunk().await.unwrap().unwrap());
                }
                assert_eq!(events.matches(r#""v":"#).count(), 1, "{events}");
            })
            .await;
        }
    });
}
