//! Liveness and truth: sound nodes serve, and the others do not claim to.

use std::time::Duration;

use futures_util::future::join_all;
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::operator;
use crate::world::{Machine, World};

/// The longest time for which a node of a sound, connected majority may fail to serve. A node that fails for longer
/// must not be ready, and no doctor may call the cluster healthy.
pub const MAX_OUTAGE: Duration = Duration::from_secs(10);

/// The time in which every member must be ready and serve once all faults have healed. It includes restarts, snapshots
/// and the replacement of an emptied member.
pub const MAX_RECOVERY: Duration = Duration::from_secs(30);

/// How long the cluster is observed under lasting faults.
const OBSERVATION: Duration = Duration::from_secs(15);
/// Some runs observe it for longer, to see leadership that moves again after each back-off.
const LONG_OBSERVATION: Duration = Duration::from_secs(60);

const PROBE_INTERVAL: Duration = Duration::from_millis(500);
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
/// Only runs with a smaller entry memory can afford a write that exceeds it.
const MAX_LARGE_WRITE_BYTES: u64 = 64 << 10;
const LARGE_WRITE_ATTEMPTS: usize = 3;
/// A large write may be proposed three times, with two reservations in between. Each step takes about one small write.
const LARGE_WRITE_STEPS: u32 = 5;
/// Less than any timeout of a call between members.
const LARGE_WRITE_MARGIN: Duration = Duration::from_millis(400);

/// The state of a machine under lasting faults.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Condition {
    /// It must serve.
    Sound,
    /// It may serve or not, and its readiness must say which.
    Impaired,
    /// Like `Impaired`, but it cannot store new entries, so the doctor must report a problem even if it serves.
    Broken,
}

/// Writes and then reads through one node.
pub async fn probe(world: &World, machine: &Machine, timeout: Duration) -> Result<(), String> {
    let url = format!("{}/api/doc?db=probe&col=probes", machine.url());
    let document = json!({ "_id": machine.name(), "at": world.time().unix_ms() });
    let written = world.http().request("POST", &url).json(&document).timeout(timeout).send().await;
    match written {
        Ok(response) if response.status < 300 => {}
        Ok(response) => return Err(format!("write: {} {}", response.status, response.text())),
        Err(error) => return Err(format!("write: {error}")),
    }

    get(world, &format!("{url}&id={}", machine.name()), timeout).await.map(drop)
}

/// The body of a successful response.
async fn get(world: &World, url: &str, timeout: Duration) -> Result<String, String> {
    match world.http().request("GET", url).timeout(timeout).send().await {
        Ok(response) if response.status == 200 => Ok(response.text()),
        Ok(response) => Err(format!("{url}: {} {:?}", response.status, response.text())),
        Err(error) => Err(format!("{url}: {error}")),
    }
}

pub async fn get_json(world: &World, machine: &Machine, path: &str) -> Option<Value> {
    let body = get(world, &format!("{}{path}", machine.url()), 2 * PROBE_TIMEOUT).await.ok()?;
    Some(serde_json::from_str(&body).unwrap())
}

pub async fn readiness(world: &World, machine: &Machine) -> Result<(), String> {
    get(world, &format!("{}/readyz", machine.url()), PROBE_TIMEOUT).await.map(drop)
}

/// Checks that every member is ready and serves within [`MAX_RECOVERY`] after `healed_at`.
pub async fn check_recovery(world: &World, healed_at: Duration) {
    let recover = async |machine: Machine| {
        loop {
            let result = match readiness(world, &machine).await {
                Ok(()) => probe(world, &machine, PROBE_TIMEOUT).await,
                unready => unready,
            };
            let Err(error) = result else { return };

            if world.now() > healed_at + MAX_RECOVERY {
                let name = machine.name();
                return world
                    .fail("recovery", format!("{name} fails {MAX_RECOVERY:?} after all faults healed: {error}"));
            }
            sleep(PROBE_INTERVAL).await;
        }
    };
    join_all(world.members().into_iter().map(recover)).await;
}

