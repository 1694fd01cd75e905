//! Writes that exceed the limits of replication. Other faults then hit requests that were cut to size.

use std::time::Duration;

use futures_util::future::join_all;
use serde_json::json;

use super::injection::Injection;

const TIMEOUT: Duration = Duration::from_secs(10);
const SIZES_KIB: [&[usize]; 5] = [&[400; 5], &[400; 5], &[70, 70, 600, 600, 70], &[70, 1_200, 70], &[4_300]];

/// Concurrent documents that together exceed the first limit of an append request, 1 MiB. Sometimes one alone exceeds it,
/// or the 4 MiB of a read from the log.
pub async fn large_writes(cx: &Injection) -> Option<()> {
    // Every later snapshot carries these documents, so a run has them once.
    if cx.shared.has_large_writes.replace(true) {
        return None;
    }
    let sizes = *cx.rng.pick(&SIZES_KIB);
    cx.announce(format!("{sizes:?} KiB"));

    let write = async |(number, kib): (usize, &usize)| {
        let url = format!("{}/api/doc?db=large&col=large", cx.victim.url());
        let document = json!({ "_id": number.to_string(), "text": "x".repeat(kib << 10) });
        if cx
            .world
            .http()
            .request("POST", url)
            .json(&document)
            .timeout(TIMEOUT)
            .send()
            .await
            .is_ok_and(|r| r.status < 300)
        {
            cx.world.trace().record(Some(cx.victim.id()), "large-write", kib);
        }
    };
    join_all(sizes.iter().enumerate().map(write)).await;
    Some(())
}
