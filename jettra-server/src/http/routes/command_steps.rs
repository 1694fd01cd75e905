//! `POST /api/command?steps=…`: one step of an update or a delete of any size.

use super::commands::{render, with_warning};
use crate::error::{Error, Result};
use crate::http::app::App;
use crate::http::request::Request;
use crate::http::response::Response;
use crate::service::statements::{Layout, Options};
use crate::service::steps::{self, Text};

/// `token` is `start`, or the field `next` of the previous response.
pub(super) async fn run(app: &App, request: &Request, text: Text, options: Options, token: &str) -> Result<Response> {
    if options.wants_columns || !matches!(options.layout, Layout::Json) {
        return Err(Error::bad_request("a statement in steps returns no rows: remove batch_rows, columns and format"));
    }

    let progress = match token {
        "start" => steps::start(&app.service, &request.context, text, options.strictness).await?,
        token => steps::run(&app.service, &request.context, text, token).await?,
    };

    let (mut body, index) = render(progress.summary);
    if let Some(next) = progress.next {
        body["next"] = next.into();
    }
    let response = index.into_iter().fold(Response::json(&body)?, Response::index);
    Ok(with_warning(response, progress.loses_types, &progress.warnings))
}
