//! The twelve consistency conditions (clause 3.3.2).

use super::population::Scale;
use crate::backend::Connection;
use client::{Error, params};
use sql::Row;
use std::fmt;

/// A fact that each transaction preserves.
struct Condition {
    claim: &'static str,
    /// The table whose rows the claim describes.
    table: &'static str,
    /// Returns the keys of the rows for which the claim is false. With a `LIMIT`, the planner would
    /// expect an early end, and look up each row of a join by itself.
    query: &'static str,
}

/// The conditions, in the order of their numbers in TPC-C.
const CONDITIONS: [Condition; 12] = [
    Condition {
        claim: "w_ytd is the sum of d_ytd",
        table: "warehouse",
        query: "SELECT w_id FROM warehouse
                LEFT JOIN (SELECT d_w_id, SUM(d_ytd) AS paid FROM district GROUP BY d_w_id) AS d
                  ON d_w_id = w_id
                WHERE w_ytd <> COALESCE(paid, 0)",
    },
    Condition {
        claim: "d_next_o_id follows the last order, and the last new order if there is one",
        table: "district",
        query:
            "SELECT d_w_id, d_id FROM district
                LEFT JOIN (SELECT o_w_id, o_d_id, MAX(o_id) AS last_order
                           FROM orders GROUP BY o_w_id, o_d_id) AS o
                  ON o_w_id = d_w_id AND o_d_id = d_id
                LEFT JOIN (SELECT no_w_id, no_d_id, MAX(no_o_id) AS last_waiting
                           FROM new_order GROUP BY no_w_id, no_d_id) AS n
                  ON no_w_id = d_w_id AND no_d_id = d_id
                WHERE d_next_o_id - 1 <> COALESCE(last_order, 0) OR d_next_o_id - 1 <> last_waiting",
    },
    Condition {
        claim: "the numbers of the new orders have no gap",
        table: "district",
        query: "SELECT no_w_id, no_d_id FROM new_order GROUP BY no_w_id, no_d_id
                HAVING MAX(no_o_id) - MIN(no_o_id) + 1 <> COUNT(*)",
    },
    Condition {
        claim: "the sum of o_ol_cnt is the number of order lines",
        table: "district",
        query: "SELECT o_w_id, o_d_id
                FROM (SELECT o_w_id, o_d_id, SUM(o_ol_cnt) AS expected
                      FROM orders GROUP BY o_w_id, o_d_id) AS o
                LEFT JOIN (SELECT ol_w_id, ol_d_id, COUNT(*) AS line_count
                           FROM order_line GROUP BY ol_w_id, ol_d_id) AS l
                  ON ol_w_id = o_w_id AND ol_d_id = o_d_id
                WHERE expected <> COALESCE(line_count, 0)",
    },
    Condition {
        claim: "an order has no carrier exactly if it is a new order",
        table: "orders",
        query: "SELECT o_w_id, o_d_id, o_id FROM orders
                LEFT JOIN new_order ON no_w_id = o_w_id AND no_d_id = o_d_id AND no_o_id = o_id
                WHERE (o_carrier_id IS NULL) = (no_o_id IS NULL)",
    },
    Condition {
        claim: "o_ol_cnt is the number of order lines",
        table: "orders",
        query: "SELECT o_w_id, o_d_id, o_id FROM orders
                LEFT JOIN (SELECT ol_w_id, ol_d_id, ol_o_id, COUNT(*) AS line_count
                           FROM order_line GROUP BY ol_w_id, ol_d_id, ol_o_id) AS l
                  ON ol_w_id = o_w_id AND ol_d_id = o_d_id AND ol_o_id = o_id
                WHERE o_ol_cnt <> COALESCE(line_count, 0)",
    },
    Condition {
        claim: "a line has a delivery date exactly if its order has a carrier",
        table: "order_line",
        query: "SELECT ol_w_id, ol_d_id, ol_o_id, ol_number FROM order_line
                JOIN orders ON o_w_id = ol_w_id AND o_d_id = ol_d_id AND o_id = ol_o_id
                WHERE (ol_delivery_d IS NULL) <> (o_carrier_id IS NULL)",
    },
    Condition {
        claim: "w_ytd is the sum of the payments",
        table: "warehouse",
        query: "SELECT w_id FROM warehouse
                LEFT JOIN (SELECT h_w_id, SUM(h_amount) AS paid FROM history GROUP BY h_w_id) AS h
                  ON h_w_id = w_id
                WHERE w_ytd <> COALESCE(paid, 0)",
    },
    Condition {
        claim: "d_ytd is the sum of the payments",
        table: "district",
        query: "SELECT d_w_id, d_id FROM district
                LEFT JOIN (SELECT h_w_id, h_d_id, SUM(h_amount) AS paid
                           FROM history GROUP BY h_w_id, h_d_id) AS h
                  ON h_w_id = d_w_id AND h_d_id = d_id
                WHERE d_ytd <> COALESCE(paid, 0)",
    },
    Condition {
        claim: "c_balance is the amount of the delivered lines minus the payments",
        table: "customer",
        query: "SELECT c_w_id, c_d_id, c_id FROM customer
                LEFT JOIN (SELECT o_w_id, o_d_id, o_c_id, SUM(ol_amount) AS billed FROM order_line
                           JOIN orders ON o_w_id = ol_w_id AND o_d_id = ol_d_id AND o_id = ol_o_id
                           WHERE ol_delivery_d IS NOT NULL GROUP BY o_w_id, o_d_id, o_c_id) AS o
                  ON o_w_id = c_w_id AND o_d_id = c_d_id AND o_c_id = c_id
                LEFT JOIN (SELECT h_c_w_id, h_c_d_id, h_c_id, SUM(h_amount) AS paid
                           FROM history GROUP BY h_c_w_id, h_c_d_id, h_c_id) AS h
                  ON h_c_w_id = c_w_id AND h_c_d_id = c_d_id AND h_c_id = c_id
                WHERE c_balance <> COALESCE(billed, 0) - COALESCE(paid, 0)",
    },
    // TPC-C states this condition for the initial rows. Here it also counts the deliveries.
    Condition {
        claim: "each order is a new order, or was loaded as delivered, or counts in c_delivery_cnt",
        table: "district",
        query: "SELECT c_w_id, c_d_id
                FROM (SELECT c_w_id, c_d_id, SUM(c_delivery_cnt) AS deliveries
                      FROM customer GROUP BY c_w_id, c_d_id) AS c
                LEFT JOIN (SELECT o_w_id, o_d_id, COUNT(*) AS entered
                           FROM orders GROUP BY o_w_id, o_d_id) AS o
                  ON o_w_id = c_w_id AND o_d_id = c_d_id
                LEFT JOIN (SELECT no_w_id, no_d_id, COUNT(*) AS waiting
                           FROM new_order GROUP BY no_w_id, no_d_id) AS n
                  ON no_w_id = c_w_id AND no_d_id = c_d_id
                WHERE COALESCE(entered, 0) - COALESCE(waiting, 0) <> deliveries + @delivered",
    },
    Condition {
        claim: "c_balance plus c_ytd_payment is the amount of the delivered lines",
        table: "customer",
        query: "SELECT c_w_id, c_d_id, c_id FROM customer
                LEFT JOIN (SELECT o_w_id, o_d_id, o_c_id, SUM(ol_amount) AS billed FROM order_line
                           JOIN orders ON o_w_id = ol_w_id AND o_d_id = ol_d_id AND o_id = ol_o_id
                           WHERE ol_delivery_d IS NOT NULL GROUP BY o_w_id, o_d_id, o_c_id) AS o
                  ON o_w_id = c_w_id AND o_d_id = c_d_id AND o_c_id = c_id
                WHERE c_balance + c_ytd_payment <> COALESCE(billed, 0)",
    },
];

