//! One node: its process, and requests to it.

use std::cell::Cell;

use futures_util::FutureExt as _;
use serde_json::Value;

use super::{Answer, LIMIT, SECOND, eventually};
use crate::network::HttpRequest;
use crate::transport;
use crate::world::{Exit, FreezeGuard, Machine, World};

pub struct Node {
    pub id: String,
    pub machine: Machine,
    world: World,
    frozen: Cell<Option<FreezeGuard>>,
}

/// Sends a request. The error says why there is no response.
pub async fn send(request: HttpRequest) -> Result<Answer, String> {
    let answer = transport::send(request).await.map_err(|error| error.to_string())?;
    answer.assert_readable_error();
    Ok(answer)
}

impl Node {
    /// A node on a new machine, with further `settings`. It is not started.
    pub fn new(world: &World, id: &str, settings: &Value) -> Self {
        let machine = world.add_machine();
        machine.set("NodeID", id);
        for (key, value) in settings.as_object().unwrap() {
            machine.set(key, value.clone());
        }
        Node { id: id.to_owned(), machine, world: world.clone(), frozen: Cell::default() }
    }

    pub fn url(&self) -> String {
        self.machine.url()
    }

    /// Whether the process runs. Panics if it has failed, so that no check skips a failed node.
    pub fn is_running(&self) -> bool {
        let exit = self.machine.exited().now_or_never();
        assert!(!matches!(exit, Some(Exit::Failed(_))), "{}: {exit:?}", self.id);
        self.machine.is_running()
    }

    /// Sets a key for the next start.
    pub fn configure(&self, key: &str, value: impl Into<Value>) {
        self.machine.set(key, value);
    }

    /// Chooses another port for the next start.
    pub fn move_port(&self) {
        self.machine.set_port(self.machine.config().port + 1);
    }

    /// Starts the process without waiting for it. It may exit on request, which [`Node::ends_well`] checks.
    pub async fn launch(&self) {
        self.machine.start().await;
        self.machine.expect_exit();
    }

    /// Starts the process, and waits until it listens.
    pub async fn start(&self) {
        self.launch().await;
        eventually(LIMIT, "the node listens", async || self.try_get("/livez").await).await;
    }

    pub async fn kill(&self) {
        self.machine.kill().await;
        self.resume();
    }

    pub async fn restart(&self) {
        self.kill().await;
        self.start().await;
    }

    pub fn wipe(&self) {
        self.machine.disk().wipe();
    }

    /// Suspends the process, like SIGSTOP.
    pub fn pause(&self) {
        self.frozen.set(Some(self.machine.freeze()));
    }

    pub fn resume(&self) {
        self.frozen.set(None);
    }

    /// Waits until a node that was asked to stop has exited without an error.
    pub async fn ends_well(&self) {
        let exit = tokio::time::timeout(10 * SECOND, self.machine.exited()).await;
        assert_eq!(exit, Ok(Exit::Stopped), "{}", self.id);
    }

    pub fn request(&self, method: &str, path: &str) -> HttpRequest {
        self.world.http().request(method, format!("{}{path}", self.url())).timeout(40 * SECOND)
    }

    pub async fn try_get(&self, path: &str) -> Result<Answer, String> {
        send(self.request("GET", path)).await
    }

    pub async fn try_post(&self, path: &str, body: impl ToString) -> Result<Answer, String> {
        send(self.request("POST", path).body(body.to_string())).await
    }

    pub async fn get(&self, path: &str) -> Answer {
        self.try_get(path).await.unwrap_or_else(|error| panic!("GET {path} on {}: {error}", self.id))
    }

    pub async fn post(&self, path: &str, body: impl ToString) -> Answer {
        self.try_post(path, body).await.unwrap_or_else(|error| panic!("POST {path} on {}: {error}", self.id))
    }

    /// Waits until the node has applied every acknowledged write.
    pub async fn catch_up(&self) {
        self.get("/api/dbs").await.ok();
    }

    /// Repeats the write of a document to `shop/orders` until it is acknowledged.
    pub async fn write(&self, id: &str) {
        let path = format!("/api/doc?db=shop&col=orders&id={id}&timeout=3");
        eventually(LIMIT, "a write succeeds", async || send(self.request("PUT", &path).body("{}")).await?.success())
            .await;
    }

    /// Repeats the read of such a document until it succeeds. No attempt may deny that the document exists.
    pub async fn read(&self, id: &str) {
        eventually(LIMIT, "a read succeeds", async || {
            let response = self.try_get(&format!("/api/doc?db=shop&col=orders&id={id}")).await?;
            assert_ne!(response.status, 404, "{} does not find {id}", self.id);
            response.success()
        })
        .await;
    }

    /// Repeats the membership `call` for `node` until it succeeds.
    pub async fn change_membership(&self, call: &str, node: &Node) {
        let path = format!("/api/cluster/{call}");
        let body = serde_json::json!({ "url": node.url() });
        eventually(LIMIT, call, async || self.try_post(&path, &body).await?.success()).await;
    }

    /// Waits until the doctor has a finding that contains `what`, and returns its advice.
    pub async fn advice(&self, what: &str) -> String {
        eventually(2 * LIMIT, &format!("the doctor of {} reports {what:?}", self.id), async || {
            let diagnosis = self.try_get("/api/cluster/doctor").await?.success()?;
            let findings = diagnosis["findings"].as_array().unwrap();
            let finding = findings.iter().find(|finding| finding["what"].as_str().unwrap().contains(what));
            let finding = finding.filter(|_| diagnosis["healthy"] == false).ok_or_else(|| diagnosis.to_string())?;
            Ok(finding["next"].as_str().unwrap().to_owned())
        })
        .await
    }
}
