//! Reads the ids of an access path in portions. They include every match of the filter, and may repeat.

use std::sync::Arc;

use crate::error::Result;
use crate::query::exec::scan::entries::Step;
use crate::query::exec::scan::reader::Reader;
use crate::query::exec::scan::unordered::PathCursor;
use crate::query::optimize::access::Access;
use crate::query::optimize::candidates::Planner;

pub struct Probe {
    pub cursor: PathCursor,
}

impl Probe {
    /// A probe for each promising path that narrows the reader's scan.
    pub fn all(reader: &Arc<Reader>) -> Result<Vec<Probe>> {
        let paths = Planner::new(&*reader.source, &reader.scan).contenders()?;
        let narrowed = paths.into_iter().filter(Access::is_narrowed);
        Ok(narrowed.map(|path| Probe { cursor: PathCursor::new(reader.clone(), path) }).collect())
    }

    /// Reads up to `steps` further entries. Returns whether the path has ended.
    pub fn advance(&mut self, steps: u64, mut visit: impl FnMut(&str)) -> Result<bool> {
        for _ in 0..steps {
            match self.cursor.step()? {
                Step::Hit(hit) => visit(&hit.id),
                Step::Rejected => {}
                Step::End => return Ok(true),
            }
        }
        Ok(false)
    }
}
