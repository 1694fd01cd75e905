//! One random run.

use std::time::Duration;

use crate::faults::{Fault, Injector, Phase, Selection, plan};
use crate::liveness::Promptness;
use crate::runner::{self, Outcome};
use crate::world::{DRIVER_HOST, Rng, Settings, World};
use crate::{clients, knobs, liveness, operator, safety};

const DEFAULT_SECONDS: u64 = 50;
const MAX_SEARCH_RUNS: usize = 30;

/// Everything that determines a run.
#[derive(Debug, Clone)]
pub struct Run {
    pub seed: u64,
    pub selection: Selection,
    /// The length of the phase with clients and transient faults.
    pub seconds: u64,
    /// The numbers of the faults to keep, in a shortened run.
    pub only: Option<Vec<usize>>,
}

impl Run {
    pub fn new(seed: u64) -> Self {
        Run { seed, selection: Selection::default(), seconds: DEFAULT_SECONDS, only: None }
    }

    /// Runs with one kind of fault, for the first seeds that draw three voters: the cheapest cluster that tolerates a
    /// faulty node.
    pub fn with_three_voters(kind: &str, seconds: u64) -> impl Iterator<Item = Run> {
        let first: u64 = knobs::get("SEED").unwrap_or(1);
        let runs = (first..).map(move |seed| Run { selection: kind.parse().unwrap(), seconds, ..Run::new(seed) });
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
            seconds: knobs::get("SECONDS").unwrap_or(DEFAULT_SECONDS),
            only: knobs::get("ONLY").map(parse_numbers),
        }
    }

    /// Whether the run has its usual length, and may draw any fault.
    pub fn is_complete(&self) -> bool {
        self.selection.text == Selection::default().text && self.seconds >= DEFAULT_SECONDS && self.only.is_none()
    }

    pub fn replay_command(&self) -> String {
        let mut words = vec![format!("JETTRA_SIM_SEED={}", self.seed)];
        if self.selection.text != Selection::default().text {
            words.push(format!("JETTRA_SIM_FAULTS={}", self.selection.text));
        }
        if self.seconds != DEFAULT_SECONDS {
            words.push(format!("JETTRA_SIM_SECONDS={}", self.seconds));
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
        Settings::draw(&Rng::new(self.seed).fork("settings"))
    }

    pub fn plan(&self) -> Vec<Fault> {
        let rng = Rng::new(self.seed).fork("plan");
        let mut plan = plan::draw(&rng, &self.selection.kinds, Duration::from_secs(self.seconds));
        if let Some(only) = &self.only {
            plan.retain(|fault| only.contains(&fault.number));
        }
        plan
    }

    pub fn execute(&self) -> Outcome {
        let plan = self.plan();
        let length = Duration::from_secs(self.seconds);
        runner::execute(self.seed, self.settings(), async move |world| drive(&world, plan, length).await)
    }
}

async fn drive(world: &World, plan: Vec<Fault>, length: Duration) {
    let enter = |phase: &str| world.trace().record(None, "phase", phase);
    let injector = Injector::new(world, plan);
    // The checks must reach a node at the moment at which they aim.
    world.network().set_near(DRIVER_HOST);
    world.ledger().start();
    tokio::task::spawn_local(safety::forbid_fences(world.clone()));
    form(world, &injector).await;

    // Safety must hold under any faults, so these need not leave a majority.
    let clients = clients::start(world).await;
    tokio::task::spawn_local(safety::forbid_overlapping_leases(world.clone()));
    enter("transient faults");
    let reads = tokio::task::spawn_local(safety::forbid_stale_reads(world.clone()));
    let background = injector.start(Phase::Background);
    let transient = injector.start(Phase::Transient);
    tokio::time::sleep(length).await;
    transient.heal().await;

    enter("recovery");
    recover(world).await;
    reads.abort();
    let history = liveness::with_stable_leader(world, 0, clients.stop()).await;
    liveness::check_large_write(world, &world.members(), Promptness::Eventually).await;

    // Healing would rescue a cluster that waits for its faulty minority, so these faults remain during the check.
    let (lasting, conditions) = injector.start_lasting().await;
    if lasting.count() > 0 {
        enter("lasting faults");
        liveness::with_stable_leader(world, lasting.count(), liveness::check_under_faults(world, &conditions)).await;
        lasting.heal().await;
        recover(world).await;
    }

    enter("safety checks");
    background.heal().await;
    liveness::with_stable_leader(world, 0, safety::check(world, history)).await;

    enter("finale");
    world.ledger().stop();
    injector.run_finales().await;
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
}

/// Checks that the cluster returns to full service. All faults must just have healed.
async fn recover(world: &World) {
    let healed_at = world.now();
    operator::settle(world).await;
    liveness::check_recovery(world, healed_at).await;
}
