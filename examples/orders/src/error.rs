//! The service's errors, and their HTTP responses.

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use jettra_client::ErrorCode;

#[derive(Debug, thiserror::Error)]
pub enum ShopError {
    #[error("{0}")]
    Invalid(&'static str),
    #[error("there is no such item")]
    UnknownItem,
    #[error("there is not enough stock")]
    SoldOut,
    #[error(transparent)]
    Database(#[from] jettra_client::Error),
}

impl IntoResponse for ShopError {
    fn into_response(self) -> Response {
        let status = match &self {
            ShopError::Invalid(_) => StatusCode::BAD_REQUEST,
            ShopError::UnknownItem => StatusCode::NOT_FOUND,
            ShopError::SoldOut => StatusCode::UNPROCESSABLE_ENTITY,
            ShopError::Database(error) => return database_failure(error).into_response(),
        };
        (status, self.to_string()).into_response()
    }
}

/// The database's own message can contain data, so it goes only to the log.
fn database_failure(error: &jettra_client::Error) -> (StatusCode, &'static str) {
    if error.is_duplicate_key() {
        return (StatusCode::CONFLICT, "an order with this id exists");
    }
    if error.code() == Some(ErrorCode::Compacted) {
        return (StatusCode::GONE, "these changes are no longer retained; list the orders again");
    }

    tracing::error!(%error, "a database call failed");
    if error.outcome_unknown() {
        (StatusCode::GATEWAY_TIMEOUT, "the change may or may not have been stored")
    } else {
        (StatusCode::SERVICE_UNAVAILABLE, "nothing was changed; try again")
    }
}
