//! Clients that keep writing during a scenario, and check afterwards that each acknowledged write was applied once.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use serde_json::json;
use tokio::task::{JoinHandle, spawn_local};

use super::{Cluster, LIMIT, SECOND, eventually, send};
use crate::world::World;

const WRITERS: usize = 2;
const PAUSE: Duration = Duration::from_millis(150);

pub struct Writers {
    shared: Rc<Shared>,
    tasks: Vec<JoinHandle<()>>,
}

struct Shared {
    world: World,
    urls: RefCell<Vec<String>>,
    /// The id and the revision of each acknowledged write.
    acknowledged: RefCell<Vec<(String, u64)>>,
}

impl Writers {
    pub fn start(cluster: &Cluster) -> Self {
        let urls = RefCell::new(cluster.urls());
        let shared = Rc::new(Shared { world: cluster.world.clone(), urls, acknowledged: RefCell::default() });
        let tasks = (0..WRITERS).map(|writer| spawn_local(shared.clone().keep_writing(writer))).collect();
        Writers { shared, tasks }
    }

    /// Gives the writers the current URLs of the nodes.
    pub fn know(&self, cluster: &Cluster) {
        self.shared.urls.replace(cluster.urls());
    }

    /// Waits until `more` further writes are acknowledged.
    pub async fn go_on(&self, more: usize) {
        let count = || self.shared.acknowledged.borrow().len();
        let goal = count() + more;
        self.shared.world.until("writes continue", LIMIT, async || (count() >= goal).then_some(())).await;
    }

    /// Stops writing, and checks that every running node has each document at its acknowledged revision.
    pub async fn verify(self, cluster: &Cluster) {
        self.tasks.iter().for_each(JoinHandle::abort);
        let acknowledged = self.shared.acknowledged.take();
        let newest = acknowledged.iter().map(|(_, rev)| rev).max().expect("nothing was written");

        for node in cluster.running() {
            let count = format!("/api/count?db=proof&col=writes&consistency=local&min_index={newest}");
            eventually(LIMIT, "a node has caught up", async || node.try_get(&count).await?.success()).await;

            for (id, rev) in &acknowledged {
                let answer = node.get(&format!("/api/doc?db=proof&col=writes&id={id}&consistency=local")).await;
                assert_eq!(answer.status, 200, "{id} of revision {rev} is lost on {}", node.id);
                assert_eq!(answer.header("etag"), Some(format!("\"{rev}\"")), "{id} on {}", node.id);
            }
        }
    }
}

impl Shared {
    /// Writes one document after the other. A failed write is retried on the next node, with the same key.
    async fn keep_writing(self: Rc<Self>, writer: usize) {
        let mut node = writer;
        let mut number = 0;
        loop {
            let id = format!("{writer}-{number}");
            let urls = self.urls.borrow().clone();
            let url = format!("{}/api/doc?db=proof&col=writes", urls[node % urls.len()]);
            let request = self.world.http().request("POST", url).header("idempotency-key", &id).timeout(2 * SECOND);

            match send(request.json(&json!({ "_id": id }))).await.and_then(|answer| answer.success()) {
                Ok(saved) => {
                    assert_eq!(saved["id"], id.as_str());
                    self.acknowledged.borrow_mut().push((id, saved["rev"].as_u64().unwrap()));
                    number += 1;
                }
                Err(_) => node += 1,
            }
            tokio::time::sleep(PAUSE).await;
        }
    }
}
