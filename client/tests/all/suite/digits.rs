//! Decimal numbers keep their digits, or are refused.

use client::api::*;
use client::types::BigDecimal;
use std::sync::Arc;

const TINY: &str = "0.0000000004";

#[derive(Debug, PartialEq, FromRow, ToRow)]
struct Price {
    amount: BigDecimal,
}

fn number(text: &str) -> BigDecimal {
    text.parse().expect(text)
}

pub async fn a_numeric_refuses_a_tenth_digit(db: Arc<Database>) {
    db.exec("CREATE TABLE prices (amount NUMERIC) PRIMARY KEY (amount)").await.unwrap();
    db.insert("prices", [Price { amount: number("0.000000000000") }]).await.unwrap();
    let tiny = number(TINY);
    let refusals = [
        db.upsert("prices", [Price { amount: tiny.clone() }]).await,
        db.get::<Price>("prices", &tiny).await.map(drop),
        db.delete("prices", [&tiny]).await,
        db.delete_keys("prices", ..tiny.clone()).await.map(drop),
    ];
    for refusal in refusals {
        assert!(refusal.is_err_and(|error| error.message().contains(TINY)));
    }

    let uses = |amount: &BigDecimal| {
        [
            ("amount = @p", params! { "p" => amount }),
            ("amount IN UNNEST(@p)", params! { "p" => vec![amount.clone()] }),
            ("(amount, 1) IN UNNEST(@p)", params! { "p" => vec![(amount, 1)] }),
        ]
    };
    for ((condition, fits), (_, too_long)) in uses(&number("0.0")).into_iter().zip(uses(&tiny)) {
        let count = format!("SELECT COUNT(*) FROM prices WHERE {condition}");
        assert_eq!(db.query_scalar::<i64>((&count, fits)).await, Ok(1), "{count}");
        for error in [
            db.query_scalar::<i64>((&count, &too_long)).await.unwrap_err(),
            db.session().execute_with(&count, &too_long).await.unwrap_err(),
        ] {
            assert!(error.message().contains(TINY), "{count}: {error}");
        }
    }
}

pub async fn a_numeric_of_postgres_keeps_all_digits(main: Arc<Database>) {
    let db = main.databases().create_postgres("digits").await.unwrap();
    db.exec("CREATE TABLE prices (amount numeric PRIMARY KEY)").await.unwrap();
    db.insert("prices", [Price { amount: number(TINY) }]).await.unwrap();
    db.exec(("INSERT INTO prices VALUES ($1)", params! { "p1" => number("12.50") })).await.unwrap();
    let all = "SELECT amount FROM prices ORDER BY 1";
    assert_eq!(db.query_all::<String>(all).await.unwrap(), [TINY, "12.50"]);
    assert_eq!(db.query_all::<BigDecimal>(all).await.unwrap(), [TINY, "12.5"].map(number));
    assert_eq!(db.get("prices", number(TINY)).await, Ok(Some(Price { amount: number(TINY) })));
}
