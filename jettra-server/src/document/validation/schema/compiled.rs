//! The library's validator, and the stack on which the library runs.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::OnceLock;

use jsonschema::{Draft, PatternOptions};
use parking_lot::Mutex;
use serde_json::Value;

use super::changes::NOT_COMPILED;
use super::metered::{self, MeteredJson};
use crate::document::libraries;
use crate::error::{Error, Result};

/// The maximum compiled size of one regular expression in a schema, in bytes.
pub(super) const MAX_PATTERN_BYTES: usize = 1 << 20;
/// The validator's maximum stack use per subschema that it enters for one value. References can form chains of thousands of
/// subschemas, and a chain can restart at each level of the document.
pub(super) const STACK_PER_LINK: usize = if cfg!(debug_assertions) { 4 << 10 } else { 1 << 10 };
/// The maximum stack use per object or array of a schema while it is compiled or dropped.
pub(super) const STACK_PER_PART: usize = 16 * STACK_PER_LINK;

pub(super) type Validator = jsonschema::Validator<MeteredJson>;

/// Runs `work` with at least `bytes` of stack. Unused stack pages take no physical memory.
fn with_stack<T>(bytes: usize, work: impl FnOnce() -> T) -> T {
    let bytes = bytes + 256 * STACK_PER_LINK;
    stacker::maybe_grow(bytes, bytes, work)
}

/// Runs `work` with at least `stack` bytes. If the library panics on a schema, it does so on every node alike, and it
/// shares no state with the caller. So the panic becomes the answer.
pub(super) fn call_library<T>(stack: usize, work: impl FnOnce() -> Result<T>) -> Result<T> {
    with_stack(stack, || catch_unwind(AssertUnwindSafe(work)))
        .unwrap_or_else(|_| Err(Error::bad_request("the schema cannot be evaluated: simplify its references")))
}

/// A schema that is compiled at its first use.
#[derive(Debug)]
pub(super) struct Compiled {
    /// Compiling consumes it.
    source: Mutex<Value>,
    validator: OnceLock<Result<Validator>>,
    /// The stack for compiling. Dropping recurses just as deeply.
    stack: usize,
}

impl Compiled {
    pub fn new(source: Value, stack: usize) -> Compiled {
        Compiled { source: Mutex::new(source), validator: OnceLock::new(), stack }
    }

    /// # Errors
    /// `bad_request` if the schema is invalid or refers to an external schema.
    pub fn validator(&self) -> Result<&Validator> {
        let build = || {
            // Use the regex engine with linear-time matching.
            let options = jsonschema::options_for::<MeteredJson>()
                .with_draft(Draft::Draft202012)
                .with_pattern_options(PatternOptions::regex().size_limit(MAX_PATTERN_BYTES))
                .with_content_media_type("application/json", metered::is_json);
            let source = self.source.lock().take();
            options.build(&source).map_err(|e| Error::bad_request(format!("the schema is none that is taken: {e}")))
        };
        let validator = self.validator.get_or_init(|| call_library(self.stack, build)).as_ref();
        validator.map_err(Error::clone).inspect_err(|_| libraries::note_schema_change(Some(NOT_COMPILED)))
    }
}

impl Drop for Compiled {
    fn drop(&mut self) {
        with_stack(self.stack, || drop(self.validator.take()));
    }
}
