//! The old machines of members that have moved boot again, at URLs that are still in every node's `Peers`.

use serde_json::json;
use tokio::time::sleep;

use super::copies::{STAGED, is_fenced, is_registered, is_unharmed, rejects_writes};
use super::harness::{Cluster, Node, SECOND, Writers, simulate};
use crate::network::LinkFault;
use crate::world::World;

const OUTDATED: &str = "from before the member's move";

async fn founders(world: &World) -> Cluster {
    let cluster = Cluster::of_peers(world, 3, json!({ "BootstrapExpect": 3 }));
    cluster.start_all().await;
    cluster.settled().await;
    cluster
}

/// Moves the directory of the member at `position` to the machine of `successor`, and returns the stopped former node.
async fn move_to(cluster: &mut Cluster, position: usize, successor: Node) -> Node {
    let former = std::mem::replace(&mut cluster.nodes[position], successor);
    let successor = &cluster.nodes[position];
    former.machine.stop().await;
    successor.machine.disk().restore(&former.machine.disk().image());
    cluster.world.trace().set_diverged(former.machine.id(), true);
    cluster.world.trace().set_diverged(successor.machine.id(), false);
    successor.start().await;
    former
}

/// Like [`move_to`], with a new machine and an operator's confirmation.
async fn move_to_new_machine(cluster: &mut Cluster, position: usize, writers: Option<&Writers>) -> Node {
    let node = &cluster.nodes[position];
    let successor = Node::new(&cluster.world, &node.id, &json!({ "Peers": node.machine.config().peers }));
    let former = move_to(cluster, position, successor).await;
    cluster.nodes[(position + 1) % 3].change_membership("register", &cluster.nodes[position]).await;
    wait_for_move(cluster, position).await;

    if let Some(writers) = writers {
        writers.know(cluster);
        writers.go_on(10).await;
    }
    former
}

async fn wait_for_move(cluster: &Cluster, position: usize) {
    for node in &cluster.nodes {
        is_registered(node, &cluster.nodes[position]).await;
    }
    cluster.settled().await;
    sleep(3 * SECOND).await;
}

/// Boots `old` while the last member is down, and checks that it does not take that member's place.
async fn is_not_accepted(cluster: &Cluster, old: &Node) {
    let [observer, _, current] = &cluster.nodes[..] else { unreachable!() };
    current.kill().await;
    old.start().await;
    sleep(25 * SECOND).await;

    assert_eq!(old.get("/readyz").await.status, 503);
    is_registered(observer, current).await;
    for node in [observer, old] {
        let next = node.advice(OUTDATED).await;
        assert!(next.contains("start node3 on its current data directory"), "{next}");
    }
    assert_eq!(observer.post("/api/cluster/deregister", json!({ "url": old.url() })).await.status, 404);
}

#[test]
fn an_old_machine_does_not_displace_its_stopped_successor() {
    for has_clients in [false, true] {
        simulate(async move |world| {
            let mut cluster = founders(&world).await;
            let writers = has_clients.then(|| Writers::start(&cluster));
            let old = move_to_new_machine(&mut cluster, 2, writers.as_ref()).await;
            is_not_accepted(&cluster, &old).await;

            cluster.nodes[2].start().await;
            is_fenced(&old).await;
            cluster.settled().await;
            is_unharmed(&cluster, writers.unwrap_or_else(|| Writers::start(&cluster))).await;
        });
    }
}

#[test]
fn an_old_directory_is_not_accepted_at_a_third_url() {
    simulate(async |world| {
        let mut cluster = founders(&world).await;
        let old = move_to_new_machine(&mut cluster, 2, None).await;
        old.move_port();
        is_not_accepted(&cluster, &old).await;

        cluster.nodes[2].start().await;
        is_fenced(&old).await;
        is_unharmed(&cluster, Writers::start(&cluster)).await;
    });
}

#[test]
fn a_directory_from_between_two_moves_is_not_accepted_at_a_url_in_peers() {
    simulate(async |world| {
        let mut cluster = founders(&world).await;
        let first = move_to_new_machine(&mut cluster, 2, None).await;
        let second = move_to_new_machine(&mut cluster, 2, None).await;
        first.machine.disk().restore(&second.machine.disk().image());
        is_not_accepted(&cluster, &first).await;
    });
}