/// Runs `phase`, during which the same `faults` faults remain, and checks that leadership comes to rest.
pub async fn with_stable_leader<T>(world: &World, faults: usize, phase: impl Future<Output = T>) -> T {
    // Each fault may depose a leader, and autopilot may correct each choice of a successor. One further change may
    // still be due to the previous phase.
    let limit = (faults as u64 + 1) * if world.settings().autopilot { 2 } else { 1 };
    let began = world.now();
    let before = world.trace().total("election");
    let output = phase.await;

    let changes = world.trace().total("election") - before;
    if changes > limit {
        let message = format!("{changes} leaders were elected since {began:?}, but {faults} faults allow {limit}");
        world.fail("leader changes", message);
    }
    output
}

/// Checks a cluster whose faults remain, but leave a sound and connected majority.
pub async fn check_under_faults(world: &World, machines: &[(Machine, Condition)]) {
    let end = world.now() + if world.rng("observation").percent(10) { LONG_OBSERVATION } else { OBSERVATION };
    let outages = join_all(machines.iter().map(|(machine, _)| find_outage(world, machine, end)));
    let (outages, _) = tokio::join!(outages, request_unsafe_change(world, machines));

    // Liveness comes first: an outage of the majority also explains the failures of the other nodes.
    for ((_, condition), outage) in machines.iter().zip(&outages) {
        if let (Condition::Sound, Some(outage)) = (condition, outage) {
            return world.fail("liveness", format!("{outage}, although it belongs to a sound majority"));
        }
    }

    for ((machine, condition), outage) in machines.iter().zip(&outages) {
        if let Some(outage) = outage {
            check_outage_is_reported(world, machine, outage).await;
        } else if *condition == Condition::Broken {
            check_doctors(world, machine).await;
        }
    }

    // The cluster has had the whole observation to notice a broken member. An impaired one may respond, but slowly.
    let is_impaired = machines.iter().any(|(_, condition)| *condition == Condition::Impaired);
    let sound = machines.iter().filter(|(_, condition)| *condition == Condition::Sound);
    let sound: Vec<Machine> = sound.map(|(machine, _)| machine.clone()).collect();
    check_large_write(world, &sound, if is_impaired { Promptness::Eventually } else { Promptness::AtOnce }).await;
    join_all(sound.iter().map(|machine| check_sound_is_ready(world, machine))).await;
}

/// The fault of another member must not take a sound one out of its load balancer.
async fn check_sound_is_ready(world: &World, machine: &Machine) {
    let deadline = world.now() + MAX_OUTAGE;
    while let Err(error) = readiness(world, machine).await {
        if world.now() > deadline {
            return world.fail("truth", format!("{} belongs to a sound majority, but {error}", machine.name()));
        }
        sleep(PROBE_INTERVAL).await;
    }
}

/// Asks for the removal of a voter that the majority needs. The cluster must reject it, or it would stop serving.
async fn request_unsafe_change(world: &World, machines: &[(Machine, Condition)]) -> Option<()> {
    let rng = world.rng("unsafe change");
    sleep(rng.millis(3_000..=8_000)).await;

    let voters = operator::voters(world).await?;
    let voters_in = |wanted: Condition| -> Vec<&Machine> {
        let matching = machines.iter().filter(|(_, condition)| *condition == wanted).map(|(machine, _)| machine);
        matching.filter(|machine| voters.iter().any(|voter| voter.id() == machine.id())).collect()
    };
    let sound = voters_in(Condition::Sound);
    let broken = voters_in(Condition::Broken).len();

    // The autopilot could make the change safe meanwhile, unless it has no choice of voters.
    let is_fixed = !world.settings().autopilot || machines.len() == 3;
    if !is_fixed || broken == 0 || 2 * broken + 1 != voters.len() {
        return None;
    }

    let call = *rng.pick(&["demote", "deregister", "stop"]);
    let target = json!({ "node": rng.pick(&sound).node_id() });
    if operator::change(world, sound[0], call, target.clone()).await {
        world.fail(
            "no change costs the majority",
            format!("{call} of {target} succeeded while {broken} voters are down"),
        );
    }
    world.trace().count("unsafe-change-requested");
    Some(())
}

