//! A cluster under load, and the checks that the membership tests share.

use serde_json::{Value, json};

use crate::scenarios::harness::{Answer, Cluster, LIMIT, Node, Writers, eventually, send};
use crate::world::World;

/// A cluster with clients that write continuously and record the acknowledged writes.
pub struct Story {
    pub cluster: Cluster,
    pub writers: Writers,
}

impl Story {
    /// Starts a cluster with the members `node1` … `node<size>`, and its writers.
    pub async fn of(world: &World, size: usize) -> Self {
        let cluster = Cluster::start(world, size).await;
        let writers = Writers::start(&cluster);
        writers.go_on(1).await;
        Story { cluster, writers }
    }

    /// Returns the node named `id`. Panics if there is none.
    pub fn node(&self, id: &str) -> &Node {
        self.cluster.nodes.iter().find(|node| node.id == id).expect("a node of this name")
    }

    /// Starts a node that does not belong to a cluster yet.
    pub async fn newcomer(&mut self, id: &str) -> &Node {
        self.newcomer_with(id, json!({})).await
    }

    /// Like [`Story::newcomer`], with additional settings.
    pub async fn newcomer_with(&mut self, id: &str, settings: Value) -> &Node {
        self.cluster.add(id, settings).start().await;
        self.writers.know(&self.cluster);
        self.node(id)
    }

    /// Starts a new node and registers it.
    pub async fn newcomer_joins(&mut self, id: &str) {
        self.newcomer(id).await;
        let answer = act(self.leader().await, "register", json!({ "url": self.node(id).url() })).await.ok();
        assert_eq!(answer["status"], "registered", "{answer}");
    }

    /// Kills and forgets a node.
    pub async fn forget(&mut self, id: &str) {
        self.node(id).kill().await;
        self.cluster.nodes.retain(|node| node.id != id);
        self.writers.know(&self.cluster);
    }

    /// Returns the current leader.
    pub async fn leader(&self) -> &Node {
        &self.cluster.nodes[self.cluster.leader().await]
    }

    /// Returns a running member that is not the leader.
    pub async fn follower(&self) -> &Node {
        &self.cluster.nodes[self.cluster.followers().await[0]]
    }

    /// Returns the name of a running member that is neither the leader nor `id`.
    pub async fn follower_but(&self, id: &str) -> String {
        let followers = self.cluster.followers().await;
        let mut names = followers.into_iter().map(|place| self.cluster.nodes[place].id.clone());
        names.find(|name| name != id).expect("another one")
    }

    /// Waits until all running members show exactly these members and agree on one leader, then until more writes succeed.
    /// Members are written as `node1 ACTIVE`, `node2 PAUSED`, `node3 ACTIVE joining` or `node4 ACTIVE replica`.
    pub async fn stands(&self, members: &[&str]) {
        self.stands_besides(members, &[]).await;
    }

    /// Like [`Story::stands`], but does not query the nodes in `apart`, which run under a member's name without
    /// being members.
    pub async fn stands_besides(&self, members: &[impl AsRef<str> + std::fmt::Debug], apart: &[&str]) {
        let members: Vec<&str> = members.iter().map(AsRef::as_ref).collect();
        let names: Vec<&str> = members
            .iter()
            .map(|member| member.split(' ').next().unwrap())
            .filter(|name| !apart.contains(name))
            .collect();
        let members = format!("{members:?}");
        eventually(LIMIT, &format!("every member shows {members}"), async || {
            let mut first: Option<Vec<Value>> = None;
            for node in names.iter().map(|name| self.node(name)).filter(|node| node.is_running()) {
                let shown = documents(node).await?;
                let seen = format!("{:?}", shown.iter().map(in_short).collect::<Vec<_>>());
                if seen != members {
                    return Err(format!("{} shows {seen}", node.id));
                }
                if first.as_ref().is_some_and(|first| *first != shown) {
                    return Err(format!("{} differs: {shown:?} and {first:?}", node.id));
                }
                let leaders: Vec<_> = shown.iter().filter(|doc| doc["role"] == "LEADER").collect();
                let view = node.try_get("/api/cluster").await?.success()?;
                let [leader] = &leaders[..] else { return Err(format!("{} shows leaders {leaders:?}", node.id)) };
                if view["leaderId"] != leader["_id"] {
                    return Err(format!("{} shows {leader} leading, and {view}", node.id));
                }
                // `/readyz` takes the leader's name and URL from the Raft membership, which must agree with the documents.
                let ready = node.try_get("/readyz").await?.body;
                let (id, url) = (leader["_id"].as_str().unwrap(), leader["url"].as_str().unwrap());
                if !ready.contains(&format!("leader: {id} at {url}\n")) {
                    return Err(format!("{} says {ready:?}, {id} leads at {url}", node.id));
                }
                first = Some(shown);
            }
            Ok(())
        })
        .await;
        self.writers.go_on(10).await;
    }

    /// Whether node `at` has a member document for `id`.
    pub async fn knows(&self, at: &str, id: &str) -> bool {
        documents(self.node(at)).await.is_ok_and(|docs| docs.iter().any(|doc| doc["_id"] == id))
    }

    /// Stops writing, and checks that every running node has every acknowledged write at its revision.
    pub async fn ends(self) {
        self.writers.verify(&self.cluster).await;
    }