#[test]
fn a_directory_that_stopped_right_after_its_move_is_outdated_by_the_next_one() {
    simulate(async |world| {
        let mut cluster = founders(&world).await;
        let successor = Node::new(&world, "node3", &json!({ "Peers": cluster.urls() }));
        move_to(&mut cluster, 2, successor).await;
        cluster.nodes[0].change_membership("register", &cluster.nodes[2]).await;
        is_registered(&cluster.nodes[0], &cluster.nodes[2]).await;

        let second = move_to_new_machine(&mut cluster, 2, None).await;
        is_not_accepted(&cluster, &second).await;
    });
}

#[test]
fn an_old_machine_is_stopped_by_its_url() {
    simulate(async |world| {
        let mut cluster = founders(&world).await;
        let old = move_to_new_machine(&mut cluster, 2, None).await;
        is_not_accepted(&cluster, &old).await;

        let observer = &cluster.nodes[0];
        let target = json!({ "url": old.url() });
        assert_eq!(observer.post("/api/cluster/stop?dry_run=true", &target).await.ok()["allowed"], true);
        assert_eq!(observer.post("/api/cluster/stop", &target).await.ok()["status"], "stop_sent");
        old.ends_well().await;

        let member = observer.get("/api/doc?db=_system&col=_clusternodes&id=node3").await.ok();
        assert_ne!(member["placement"]["stopped"], true, "{member}");
    });
}

#[test]
fn a_current_directory_that_has_missed_its_own_move_moves_on() {
    simulate(async |world| {
        let cluster = founders(&world).await;
        let mover = &cluster.nodes[2];
        mover.machine.stop().await;
        mover.move_port();
        mover.start().await;
        sleep(2 * SECOND).await;
        let before_the_registration = mover.machine.disk().image();
        is_registered(&cluster.nodes[0], mover).await;

        mover.kill().await;
        mover.machine.disk().restore(&before_the_registration);
        mover.move_port();
        mover.start().await;
        wait_for_move(&cluster, 2).await;
    });
}

#[test]
fn a_current_directory_moves_back_and_outdates_the_one_that_it_leaves() {
    simulate(async |world| {
        let mut cluster = founders(&world).await;
        let first = move_to_new_machine(&mut cluster, 2, None).await;

        // The other two register this move.
        let second = move_to(&mut cluster, 2, first).await;
        wait_for_move(&cluster, 2).await;
        cluster.nodes[0].write("kept").await;
        is_not_accepted(&cluster, &second).await;

        // An operator can still decide that the current directory is lost.
        world.trace().set_diverged(cluster.nodes[2].machine.id(), true);
        cluster.nodes[2] = second;
        cluster.nodes[0].change_membership("register", &cluster.nodes[2]).await;
        cluster.nodes[2].read("kept").await;
        is_unharmed(&cluster, Writers::start(&cluster)).await;
    });
}

#[test]
fn the_old_machines_of_two_successive_moves_are_fenced() {
    for (is_confirmed, has_clients) in [(false, false), (false, true), (true, false), (true, true)] {
        simulate(async move |world| {
            let mut cluster = founders(&world).await;
            let writers = has_clients.then(|| Writers::start(&cluster));
            let first = move_to_new_machine(&mut cluster, 0, writers.as_ref()).await;
            let second = move_to_new_machine(&mut cluster, 1, writers.as_ref()).await;

            for old in [&first, &second] {
                for node in &cluster.nodes {
                    world.network().inject(old.machine.name(), node.machine.name(), LinkFault::Partition);
                }
                old.start().await;
            }
            sleep(25 * SECOND).await;
            rejects_writes(&first).await;
            rejects_writes(&second).await;

            // The old machines now commit a membership. Without clients, its index is higher than that of the real one.
            if is_confirmed {
                second.change_membership("register", &first).await;
                is_registered(&second, &first).await;
                second.write(STAGED).await;
                sleep(5 * SECOND).await;
            }

            world.network().heal_all();
            is_fenced(&first).await;
            is_fenced(&second).await;
            cluster.settled().await;
            is_unharmed(&cluster, writers.unwrap_or_else(|| Writers::start(&cluster))).await;
        });
    }
}
