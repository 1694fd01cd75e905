//! One random run.

use std::time::Duration;

use crate::clients::{Clients, History};
use crate::faults::{Injector, Phase, Plan, Selection};
use crate::liveness::Promptness;
use crate::runner::{self, Outcome};
use crate::upkeep::Causes;
use crate::world::{DRIVER_HOST, Rng, Settings, World};
use crate::{clients, knobs, liveness, operator, safety, upkeep};

const LONG_SECONDS: u64 = 50;
const MAX_SEARCH_RUNS: usize = 30;

/// Everything that determines a run.
#[derive(Debug, Clone)]
pub struct Run {
    pub seed: u64,
    pub selection: Selection,
    /// The length of the phase with clients and transient faults. A *short* run has none, and draws its phases.
    pub seconds: Option<u64>,
    /// The numbers of the faults to keep, in a shortened run.
    pub only: Option<Vec<usize>>,
}

impl Run {
    pub fn short(seed: u64) -> Self {
        Run { seed, selection: Selection::default(), seconds: None, only: None }
    }

    /// The same seed and kinds with every phase, unless the length is already set.
    pub fn lengthened(self) -> Self {
        Run { seconds: self.seconds.or(Some(LONG_SECONDS)), ..self }
    }

    /// Runs with one kind of fault, for the first seeds that draw three voters: the cheapest cluster that tolerates a
    /// faulty node.
    pub fn with_three_voters(kind: &str, seconds: u64) -> impl Iterator<Item = Run> {
        let first: u64 = knobs::get("SEED").unwrap_or(1);
        let seconds = Some(seconds);
        let runs = (first..).map(move |seed| Run { selection: kind.parse().unwrap(), seconds, ..Run::short(seed) });
        runs.filter(|run| run.settings().nodes == 3).take(MAX_SEARCH_RUNS)
    }

    /// The inverse of [`Run::replay_command`].
    pub fn from_knobs(seed: u64) -> Self {
        let parse_numbers = |list: String| {
            let numbers = list.split(',').filter(|number| *number != "none");
            numbers.map(|number| number.parse().expect("JETTRA_SIM_ONLY must list fault numbers")).collect()
        };
        Run {
            seed,
            selection: knobs::get("FAULTS").unwrap_or_default(),
            seconds: knobs::get("SECONDS"),
            only: knobs::get("ONLY").map(parse_numbers),
        }
    }

    /// Whether the run has a usual length, and may draw any fault.
    pub fn is_complete(&self) -> bool {
        let has_usual_length = self.seconds.is_none_or(|seconds| seconds >= LONG_SECONDS);
        self.selection.text == Selection::default().text && has_usual_length && self.only.is_none()
    }

    pub fn replay_command(&self) -> String {
        let mut words = vec![format!("JETTRA_SIM_SEED={}", self.seed)];
        if self.selection.text != Selection::default().text {
            words.push(format!("JETTRA_SIM_FAULTS={}", self.selection.text));
        }
        if let Some(seconds) = self.seconds {
            words.push(format!("JETTRA_SIM_SECONDS={seconds}"));
        }
        if let Some(only) = &self.only {
            let numbers: Vec<String> = only.iter().map(ToString::to_string).collect();
            words.push(format!("JETTRA_SIM_ONLY={}", if only.is_empty() { "none".into() } else { numbers.join(",") }));
        }

        words.push(match std::env::var("JETTRA_PLANTED_BUG") {
            Ok(bug) => format!("JETTRA_PLANTED_BUG={bug} cargo test --features jettra-server/planted-bugs"),
            Err(_) => "cargo test".to_owned(),
        });
        words.join(" ") + " --workspace --test simulation -- --ignored --nocapture manual_replay"
    }

    pub fn settings(&self) -> Settings {
        Settings::draw(&Rng::new(self.seed).fork("settings"), !self.plan().length.is_zero())
    }

