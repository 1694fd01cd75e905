//! Loads the data that a workload needs.

use crate::Result;
use crate::documents;
use crate::drivers::Driver;
use crate::workload::Workload;

/// Documents per request.
const BATCH: usize = 1000;

/// Fills the workload's collection. A collection of fixed size must be empty; the queue is filled up to `jobs`.
pub async fn run(mut driver: impl Driver, workload: Workload, jobs: u64) -> Result<()> {
    let collection = workload.collection();
    let documents: Vec<_> = match workload {
        Workload::Insert => vec![documents::numbered(0)],
        Workload::Queue => {
            driver.create_collection(collection, &["state", "priority"]).await?;
            (driver.count_new_jobs().await?..jobs).map(|_| documents::new_job()).collect()
        }
        _ => {
            let has_index = collection == Workload::Find.collection();
            driver.create_collection(collection, if has_index { &["n"] } else { &[] }).await?;
            (0..workload.documents()).map(documents::numbered).collect()
        }
    };
    for batch in documents.chunks(BATCH) {
        driver.insert_many(collection, batch).await?;
    }
    Ok(())
}
