//! Lets a test program die in `apply`, as a bug would. A release build does not contain this module, and the server never
//! sets the hook.

use std::fmt::Debug;
use std::sync::OnceLock;

/// Receives the name of a step, `decode` or `execute`, and the command on which that step is about to work.
type Hook = fn(&str, &dyn Debug);

static HOOK: OnceLock<Hook> = OnceLock::new();

/// Makes every `apply` of this process call `hook`.
pub fn set_apply_hook(hook: Hook) {
    HOOK.get_or_init(|| hook);
}

pub(super) fn pass(step: &str, command: &dyn Debug) {
    if let Some(hook) = HOOK.get() {
        hook(step, command);
    }
}