    /// Sends the request of a `curl` command that a node has suggested, and returns the response.
    pub async fn paste(&self, command: &str) -> Value {
        let arguments = command.strip_prefix("curl -X POST ").and_then(|rest| rest.strip_suffix('\''));
        let (url, body) = arguments.and_then(|rest| rest.split_once(" -d '")).expect(command);
        send(self.cluster.world.http().request("POST", url).body(body.to_owned())).await.unwrap().ok()
    }
}

/// Reads a node's local copy of `_clusternodes`.
pub async fn documents(node: &Node) -> Result<Vec<Value>, String> {
    let answer = node.try_get("/api/query?db=_system&col=_clusternodes&consistency=local").await?.success()?;
    Ok(answer.as_array().expect("an array").clone())
}

/// Reads a node's local copy of the document of member `id`.
pub async fn document(node: &Node, id: &str) -> Result<Value, String> {
    let found = documents(node).await?.into_iter().find(|doc| doc["_id"] == id);
    found.ok_or_else(|| format!("{} has no document of {id}", node.id))
}

/// Summarizes a member document in the format that [`Story::stands`] takes.
fn in_short(doc: &Value) -> String {
    let part = match doc["voter"].as_bool() {
        Some(true) => "",
        Some(false) if doc["replica"] == true => " replica",
        Some(false) => " learner",
        None => " joining",
    };
    format!("{} {}{part}", doc["_id"].as_str().unwrap(), doc["status"].as_str().unwrap())
}

/// Sends a cluster request as a dry run and then for real, asserts that the two agree, and returns the real response.
pub async fn act(at: &Node, call: &str, body: Value) -> Answer {
    let term = async || at.get("/api/cluster").await.ok()["term"].clone();
    let before = term().await;
    // Retry the dry run if it failed because of an election.
    let plan = eventually(LIMIT, "there is a plan", async || {
        let plan = at.try_post(&format!("/api/cluster/{call}?dry_run=true"), &body).await?;
        let is_none = plan.status != 200 && ["no_leader", "timeout", "unavailable"].contains(&&*plan.error_code());
        if is_none && term().await != before { Err(plan.summary()) } else { Ok(plan) }
    })
    .await;
    let deed = at.post(&format!("/api/cluster/{call}"), &body).await;
    // Skip the comparison if the term changed, because another leader may decide differently. A node that was asked to
    // stop itself may no longer respond.
    let after = at.try_get("/api/cluster").await.and_then(|answer| answer.success());
    if after.is_ok_and(|view| view["term"] != before) {
        return deed;
    }
    agree(call, &plan, &deed);
    deed
}

#[track_caller]
fn agree(call: &str, plan: &Answer, deed: &Answer) {
    let both = format!("{call}: planned {}, then answered {}", plan.summary(), deed.summary());
    if plan.status != 200 {
        let code = |answer: &Answer| answer.error_code();
        assert_eq!(code(plan), code(deed), "{both}");
        return;
    }
    let plan = plan.ok();
    for key in ["voters", "active", "majority", "failureTolerance"] {
        assert!(plan["before"][key].is_u64() && plan["after"][key].is_u64(), "{both}");
    }
    if plan["allowed"] == true {
        assert_eq!(deed.status, 200, "{both}");
        return;
    }
    assert_ne!(deed.status, 200, "{both}");
    let error = deed.error(&deed.error_code());
    let message = error["message"].as_str().unwrap();
    assert!(message.contains(plan["reason"].as_str().unwrap()), "{both}");
    for key in ["before", "after", "next"] {
        assert!(error[key].is_null() || timeless(&error[key]) == timeless(&plan[key]), "{key} of {both}");
    }
}

/// Masks the durations after "unreachable for", which grow between the dry run and the real request.
fn timeless(said: &Value) -> Value {
    let Some(text) = said.as_str() else { return said.clone() };
    let mut parts = text.split("unreachable for ");
    let first = parts.next().unwrap_or_default().to_owned();
    let rest = parts.map(|part| part.trim_start_matches(|c: char| c.is_ascii_digit()));
    rest.fold(first, |text, rest| text + "unreachable for …" + rest).into()
}

/// Extracts the suggested command from a message, from `curl` to its closing quote.
#[track_caller]
pub fn command_in(text: &str) -> &str {
    let from = text.find("curl ").unwrap_or_else(|| panic!("no command in {text:?}"));
    let command = &text[from..];
    command.rfind("}'").map_or(command, |end| &command[..end + 2])
}

/// Waits until a new node reports that it is waiting to be registered.
pub async fn waits(node: &Node) {
    eventually(LIMIT, "the node waits to be registered", async || {
        let ready = node.try_get("/readyz").await?;
        if ready.body.contains("to be registered") { Ok(()) } else { Err(ready.summary()) }
    })
    .await;
}

/// Waits until a node reports that it was removed from the cluster.
pub async fn says_removed(node: &Node) {
    eventually(LIMIT, "the node says that it was removed", async || {
        let (ready, read) = (node.try_get("/readyz").await?, node.try_get("/api/query?db=proof&col=writes").await?);
        let says = ready.status == 503 && ready.body.contains("removed") && read.body.contains("was removed");
        if says { Ok(()) } else { Err(format!("{}; {}", ready.summary(), read.summary())) }
    })
    .await;
}
