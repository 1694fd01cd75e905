//! `$collStats` and `$indexStats`, at the start of a command's pipeline or for the query engine.

use bson::{RawBsonRef, RawDocumentBuf};
use bytes::Bytes;
use futures_util::future::BoxFuture;

use super::report_rows::run_later_stages;
use super::{activity, statistics};
use crate::document::ValueModel;
use crate::error::Result;
use crate::mongo::decode::{self, Target};
use crate::mongo::encode::Writer;
use crate::mongo::fields::Fields;
use crate::mongo::request::{Reply, Request};
use crate::mongo::server::Server;
use crate::query::logical::{Report, ReportKind};
use crate::service::query::statistics_source::StatisticsSource;
use crate::service::{Context, Namespace};

/// Runs a pipeline that reads nothing but the statistics of its first stage.
pub async fn run(request: &Request<'_>, kind: ReportKind, options: &Fields<'_>, stages: &[u8]) -> Result<Reply> {
    let namespace @ (db, col) = &request.namespace()?;
    let rows = rows(request.server, &request.context, namespace, kind, options).await?;
    run_later_stages(request, &format!("{db}.{col}"), &rows, stages).await
}

async fn rows(
    server: &Server,
    context: &Context,
    namespace: &Namespace,
    kind: ReportKind,
    options: &Fields<'_>,
) -> Result<Vec<Bytes>> {
    match kind {
        ReportKind::Collection => Ok(vec![statistics::collection_row(server, context, namespace, options).await?]),
        ReportKind::Indexes => activity::index_rows(&server.service, context, namespace, options).await,
    }
}

impl StatisticsSource for Server {
    fn rows<'a>(
        &'a self,
        context: &'a Context,
        namespace: &'a Namespace,
        report: &'a Report,
    ) -> BoxFuture<'a, Result<Vec<Bytes>>> {
        Box::pin(async move {
            let model = self.service.cluster.state()?.value_model(&namespace.0).unwrap_or(ValueModel::Bson);
            let options = to_bson(&report.options, model)?;
            let rows = rows(self, context, namespace, report.kind, &Fields::of(&options)?).await?;

            let convert = |row: &Bytes| {
                let row = to_bson(row, ValueModel::Bson)?;
                decode::to_json(RawBsonRef::Document(&row), Target::data(model)).map(Bytes::from)
            };
            rows.iter().map(convert).collect()
        })
    }
}

fn to_bson(object: &[u8], model: ValueModel) -> Result<RawDocumentBuf> {
    let mut writer = Writer::new();
    writer.members(object, model)?;
    RawDocumentBuf::from_bytes(writer.finish()).map_err(decode::invalid)
}
