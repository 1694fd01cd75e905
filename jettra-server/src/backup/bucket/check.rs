//! Tests the requests that backups need, so that a faulty setup is reported when the schedule is set.

use std::time::Duration;

use bytes::Bytes;
use tokio::time::timeout;

use super::Bucket;

/// The beginning of the name of the test file.
const NAME: &str = "_access_check_";
const CONTENT: &[u8] = b"JettraDB wrote this file to test its access. It may be deleted.\n";
/// A write, a read and a deletion.
const STEPS: u32 = 3;

impl Bucket {
    /// Writes, reads and deletes a small file within `limit`, and returns a warning for each step that fails.
    /// `suffix` keeps concurrent checks apart.
    pub async fn check_access(&self, suffix: &str, limit: Duration) -> Vec<String> {
        let name = format!("{NAME}{suffix}");
        let limit = limit / STEPS;

        if let Err(error) = self.within(limit, self.write(&name, Bytes::from_static(CONTENT))).await {
            return vec![format!("a test write failed, so backups may not be copied: {error}")];
        }

        let mut warnings = Vec::new();
        let problem = match self.within(limit, self.read(&name, 0..2 * CONTENT.len() as u64)).await {
            Ok(Some(content)) if content == CONTENT => None,
            Ok(Some(_)) => Some(format!("{}/{name} has other content than was written: check any proxy", self.url)),
            Ok(None) => Some(format!("{}/{name} was written, but is not found: check any proxy or cache", self.url)),
            Err(error) => Some(error),
        };
        warnings.extend(problem.map(|problem| format!("a test read failed, so a restore may fail: {problem}")));

        if let Err(error) = self.within(limit, self.remove(&name)).await {
            warnings.push(format!("a test deletion failed, so expired backups may remain, as does {name}: {error}"));
        }
        warnings
    }

    async fn within<T>(&self, limit: Duration, step: impl Future<Output = Result<T, String>>) -> Result<T, String> {
        timeout(limit, step).await.unwrap_or_else(|_| {
            let ms = limit.as_millis();
            Err(format!("{}: no result within {ms} ms: set the schedule again, with a longer timeout", self.url))
        })
    }
}
