//! Copied and rolled-back data directories fence themselves, and the original cluster continues.

use serde_json::json;
use tokio::time::sleep;

use super::harness::{Cluster, LIMIT, Node, SECOND, Writers, eventually, simulate};
use crate::network::LinkFault;

/// The id of the document that only copies receive.
pub const STAGED: &str = "staged";

/// Unstarted nodes on snapshots of the nodes at `positions`, with only each other as `Peers`.
pub fn copy_of(original: &Cluster, positions: &[usize]) -> Cluster {
    let mut copies = Cluster::unstarted(&original.world, 0, json!({}));
    for node in positions.iter().map(|position| &original.nodes[*position]) {
        let copy = copies.add(&node.id, json!({}));
        copy.machine.disk().restore(&node.machine.disk().image());
        original.world.trace().set_diverged(copy.machine.id(), true);
    }
    copies.nodes.iter().for_each(|copy| copy.configure("Peers", copies.urls()));
    copies
}

/// Runs `copies` without contact to `original` until they have registered their own URLs and written.
pub async fn diverge(original: &Cluster, copies: &Cluster) {
    for copy in &copies.nodes {
        for node in &original.nodes {
            original.world.network().inject(copy.machine.name(), node.machine.name(), LinkFault::Partition);
        }
    }
    copies.start_all().await;
    copies.confirm_moves().await;
    for copy in &copies.nodes {
        is_registered(&copies.nodes[0], copy).await;
    }
    copies.nodes[0].write(STAGED).await;
}

async fn responds_with(node: &Node, path: &str, text: &str) {
    eventually(2 * LIMIT, &format!("{path} on {} contains {text:?}", node.url()), async || {
        let body = node.try_get(path).await?.body;
        if body.contains(text) { Ok(()) } else { Err(body) }
    })
    .await;
}

pub async fn is_registered(observer: &Node, node: &Node) {
    responds_with(observer, &format!("/api/doc?db=_system&col=_clusternodes&id={}", node.id), &node.url()).await;
}

pub async fn rejects_writes(node: &Node) {
    let response = node.post("/api/doc?db=shop&col=orders&timeout=3", json!({ "_id": STAGED })).await;
    assert!(response.status >= 500, "{}", response.body);
}

pub async fn is_fenced(node: &Node) {
    let next = node.advice("is fenced").await;
    assert!(next.contains("jettra-server clone"), "{next}");
    for path in ["/readyz", "/api/dbs?consistency=local"] {
        assert_eq!(node.get(path).await.status, 503, "{path}");
    }
    rejects_writes(node).await;
}

/// Checks that the running nodes have kept their URLs and all writes, and have none of a copy's.
pub async fn is_unharmed(cluster: &Cluster, writers: Writers) {
    writers.go_on(5).await;
    for node in cluster.running() {
        is_registered(node, node).await;
        assert_eq!(node.get(&format!("/api/doc?db=shop&col=orders&id={STAGED}")).await.status, 404);
    }
    writers.verify(cluster).await;
}