/// How soon a write must succeed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Promptness {
    /// Within [`MAX_OUTAGE`].
    Eventually,
    /// Without waiting for any member that is down.
    AtOnce,
}

/// Checks that a write that needs a reservation of memory succeeds on one of `machines`.
pub async fn check_large_write(world: &World, machines: &[Machine], promptness: Promptness) {
    let bytes = world.settings().limits.entry_memory;
    if bytes > MAX_LARGE_WRITE_BYTES || machines.is_empty() {
        return;
    }

    let machine = world.rng("large write").pick(machines);
    let url = format!("{}/api/doc?db=probe&col=large", machine.url());
    // An attempt that lacks memory must not use up the key.
    let is_keyed = world.rng("large write key").percent(50);
    let time_write = async |bytes: u64| {
        let document = json!({ "_id": format!("of-{bytes}"), "text": "x".repeat(bytes as usize) });
        let write = async || {
            let started = world.now();
            let mut request = world.http().request("POST", &url).json(&document).timeout(MAX_OUTAGE);
            if is_keyed {
                request = request.header("Idempotency-Key", format!("large-{bytes}-{}", started.as_millis()));
            }
            let response = request.send().await;
            response.is_ok_and(|response| response.status < 300).then(|| world.now() - started)
        };
        world.until(&format!("a write of {bytes} bytes succeeds on {}", machine.name()), MAX_OUTAGE, write).await
    };

    // An election may delay one attempt, but a wait for a member delays each.
    let mut times = Vec::new();
    for _ in 0..LARGE_WRITE_ATTEMPTS {
        let large = time_write(bytes).await;
        if promptness == Promptness::Eventually {
            return;
        }

        let small = time_write(1).await;
        if large <= LARGE_WRITE_STEPS * small + LARGE_WRITE_MARGIN {
            return world.trace().count("large-write-timed");
        }
        times.push((large, small));
    }
    let message = format!("large and small writes on {} took {times:?}", machine.name());
    world.fail("no write waits for a member that is down", message);
}

/// Probes a node until it serves after the end of the observation. Describes an outage that is too long.
async fn find_outage(world: &World, machine: &Machine, end: Duration) -> Option<String> {
    let mut served_at = world.now();

    while served_at < end {
        let sent_at = world.now();
        match probe(world, machine, PROBE_TIMEOUT).await {
            Ok(()) => served_at = world.now(),
            Err(error) if sent_at > served_at + MAX_OUTAGE => {
                return Some(format!("{} has not served for {MAX_OUTAGE:?} ({error})", machine.name()));
            }
            Err(_) => {}
        }
        sleep(PROBE_INTERVAL).await;
    }
    None
}

async fn check_outage_is_reported(world: &World, machine: &Machine, problem: &str) {
    world.trace().count("outage-examined");
    let claim = if readiness(world, machine).await.is_ok() {
        "it is ready".to_owned()
    } else if let Some(doctor) = find_unaware_doctor(world, machine).await {
        format!("the doctor of {} is healthy", doctor.name())
    } else {
        return;
    };

    // The claim is true if the node is only slow, or has just recovered.
    if probe(world, machine, MAX_OUTAGE).await.is_err() {
        world.fail("truth", format!("{problem}, but {claim}"));
    }
}

async fn check_doctors(world: &World, broken: &Machine) {
    if let Some(doctor) = find_unaware_doctor(world, broken).await {
        let name = broken.name();
        world.fail("truth", format!("{name} cannot store entries, but the doctor of {} is healthy", doctor.name()));
    }
}

/// A node whose doctor is healthy although `faulty` is a member.
async fn find_unaware_doctor(world: &World, faulty: &Machine) -> Option<Machine> {
    let verdicts = world.members().into_iter().map(async |machine| {
        let report = get_json(world, &machine, "/api/cluster/doctor").await?;
        report["healthy"].as_bool().unwrap().then_some(machine)
    });
    let doctor = join_all(verdicts).await.into_iter().flatten().next()?;

    let is_repaired = world.settings().autopilot && operator::is_removed(world, faulty).await;
    (!is_repaired).then_some(doctor)
}
