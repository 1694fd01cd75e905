//! Clients that send linearizable and lease reads to random nodes.

use super::{Client, ClientContext, indexed, plain};

pub struct Reader {
    lane: Option<usize>,
}

impl Reader {
    pub fn of(lane: usize) -> Self {
        Reader { lane: Some(lane) }
    }

    pub fn of_cold() -> Self {
        Reader { lane: None }
    }
}

impl Client for Reader {
    async fn step(&mut self, desk: &mut ClientContext) {
        let key = desk.document(self.lane);
        let Some(target) = desk.node() else { return };
        let op = desk.read();
        if self.lane.is_some() && desk.seed.below(2) == 0 {
            indexed::read(desk, &target, key, op).await;
        } else {
            plain::call(desk, &target, key, op).await;
        }
    }
}