/// A condition that is false for a row.
pub struct Violation {
    /// The number of the condition, starting at 1.
    number: usize,
    key: Row,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Condition { claim, table, .. } = CONDITIONS[self.number - 1];
        let key: Vec<String> = self.key.iter().map(ToString::to_string).collect();
        write!(f, "condition {} is false for {table} ({}): {claim}", self.number, key.join(", "))
    }
}

/// Returns one violation for each condition that does not hold.
///
/// # Errors
/// A query fails.
pub async fn check(connection: &mut Connection, scale: Scale) -> Result<Vec<Violation>, Error> {
    let params = params! { "delivered" => scale.delivered() };
    let mut violations = Vec::new();
    for (number, condition) in (1..).zip(&CONDITIONS) {
        let key = connection.query(condition.query, &params).await?.pop();
        violations.extend(key.map(|key| Violation { number, key }));
    }
    Ok(violations)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backend::Backend;
    use client::{Params, Universe};
    use command::target::Opened;
    use std::collections::BTreeSet;

    /// Statements that change one row in each district or warehouse, with the conditions that they
    /// break. Orders 1 to 7 are delivered, and orders 8 to 10 are new.
    const PLANTED: [(&str, i64, &[usize]); 12] = [
        ("UPDATE warehouse SET w_ytd = w_ytd + 1 WHERE TRUE", 1, &[1, 8]),
        ("UPDATE district SET d_ytd = d_ytd + 1 WHERE TRUE", 10, &[1, 9]),
        ("UPDATE district SET d_next_o_id = 12 WHERE TRUE", 10, &[2]),
        ("DELETE FROM new_order WHERE no_o_id = 10", 10, &[2, 5, 11]),
        ("DELETE FROM new_order WHERE no_o_id = 9", 10, &[3, 5, 11]),
        ("DELETE FROM order_line WHERE ol_o_id = 9 AND ol_number = 1", 10, &[4, 6]),
        ("UPDATE orders SET o_carrier_id = NULL WHERE o_id = 1", 10, &[5, 7]),
        ("DELETE FROM orders WHERE o_id = 10", 10, &[2, 4, 11]),
        ("DELETE FROM history WHERE h_c_id = 3", 10, &[8, 9, 10]),
        ("UPDATE order_line SET ol_amount = 1 WHERE ol_o_id = 1 AND ol_number = 1", 10, &[10, 12]),
        ("UPDATE customer SET c_delivery_cnt = 1 WHERE c_id = 3", 10, &[11]),
        ("UPDATE customer SET c_ytd_payment = 0 WHERE c_id = 3", 10, &[12]),
    ];

    #[tokio::test(flavor = "multi_thread")]
    async fn each_condition_catches_a_planted_inconsistency() {
        let universe = Universe::temporary().await.expect("it opens");
        let backend = Backend::Meridian(Opened::Folder(Box::new(universe)));
        let scale = Scale { warehouses: 1, customers: 10, items: 100 };
        let store = backend.load(scale).await.expect("it is loaded");
        let mut connection = store.connect().await.expect("it connects");
        assert!(check(&mut connection, scale).await.expect("the queries run").is_empty());
        for (statement, rows, expected) in PLANTED {
            connection.begin(false).await.expect("it begins");
            connection.change(rows, statement, &Params::new()).await.expect("the rows exist");
            let violations = check(&mut connection, scale).await.expect("the queries run");
            let broken: Vec<usize> = violations.iter().map(|violation| violation.number).collect();
            assert_eq!(broken, expected, "{statement}");
            connection.rollback().await.expect("it ends");
        }
        let caught: BTreeSet<usize> = PLANTED.iter().flat_map(|plant| plant.2).copied().collect();
        assert_eq!(caught, (1..=CONDITIONS.len()).collect());
    }
}
