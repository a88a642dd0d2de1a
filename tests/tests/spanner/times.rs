//! Intervals and nanoseconds as parameters and results.

use crate::plain::{SHOP, TwoDatabases, connect, query, session};
use googleapis_tonic_google_spanner_v1::google::spanner::v1::{ExecuteSqlRequest, Type, TypeCode};
use prost_types::value::Kind;
use prost_types::{Struct, Value};

#[tokio::test]
async fn intervals_and_nanoseconds_keep_their_types_and_digits() {
    use TypeCode::{Interval, Timestamp};
    let emulator = TwoDatabases::start();
    let mut client = connect(emulator.port).await;
    let session = session(&mut client, SHOP).await;
    let text = |text: &str| Value { kind: Some(Kind::StringValue(text.into())) };
    let fine = "2020-01-02T03:04:05.12345678Z";
    let cut = "2020-01-02T03:04:05.123456Z";
    for (sql, code, given, expected) in [
        ("SELECT @p * 2", Interval, "P1Y-2DT0.000000001S", "P2Y-4DT0.000000002S"),
        ("SELECT @p", Timestamp, fine, fine),
        ("SELECT @p - INTERVAL 780 NANOSECOND", Timestamp, fine, cut),
        ("SELECT @p FROM (SELECT COUNT(*) FROM t)", Timestamp, fine, fine),
    ] {
        let of = Type { code: code as i32, ..Type::default() };
        let request = ExecuteSqlRequest {
            params: Some(Struct { fields: [("p".to_owned(), text(given))].into() }),
            param_types: [("p".to_owned(), of.clone())].into(),
            ..query(&session, sql)
        };
        let result = client.execute_sql(request).await.expect(sql).into_inner();
        let columns = result.metadata.and_then(|metadata| metadata.row_type).expect(sql);
        assert_eq!(columns.fields[0].r#type, Some(of), "{sql}");
        assert_eq!(result.rows[0].values, [text(expected)], "{sql}");
    }
}
