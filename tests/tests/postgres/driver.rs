//! A real driver, which sends and reads binary values.

use crate::Emulator;
use crate::support::ports::free_port;
use crate::support::servers::Servers;
use std::time::{Duration, SystemTime};
use tokio_postgres::error::SqlState;
use tokio_postgres::types::{FromSqlOwned, ToSql};
use tokio_postgres::{Client, NoTls};

async fn connect(port: u16) -> Client {
    let (client, connection) =
        tokio_postgres::connect(&format!("host=127.0.0.1 port={port} user=postgres"), NoTls)
            .await
            .expect("it connects");
    tokio::spawn(connection);
    client
}

async fn returns<T: ToSql + FromSqlOwned + PartialEq + Sync>(client: &Client, of: &str, value: T) {
    let row = client.query_one(&format!("SELECT $1::{of}"), &[&value]).await.expect(of);
    assert_eq!(row.get::<_, T>(0), value, "{of}");
}

#[tokio::test]
async fn a_value_of_each_type_returns() {
    let emulator = Emulator::start();
    let client = &connect(emulator.port).await;
    returns(client, "bool", true).await;
    returns(client, "int2", i16::MIN).await;
    returns(client, "int4", None::<i32>).await;
    returns(client, "int8", i64::MAX).await;
    returns(client, "float4", 0.1_f32).await;
    returns(client, "float8", f64::NEG_INFINITY).await;
    returns(client, "varchar", "é'\\".to_owned()).await;
    returns(client, "bytea", vec![0_u8, 255]).await;
    returns(client, "timestamptz", SystemTime::UNIX_EPOCH + Duration::from_micros(1)).await;
    returns(client, "text[]", vec![Some("{".to_owned()), None]).await;
    returns(client, "int4[]", Vec::<i32>::new()).await;
}

/// Adds one to the counter in a transaction, which it repeats after 40001.
async fn increment(client: &mut Client) {
    loop {
        let attempt = async {
            let transaction = client.transaction().await?;
            let count: i32 =
                transaction.query_one("SELECT n FROM counter WHERE id = $1", &[&1]).await?.get(0);
            transaction.execute("UPDATE counter SET n = $1 WHERE id = 1", &[&(count + 1)]).await?;
            transaction.commit().await
        };
        match attempt.await {
            Ok(()) => return,
            Err(error) => {
                assert_eq!(error.code(), Some(&SqlState::T_R_SERIALIZATION_FAILURE), "{error:?}")
            }
        }
    }
}

#[tokio::test]
async fn two_servers_lose_no_update_and_one_can_restart() {
    let flags =
        [free_port(), free_port()].map(|port| (port, format!("--pg-listen=127.0.0.1:{port}")));
    let mut servers = Servers::founded(&[&flags[0].1]);
    servers.restart(2, &[&flags[1].1]);
    let (mut first, mut second) = (connect(flags[0].0).await, connect(flags[1].0).await);
    first.batch_execute("CREATE TABLE counter (id serial PRIMARY KEY, n int); INSERT INTO counter (n) VALUES (0)").await.expect("a table");
    let work = async |client: &mut Client| {
        for _ in 0..25 {
            increment(client).await;
        }
    };
    tokio::join!(work(&mut first), work(&mut second));
    let mut ids = vec![1];
    for turn in 2..100 {
        let client = if turn % 3 == 0 { &first } else { &second };
        let row = client.query_one("INSERT INTO counter DEFAULT VALUES RETURNING id", &[]).await;
        ids.push(row.expect("a row").get::<_, i32>(0));
    }
    // Each new leader leaves a gap (K15), and a young cluster still spreads its leaders.
    let gaps = ids.windows(2).filter(|pair| pair[1] != pair[0] + 1).count();
    assert!(ids.is_sorted_by(|one, next| one < next) && gaps < 10, "G15: {ids:?}");
    first.batch_execute("CREATE TABLE log (n int)").await.expect("a table");
    for (client, n) in
        [(&first, "generate_series(-1000, -1)"), (&first, "1"), (&second, "2"), (&first, "3")]
    {
        client.batch_execute(&format!("INSERT INTO log SELECT {n}")).await.expect("rows");
    }
    let stored = first.query_one("SELECT array_agg(n) FROM log WHERE n > 0", &[]).await;
    assert_eq!(
        stored.expect("a row").get::<_, Vec<i32>>(0),
        [1, 3, 2],
        "a hidden key uses blocks (G13)"
    );
    servers.restart(2, &[&flags[1].1]);
    let row = connect(flags[1].0)
        .await
        .query_one("SELECT id, n FROM counter WHERE n > 0", &[])
        .await
        .expect("a row");
    assert_eq!((row.get(0), row.get(1)), (1, 50));
}

#[tokio::test]
async fn a_migration_commits_while_a_server_is_dead() {
    let port = free_port();
    let mut servers = Servers::founded(&[&format!("--pg-listen=127.0.0.1:{port}")]);
    let client = connect(port).await;
    client.batch_execute("CREATE TABLE t (id int PRIMARY KEY)").await.expect("a table");
    servers.kill_last();
    let migration = client.batch_execute("DROP TABLE t; CREATE TABLE t (n int PRIMARY KEY)").await;
    migration.expect("it needs only a majority");
    assert_eq!(client.execute("INSERT INTO t (n) VALUES (1)", &[]).await.expect("a row"), 1);
}

#[tokio::test]
async fn an_array_of_arrays_has_a_binary_format() {
    struct Raw(Vec<u8>);
    impl tokio_postgres::types::FromSql<'_> for Raw {
        fn from_sql(
            _: &tokio_postgres::types::Type,
            raw: &[u8],
        ) -> Result<Raw, Box<dyn std::error::Error + Sync + Send>> {
            Ok(Raw(raw.to_vec()))
        }

        fn accepts(_: &tokio_postgres::types::Type) -> bool {
            true
        }
    }
    let emulator = crate::Emulator::start();
    let sql = r#"SELECT array_agg(ARRAY[a, NULL]) FROM unnest(ARRAY['}', '"']) a"#;
    let Raw(found) = connect(emulator.port).await.query_one(sql, &[]).await.expect("a row").get(0);
    let words = |words: &[i32]| Vec::from_iter(words.iter().flat_map(|word| word.to_be_bytes()));
    let expected = [
        words(&[2, 1, 25, 2, 1, 2, 1, 1]),
        b"}".into(),
        words(&[-1, 1]),
        b"\"".into(),
        words(&[-1]),
    ];
    assert_eq!(found, expected.concat());
}
