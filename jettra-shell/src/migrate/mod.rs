//! `jettra-shell migrate`: moves the databases of a running MongoDB or JettraDB into a JettraDB cluster.
//!
//! A position in the source's change stream is saved before anything is copied. Each later event means only "this id
//! changed": the document is read again, and replaced or deleted in the target. Every step is therefore idempotent,
//! and a failure is handled by repeating it. The target is consistent only when the source is idle and the stream
//! has been drained.
//!
//! One pass compares all documents. From its start, the target's own change stream names the documents to compare
//! again, so the cutover has only the last changes left to verify.
//!
//! # Layout
//!
//! Each module uses only the modules below it.
//!
//! | module | contents |
//! |---|---|
//! | `start`, `cutover` | the first and the last phase |
//! | `verify` | verification under writes |
//! | `mirror` | keeps the target's collections, indexes and documents up to date |
//! | `check` | finds everything that cannot move |
//! | `compare`, `compare_definitions`, `compare_filters` | the comparison of both sides |
//! | `copy`, `apply`, `schema` | write a whole collection, changed documents, and definitions |
//! | `canonical` | one form for equivalent definitions |
//! | `feed`, `journal` | the source's changes with their backlog; the progress that is stored in the target |
//! | `context` | both deployments and the options |
//! | `changes`, `scan`, `write`, `catalog` | change streams, reads, writes and listings |
//! | `endpoint`, `uri`, `uri_options` | connections and retries |
//! | `scope`, `document`, `screen`, `error` | the selected namespaces, raw BSON, terminal output, errors |

mod apply;
mod canonical;
mod catalog;
mod changes;
mod check;
mod compare;
mod compare_definitions;
mod compare_filters;
mod context;
mod copy;
mod cutover;
mod document;
mod endpoint;
mod error;
mod feed;
mod journal;
mod mirror;
mod scan;
mod schema;
mod scope;
mod screen;
mod search_indexes;
mod start;
mod uri;
mod uri_options;
mod verify;
mod write;

use futures_util::FutureExt;

use self::context::Context;
use self::error::Result;
use self::journal::{Journal, Saved};
use self::mirror::Mirror;
use self::screen::Screen;
use self::verify::Verifier;
use crate::config::migration::MigrateOptions;
use crate::failure::Failure;
use crate::output::{self, Format};

/// Runs a migration, and returns the exit code.
///
/// # Errors
/// If the runtime cannot start. Other errors are printed.
pub fn run(options: &MigrateOptions) -> std::result::Result<u8, Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let screen = Screen::new();
    let result = runtime.block_on(screen.refresh_during(migrate(options, &screen).boxed_local()));
    // A thread may still be waiting for input.
    runtime.shutdown_background();

    let Err(error) = result else { return Ok(0) };
    output::print_error(&Failure::Message(error.to_string()), Format::Table);
    Ok(error.exit_code())
}

async fn migrate(options: &MigrateOptions, screen: &Screen) -> Result<()> {
    let context = &Context::connect(options, screen).boxed_local().await?;
    if options.verify {
        return verify::read_only(context).boxed_local().await;
    }

    let saved = Saved::find(context).await?;
    if options.check {
        return check::run(context, saved.as_ref(), check::Depth::Documents).boxed_local().await;
    }

    let saved = start::prepare(context, saved).boxed_local().await?;
    let journal = &Journal::claim(context, &saved).await?;
    let mut mirror = Mirror::open(context, journal, saved).boxed_local().await?;
    mirror.synchronize().boxed_local().await?;

    let mut verifier = Verifier::start(mirror).await?;
    cutover::guide(context, &mut verifier).boxed_local().await?;
    cutover::finish(context, journal, &verifier.mirror.records).boxed_local().await
}
