//! Looks up the index that the field `hint` names.

use crate::dialect::command::Hint;
use crate::error::Result;
use crate::mongo::fields::Fields;
use crate::mongo::request::Request;
use crate::service::Namespace;
use crate::service::catalog::indexes;

pub async fn hinted_index(request: &Request<'_>, namespace: &Namespace, fields: &Fields<'_>) -> Result<Hint> {
    if let Some(hint) = Hint::built_in(fields)? {
        return Ok(hint);
    }
    let indexes = indexes::for_hints(request.service, &request.context, namespace).await?;
    Hint::secondary(fields, &indexes)
}