    pub fn plan(&self) -> Plan {
        let rng = Rng::new(self.seed).fork("plan");
        let mut plan = match self.seconds {
            Some(seconds) => Plan::draw(&rng, &self.selection.kinds, Duration::from_secs(seconds)),
            None => Plan::draw_short(&rng, &self.selection.kinds),
        };
        if let Some(only) = &self.only {
            plan.faults.retain(|fault| only.contains(&fault.number));
        }
        plan
    }

    pub fn execute(&self) -> Outcome {
        let plan = self.plan();
        runner::execute(self.seed, self.settings(), async move |world| drive(&world, plan).await)
    }
}

async fn drive(world: &World, plan: Plan) {
    let injector = Injector::new(world, plan.faults.clone());
    // The checks must reach a node at the moment at which they aim.
    world.network().set_near(DRIVER_HOST);
    world.ledger().start();
    tokio::task::spawn_local(safety::forbid_fences(world.clone()));
    tokio::task::spawn_local(upkeep::audit_periodically(world.clone()));
    form(world, &injector).await;

    let clients = if plan.length.is_zero() { None } else { Some(clients::start(world).await) };
    tokio::task::spawn_local(safety::forbid_overlapping_leases(world.clone()));
    let background = injector.start(Phase::Background);
    let mut history = None;
    if let Some(clients) = clients {
        history = Some(survive_transient_faults(world, &injector, clients, plan.length).await);
    }
    survive_lasting_faults(world, &injector).await;

    enter(world, "checks");
    background.heal().await;
    let causes = Causes::of(plan.faults.iter().filter(|fault| fault.kind.phase != Phase::Finale));
    let checks = async { tokio::join!(safety::check(world, history), causes.check_doctors(world)) };
    liveness::with_stable_leader(world, 0, checks).await;
    upkeep::check_rest(world).await;
    causes.check_logs(world);

    enter(world, "finale");
    world.ledger().stop();
    injector.run_finales().await;
    Causes::of(&plan.faults).check_logs(world);
}

fn enter(world: &World, phase: &str) {
    world.trace().record(None, "phase", phase);
}

/// Safety must hold under any faults, so these need not leave a majority.
async fn survive_transient_faults(world: &World, injector: &Injector, clients: Clients, length: Duration) -> History {
    enter(world, "transient faults");
    let reads = tokio::task::spawn_local(safety::forbid_stale_reads(world.clone()));
    let transient = injector.start(Phase::Transient);
    tokio::time::sleep(length).await;
    transient.heal().await;

    enter(world, "recovery");
    recover(world).await;
    reads.abort();
    let history = liveness::with_stable_leader(world, 0, clients.stop()).await;
    liveness::check_large_write(world, &world.members(), Promptness::Eventually).await;
    history
}

/// Healing would rescue a cluster that waits for its faulty minority, so these faults remain during the check.
async fn survive_lasting_faults(world: &World, injector: &Injector) {
    let (lasting, conditions) = injector.start_lasting().await;
    if lasting.count() > 0 {
        enter(world, "lasting faults");
        liveness::with_stable_leader(world, lasting.count(), liveness::check_under_faults(world, &conditions)).await;
        lasting.heal().await;
        recover(world).await;
    }
}

async fn form(world: &World, injector: &Injector) {
    let faults = injector.start(Phase::Formation);
    let has_faults = faults.count() > 0;
    tokio::join!(operator::form(world), faults.finish());

    if has_faults {
        world.trace().count("formation-with-faults");
        recover(world).await;
    }
    if world.settings().autopilot {
        world.trace().count("autopilot-enabled");
        operator::enable_autopilot(world).await;
    }
    operator::hasten_upkeep(world).await;
}

/// Checks that the cluster returns to full service. All faults must just have healed.
async fn recover(world: &World) {
    let healed_at = world.now();
    operator::settle(world).await;
    liveness::check_recovery(world, healed_at).await;
}
