//! The ways through clients: each reads the rows of the origin, and writes back what it got.

use super::commands::Commands;
use super::sample::Sample;
use super::{ORIGIN, Outcome, UNIVERSE};
use bytes::BytesMut;
use futures::{SinkExt, TryStreamExt};
use googleapis_tonic_google_spanner_admin_database_v1::google::spanner::admin::database::v1::{
    GetDatabaseDdlRequest, database_admin_client::DatabaseAdminClient,
};
use googleapis_tonic_google_spanner_v1::google::spanner::v1::{
    self as api, spanner_client::SpannerClient,
};
use sql::{Database, Params};
use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::process::{Child, Stdio};
use std::sync::Arc;
use tokio_postgres::types::{FromSql, IsNull, ToSql, Type, to_sql_checked};
use tonic::transport::Channel;

const DATABASES: &str = "projects/p/instances/default/databases";

/// How a client writes rows.
#[derive(Clone, Copy, PartialEq)]
pub enum Writing {
    Mutations,
    Parameters,
}

pub async fn through_rust(
    sample: &Sample,
    origin: &Arc<Database>,
    copy: &Arc<Database>,
    writing: Writing,
) -> Outcome {
    for table in &sample.tables {
        for row in origin.session().execute(&sample.select(table)).await?.collect().await? {
            if writing == Writing::Mutations {
                copy.apply(vec![table.mutation(row)]).await?;
            } else {
                copy.session()
                    .execute_with(&sample.insert(table), &Params::from_iter(parameters().zip(row)))
                    .await?;
            }
        }
    }
    Ok(())
}

fn parameters() -> impl Iterator<Item = String> {
    (1..).map(|number| format!("p{number}"))
}

/// `meridian emulator`, on ports of loopback that it has chosen.
pub struct Server {
    process: Child,
    addresses: Vec<SocketAddr>,
}

impl Drop for Server {
    fn drop(&mut self) {
        // Both fail only if the process has ended.
        let _ = (self.process.kill(), self.process.wait());
    }
}

impl Server {
    pub fn start(commands: &Commands<'_>) -> Outcome<Server> {
        let words = "emulator --host-port 127.0.0.1:0 --rest-port 0 --pg-listen 127.0.0.1:0 --data";
        let process = commands
            .command(words, &[UNIVERSE])
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()?;
        let mut server = Server { process, addresses: Vec::new() };
        let mut log = BufReader::new(server.process.stderr.as_mut().ok_or("no log")?);
        let mut printed = String::new();
        // It prints the addresses of gRPC, of REST and of PostgreSQL's protocol.
        while server.addresses.len() < 3 {
            if log.read_line(&mut printed)? == 0 {
                return Err(printed.into());
            }
            server.addresses =
                printed.split([' ', ';', '\n']).filter_map(|word| word.parse().ok()).collect();
        }
        Ok(server)
    }

    async fn channel(&self) -> Outcome<Channel> {
        Ok(Channel::from_shared(format!("http://{}", self.addresses[0]))?.connect().await?)
    }

    pub async fn ddl(&self) -> Outcome<Vec<String>> {
        let request = GetDatabaseDdlRequest { database: format!("{DATABASES}/{ORIGIN}") };
        Ok(DatabaseAdminClient::new(self.channel().await?)
            .get_database_ddl(request)
            .await?
            .into_inner()
            .statements)
    }

