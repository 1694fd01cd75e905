//! What a node serves while its `apply` stands still.

use std::time::Duration;

use tokio::time::sleep;

use super::cases::{self, GET, Names, PUT, READS, Request, UNRELATED_WRITE};
use crate::scenarios::harness::{Cluster, Node, simulate};
use crate::world::World;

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