#[test]
fn copies_of_any_nodes_fence_themselves_and_are_reported_while_they_run() {
    for (size, positions) in [(3, &[0, 1, 2][..]), (3, &[0, 1]), (3, &[2]), (1, &[0])] {
        simulate(async move |world| {
            let cluster = Cluster::start(&world, size).await;
            let writers = Writers::start(&cluster);
            writers.go_on(5).await;
            let copies = copy_of(&cluster, positions);
            copies.start_all().await;

            let original = &cluster.nodes[0];
            for copy in &copies.nodes {
                is_fenced(copy).await;
                original.advice(&copy.url()).await;
                responds_with(original, "/api/cluster/events", &copy.url()).await;
            }
            is_unharmed(&cluster, writers).await;

            copies.kill_all().await;
            responds_with(original, "/api/cluster/events", "is no longer in contact").await;
            responds_with(original, "/api/cluster/doctor", r#""healthy":true"#).await;

            // The fence is stored, so the copy does not become a moved node.
            cluster.kill_all().await;
            copies.nodes[0].start().await;
            is_fenced(&copies.nodes[0]).await;
        });
    }
}

#[test]
fn a_copy_that_advertises_the_url_of_its_original_is_fenced() {
    simulate(async |world| {
        let cluster = Cluster::start(&world, 3).await;
        let writers = Writers::start(&cluster);
        writers.go_on(5).await;

        let copies = copy_of(&cluster, &[0]);
        let copy = &copies.nodes[0];
        let address = copy.url();
        copy.configure("AdvertiseUrl", cluster.nodes[0].url());
        copy.configure("AllowedHosts", json!([copy.machine.name()]));
        copy.launch().await;
        sleep(SECOND).await;

        // The process has read its configuration, so this only redirects the test's requests.
        copy.configure("AdvertiseUrl", address);
        is_fenced(copy).await;
        is_unharmed(&cluster, writers).await;
    });
}

#[test]
fn copies_that_start_while_an_original_restarts_do_not_take_its_place() {
    for positions in [&[0, 1, 2][..], &[0], &[2]] {
        simulate(async move |world| {
            let cluster = Cluster::start(&world, 3).await;
            let writers = Writers::start(&cluster);
            writers.go_on(5).await;
            let copies = copy_of(&cluster, positions);
            writers.go_on(20).await;

            let restarting = &cluster.nodes[positions[0]];
            restarting.kill().await;
            copies.start_all().await;
            sleep(3 * SECOND).await;
            rejects_writes(&copies.nodes[0]).await;

            restarting.start().await;
            is_fenced(&copies.nodes[0]).await;
            is_unharmed(&cluster, writers).await;
        });
    }
}

#[test]
fn a_copied_majority_that_meets_the_original_later_is_fenced() {
    for restarts in [false, true] {
        simulate(async move |world| {
            let cluster = Cluster::start(&world, 3).await;
            sleep(2 * SECOND).await;
            let copies = copy_of(&cluster, &[0, 1]);
            diverge(&cluster, &copies).await;

            // The original has been idle, so it looks merely behind the copies.
            if restarts {
                copies.kill_all().await;
                cluster.nodes[0].kill().await;
                copies.start_all().await;
                copies.nodes[0].write(STAGED).await;
            }
            world.network().heal_all();
            sleep(5 * SECOND).await;
            if restarts {
                cluster.nodes[0].start().await;
            }

            for copy in &copies.nodes {
                is_fenced(copy).await;
                responds_with(&cluster.nodes[0], "/api/cluster/events", &copy.url()).await;
            }
            is_unharmed(&cluster, Writers::start(&cluster)).await;
        });
    }
}

#[test]
fn a_copy_that_lacks_entries_becomes_the_member_only_by_a_registration_and_stays_it() {
    simulate(async |world| {
        let mut cluster = Cluster::start(&world, 3).await;
        let copy = copy_of(&cluster, &[2]).nodes.remove(0);
        cluster.nodes[2].write("after-the-snapshot").await;
        sleep(SECOND).await;

        let former = std::mem::replace(&mut cluster.nodes[2], copy);
        former.kill().await;
        cluster.nodes[2].start().await;
        sleep(40 * SECOND).await;
        for node in [&cluster.nodes[0], &cluster.nodes[2]] {
            let next = node.advice("lacks log entries that the member has acknowledged").await;
            assert!(next.contains("start node3 on its current data directory"), "{next}");
        }

        cluster.nodes[0].change_membership("register", &cluster.nodes[2]).await;
        is_registered(&cluster.nodes[0], &cluster.nodes[2]).await;
        cluster.nodes[2].read("after-the-snapshot").await;

        former.start().await;
        is_fenced(&former).await;
        is_unharmed(&cluster, Writers::start(&cluster)).await;
    });
}

#[test]
fn a_rolled_back_founder_is_fenced_and_rejoins_once_it_is_emptied() {
    // With many writes, the founder's log is longer than that of the others.
    for writes in [0, 100] {
        simulate(async move |world| {
            let mut cluster = Cluster::start(&world, 1).await;
            let image = cluster.nodes[0].machine.disk().image();
            let peers = cluster.urls();
            for id in ["node2", "node3"] {
                cluster.add(id, json!({ "Peers": peers })).start().await;
            }
            cluster.settled().await;
            cluster.nodes[1].write("kept").await;

            let founder = &cluster.nodes[0];
            founder.kill().await;
            founder.machine.disk().restore(&image);
            world.trace().set_diverged(founder.machine.id(), true);
            cluster.impair(&[1, 2], &[0], LinkFault::RejectOpened);
            founder.start().await;
            for _ in 0..writes {
                founder.write(STAGED).await;
            }
            world.network().heal_all();

            is_fenced(founder).await;
            cluster.nodes[1].advice("rolled-back state of the data directory of node1").await;
            cluster.nodes[2].write("later").await;

            founder.kill().await;
            founder.wipe();
            founder.configure("Bootstrap", false);
            founder.configure("Peers", cluster.urls());
            founder.start().await;
            founder.read("kept").await;
            is_unharmed(&cluster, Writers::start(&cluster)).await;

            // The members now call it by a Raft id that the old state does not know.
            founder.kill().await;
            founder.machine.disk().restore(&image);
            founder.start().await;
            is_fenced(founder).await;
            cluster.nodes[2].write("last").await;
        });
    }
}

#[test]
fn a_founder_that_is_rolled_back_to_before_its_move_is_fenced() {
    simulate(async |world| {
        let mut cluster = Cluster::start(&world, 1).await;
        let image = cluster.nodes[0].machine.disk().image();
        cluster.nodes[0].move_port();
        cluster.nodes[0].restart().await;
        is_registered(&cluster.nodes[0], &cluster.nodes[0]).await;

        let peers = cluster.urls();
        for id in ["node2", "node3"] {
            cluster.add(id, json!({ "Peers": peers })).start().await;
        }
        cluster.settled().await;

        // The founder registers its URL again, at an index beyond the others' ids and membership.
        let founder = &cluster.nodes[0];
        founder.kill().await;
        founder.machine.disk().restore(&image);
        world.trace().set_diverged(founder.machine.id(), true);
        cluster.impair(&[1, 2], &[0], LinkFault::RejectOpened);
        founder.start().await;
        for _ in 0..50 {
            founder.write(STAGED).await;
        }
        is_registered(founder, founder).await;
        world.network().heal_all();

        is_fenced(founder).await;
        cluster.nodes[2].write("later").await;
    });
}

#[test]
fn a_member_whose_committed_history_the_majority_lacks_is_fenced() {
    // With many writes, the handshake cannot tell the member from one that is behind, but the leader's entries can.
    for writes in [1, 60] {
        simulate(async move |world| {
            let cluster = Cluster::start(&world, 3).await;
            let images = [0, 1].map(|position| cluster.nodes[position].machine.disk().image());
            for _ in 0..20 {
                cluster.nodes[2].write(STAGED).await;
            }
            sleep(2 * SECOND).await;
            cluster.kill_all().await;

            for (node, image) in cluster.nodes.iter().zip(&images) {
                node.machine.disk().restore(image);
                world.trace().set_diverged(node.machine.id(), true);
                node.start().await;
            }
            for _ in 0..writes {
                cluster.nodes[0].write("other").await;
            }

            cluster.nodes[2].start().await;
            is_fenced(&cluster.nodes[2]).await;
            cluster.nodes[2].kill().await;
            is_unharmed(&cluster, Writers::start(&cluster)).await;
        });
    }
}

#[test]
fn an_empty_node_at_another_url_replaces_its_namesake_only_after_a_deregistration() {
    simulate(async |world| {
        let mut cluster = Cluster::start(&world, 3).await;
        cluster.nodes[0].write("kept").await;
        let empty = Node::new(&world, "node3", &json!({ "Peers": cluster.urls() }));
        empty.start().await;

        std::mem::replace(&mut cluster.nodes[2], empty).kill().await;
        sleep(15 * SECOND).await;
        let conflict = cluster.nodes[0].post("/api/cluster/register", json!({ "url": cluster.nodes[2].url() })).await;
        assert!(conflict.status == 409 && conflict.body.contains("/api/cluster/deregister"), "{}", conflict.body);

        cluster.nodes[0].post("/api/cluster/deregister", json!({ "node": "node3" })).await.ok();
        cluster.nodes[2].read("kept").await;
        cluster.settled().await;
    });
}
