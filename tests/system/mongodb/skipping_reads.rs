//! A driver's reads beside a bulk writer. The simulator checks the rules for skipping, but has no MongoDB port.

use std::cell::Cell;

use bson::{Timestamp, doc};

use super::{connect, insert};
use crate::common::{Cluster, LIMIT, eventually};

#[tokio::test(flavor = "multi_thread")]
async fn a_drivers_reads_pass_a_bulk_insert_and_their_times_never_go_back() {
    let cluster = Cluster::with_mongo_ports(2).await;
    let mut writer = connect(&cluster.nodes[0]).await;
    let mut readers = [connect(&cluster.nodes[0]).await, connect(&cluster.nodes[1]).await];
    for db in ["light", "heavy"] {
        writer.run(db, insert(doc! { "_id": 1, "name": "ann" })).await.ok();
    }
    let bulk = doc! { "insert": "items", "documents": vec![doc! { "n": 1 }; 3_000] };
    let reads = [
        doc! { "find": "items", "filter": { "_id": 1 } },
        doc! { "aggregate": "items", "pipeline": [], "cursor": {} },
        doc! { "distinct": "items", "key": "name" },
    ];

    let mut latest = Timestamp { time: 0, increment: 0 };
    eventually(LIMIT, "reads skip entries on both nodes", async || {
        let is_written = Cell::new(false);
        let write = async {
            writer.run("heavy", bulk.clone()).await.ok();
            is_written.set(true);
        };
        let read = async {
            for (turn, command) in reads.iter().cycle().enumerate().take_while(|_| !is_written.get()) {
                let reply = readers[turn % 2].run("light", command.clone()).await.ok();
                let time = reply.get_timestamp("operationTime").unwrap();
                assert!(reply.to_string().contains("ann") && time >= latest, "{reply} after {latest}");
                latest = time;
            }
        };
        tokio::join!(write, read);

        for node in &cluster.nodes {
            let skips = node.metric::<u64>("jettra_reads_ahead_of_apply_total").await?;
            if skips == 0 {
                return Err("a node has skipped nothing".to_owned());
            }
        }
        Ok(())
    })
    .await;
}
