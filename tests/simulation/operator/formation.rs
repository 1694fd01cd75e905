//! Creates a cluster in one of the documented ways.

use std::time::Duration;

use serde_json::json;

use super::settling::settle;
use crate::world::{ADMIN_PASSWORD, Machine, World};

const LOGIN_LIMIT: Duration = Duration::from_secs(60);

/// Configures and starts the machines in a random order, and returns when all are ready voters.
pub async fn form(world: &World) {
    let rng = world.rng("formation");
    let settings = world.settings();
    let mut machines = world.machines();
    let first = machines[0].clone();

    update_peers(world);
    if settings.founders {
        machines.iter().for_each(|machine| machine.set("BootstrapExpect", settings.nodes));
    } else if !settings.standalone {
        first.set("Bootstrap", true);
        // A node without peers waits until `settle` registers it.
        machines.iter().filter(|_| rng.percent(50)).for_each(|machine| machine.unset("Peers"));

        // Often the first node serves alone for a while. With `Peers`, it would wait for them.
        if rng.percent(60) {
            first.unset("Peers");
            first.start().await;
            log_in(world, &first).await;
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
    }

    rng.shuffle(&mut machines);
    for machine in &machines {
        machine.start().await;
        tokio::time::sleep(rng.millis(0..=200)).await;
    }
    log_in(world, &first).await;
    settle(world).await;

    // With `Bootstrap` and no `Peers`, an emptied node that reaches no member would create a second cluster.
    if !settings.founders {
        update_peers(world);
    }
}

/// Shortens some of the periods of the background work, so that it meets the writes and the faults of a run.
pub async fn hasten_upkeep(world: &World) {
    let rng = world.rng("upkeep");
    let mut settings = json!({});
    for (name, milliseconds) in
        [("digestCheckMs", 1_000..=3_000), ("scrubIntervalMs", 1_000..=5_000), ("recoveryWindowMs", 0..=4_000)]
    {
        if rng.percent(40) {
            settings[name] = rng.range(milliseconds).into();
        }
    }

    let url = format!("{}/api/cluster/settings", world.members()[0].url());
    let change = async || {
        let response = world.http().request("PUT", &url).json(&settings).send().await.ok()?;
        assert_ne!(response.status, 400, "{settings}: {}", response.text());
        (response.status == 200).then_some(())
    };
    if settings != json!({}) {
        world.until("the settings are changed", LOGIN_LIMIT, change).await;
        world.trace().record(None, "settings", &settings);
    }
}

/// Lists all machines in each one's `Peers`, from its next start on. An emptied or moved node finds the cluster by them.
pub fn update_peers(world: &World) {
    if world.settings().standalone {
        return;
    }

    let machines = world.members();
    let urls: Vec<String> = machines.iter().map(Machine::url).collect();
    for machine in machines {
        machine.set("Peers", urls.clone());
        machine.unset("Bootstrap");
        machine.unset("BootstrapExpect");
    }
}

/// Gets the token for all later requests. A password would cost one hash at each start of a node.
async fn log_in(world: &World, machine: &Machine) {
    let url = format!("{}/api/login", machine.url());
    let credentials = json!({ "username": "admin", "password": ADMIN_PASSWORD });

    let login = async || {
        let response = world.http().request("POST", &url).json(&credentials).send().await.ok()?;
        response.json()["token"].as_str().map(str::to_owned)
    };
    world.set_token(&world.until("the administrator can log in", LOGIN_LIMIT, login).await);
}
