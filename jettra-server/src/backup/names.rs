//! The names of scheduled backups: `_scheduled_<cluster tag>_<time>.zip`. Several clusters may share a folder.

use uuid::{Uuid, Version};

/// No database name begins like this.
pub const SCHEDULED: &str = "_scheduled_";
const TAG_CHARS: usize = 8;

/// The random characters of a cluster id that identify its files.
pub fn cluster_tag(cluster: &str) -> String {
    // Such an id begins with its creation time, which clusters of the same minute share.
    let is_timed = Uuid::parse_str(cluster).is_ok_and(|id| id.get_version() == Some(Version::SortRand));
    cluster.chars().skip(if is_timed { cluster.len() - TAG_CHARS } else { 0 }).take(TAG_CHARS).collect()
}

/// The cluster tag in the name of a scheduled backup.
pub fn tag_in(name: &str) -> Option<&str> {
    Some(name.strip_prefix(SCHEDULED)?.strip_suffix(".zip")?.split_once('_')?.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tag_is_the_random_part_of_an_id() {
        assert_eq!(cluster_tag("019b61a0-1111-7222-8333-4444aabbccdd"), "aabbccdd");
        assert_eq!(cluster_tag("0a1b2c3d-1111-4222-8333-4444aabbccdd"), "0a1b2c3d");
        assert_eq!(tag_in("_scheduled_0a1b2c3d_20261217214400_2.zip"), Some("0a1b2c3d"));
    }
}