    pub async fn through_api(&self, sample: &Sample, copy: &str, writing: Writing) -> Outcome {
        let mut client = SpannerClient::new(self.channel().await?);
        let mut open = async |name: &str| {
            let request = api::CreateSessionRequest {
                database: format!("{DATABASES}/{name}"),
                session: None,
            };
            client.create_session(request).await.map(|session| session.into_inner().name)
        };
        let (origin, session) = (open(ORIGIN).await?, open(copy).await?);
        let mode = Some(api::transaction_options::Mode::ReadWrite(Default::default()));
        let options = Some(api::TransactionOptions { mode, ..Default::default() });
        let begin = api::BeginTransactionRequest {
            session: session.clone(),
            options,
            ..Default::default()
        };
        let id = client.begin_transaction(begin).await?.into_inner().id;
        let selector = Some(api::transaction_selector::Selector::Id(id.clone()));
        let mut insert = api::ExecuteSqlRequest {
            session: session.clone(),
            transaction: Some(api::TransactionSelector { selector }),
            ..Default::default()
        };
        let mut mutations = Vec::new();
        for table in &sample.tables {
            let select = api::ExecuteSqlRequest {
                session: origin.clone(),
                sql: sample.select(table),
                ..Default::default()
            };
            let api::ResultSet { metadata, rows, .. } =
                client.execute_sql(select).await?.into_inner();
            let fields = metadata.and_then(|of| of.row_type).unwrap_or_default().fields;
            if writing == Writing::Mutations {
                let columns = fields.into_iter().map(|field| field.name).collect();
                let write =
                    api::mutation::Write { table: table.name.clone(), columns, values: rows };
                mutations.push(api::Mutation {
                    operation: Some(api::mutation::Operation::Insert(write)),
                });
                continue;
            }
            insert.sql = sample.insert(table);
            insert.param_types =
                parameters().zip(fields.into_iter().filter_map(|field| field.r#type)).collect();
            for row in rows {
                insert.params.get_or_insert_default().fields =
                    parameters().zip(row.values).collect();
                insert.seqno += 1;
                client.execute_sql(insert.clone()).await?;
            }
        }
        let transaction = Some(api::commit_request::Transaction::TransactionId(id));
        client
            .commit(api::CommitRequest { session, mutations, transaction, ..Default::default() })
            .await?;
        Ok(())
    }

    /// Uses `COPY` in a format, or else binary parameters.
    pub async fn through_port(&self, sample: &Sample, copy: &str, format: Option<&str>) -> Outcome {
        let (origin, copy) = (self.connect(ORIGIN).await?, self.connect(copy).await?);
        for table in &sample.tables {
            let Some(format) = format else {
                for row in origin.query(&sample.select(table), &[]).await? {
                    let values = (0..row.len()).map(|at| row.get::<_, Option<Binary<'_>>>(at));
                    copy.execute_raw(&sample.insert(table), values).await?;
                }
                continue;
            };
            let (name, columns) = sample.listed(table);
            let statement = |way: &str| format!("COPY {name} ({columns}) {way} (FORMAT {format})");
            let mut rows = Box::pin(origin.copy_out(&statement("TO STDOUT")).await?);
            let mut sink = Box::pin(copy.copy_in(&statement("FROM STDIN")).await?);
            while let Some(bytes) = rows.try_next().await? {
                sink.send(bytes).await?;
            }
            sink.as_mut().finish().await?;
        }
        Ok(())
    }

    async fn connect(&self, database: &str) -> Outcome<tokio_postgres::Client> {
        let url = format!("postgres://postgres@{}/{database}", self.addresses[2]);
        let (client, socket) = tokio_postgres::connect(&url, tokio_postgres::NoTls).await?;
        tokio::spawn(socket);
        Ok(client)
    }
}

/// A value of any type, as the port has sent it.
#[derive(Debug)]
struct Binary<'r>(&'r [u8]);

impl<'r> FromSql<'r> for Binary<'r> {
    fn from_sql(_: &Type, bytes: &'r [u8]) -> Outcome<Self> {
        Ok(Binary(bytes))
    }

    fn accepts(_: &Type) -> bool {
        true
    }
}

impl ToSql for Binary<'_> {
    fn to_sql(&self, _: &Type, out: &mut BytesMut) -> Outcome<IsNull> {
        out.extend_from_slice(self.0);
        Ok(IsNull::No)
    }

    fn accepts(_: &Type) -> bool {
        true
    }

    to_sql_checked!();
}
