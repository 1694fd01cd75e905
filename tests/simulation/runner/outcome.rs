//! The result of a run.

use std::time::Duration;

use crate::knobs;
use crate::world::{Event, Failure, Recording};

const TIMELINE_LINES: usize = 80;

/// Events that occur every second on a healthy node.
const ROUTINE_EVENTS: [&str; 4] = ["traffic", "burst", "checkpoint", "purge"];

pub struct Outcome {
    pub recording: Recording,
    /// The simulated time.
    pub elapsed: Duration,
}

impl Outcome {
    pub fn failure(&self) -> Option<&Failure> {
        self.recording.failure.as_ref()
    }

    /// The last notable events, or all events if `JETTRA_SIM_LOG` is set.
    pub fn timeline(&self) -> String {
        let mut events: Vec<&Event> = self.recording.events.iter().collect();
        if knobs::get::<String>("LOG").is_none() {
            events.retain(|event| !ROUTINE_EVENTS.contains(&event.kind));
            events.drain(..events.len().saturating_sub(TIMELINE_LINES));
        }

        let lines: Vec<String> = events.iter().map(ToString::to_string).collect();
        format!(
            "timeline until {:.3?} ({} of {} events; JETTRA_SIM_LOG=jettra_server=info shows all, with the logs):\n{}",
            self.elapsed,
            lines.len(),
            self.recording.events.len(),
            lines.join("\n")
        )
    }
}
