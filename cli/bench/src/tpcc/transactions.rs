//! The five transactions (clauses 2.4 to 2.8).
//!
//! A transaction reads the columns that a terminal would display, but displays nothing. Where it
//! both reads and changes a row, it changes the row first. Two readers that both want to write
//! would otherwise abort each other.

use super::population::{DISTRICTS, Scale};
use super::random::RUN_SHIFT;
use crate::Random;
use crate::backend::{Connection, integer, text};
use client::{Error, Params, params};
use sql::Value;
use truetime::providers::real_ns;

/// The length of `c_data`, in characters.
const CUSTOMER_DATA_MAX: usize = 500;

/// A kind of transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    NewOrder,
    Payment,
    OrderStatus,
    Delivery,
    StockLevel,
}

/// The kinds, each with its name in the results and its number of cards in a client's deck
/// (clause 5.2.4.2).
pub const KINDS: [(Kind, &str, usize); 5] = [
    (Kind::NewOrder, "new order", 10),
    (Kind::Payment, "payment", 10),
    (Kind::OrderStatus, "order status", 1),
    (Kind::Delivery, "delivery", 1),
    (Kind::StockLevel, "stock level", 1),
];

/// How a transaction ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    Committed,
    /// The order named an unknown item, as one in a hundred does.
    RolledBack,
}

/// One attempt of a transaction.
pub struct Attempt<'c> {
    pub connection: &'c mut Connection,
    pub scale: Scale,
    /// The client's warehouse.
    pub warehouse: i64,
    /// The source of the inputs. All attempts of a transaction start with the same state.
    pub random: Random,
}

/// The input of an order line.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Line {
    item: i64,
    supplier: i64,
    quantity: i64,
}

impl Attempt<'_> {
    /// Runs the transaction from its beginning to its end.
    ///
    /// # Errors
    /// A statement fails, or a row is missing. The caller must then roll back.
    pub async fn run(mut self, kind: Kind) -> Result<Outcome, Error> {
        self.connection.begin(matches!(kind, Kind::OrderStatus | Kind::StockLevel)).await?;
        let district = self.random.between(1, DISTRICTS);
        match kind {
            Kind::NewOrder => {
                if !self.new_order(district).await? {
                    self.connection.rollback().await?;
                    return Ok(Outcome::RolledBack);
                }
            }
            Kind::Payment => self.payment(district).await?,
            Kind::OrderStatus => self.order_status(district).await?,
            Kind::Delivery => self.delivery().await?,
            Kind::StockLevel => self.stock_level(district).await?,
        }
        self.connection.commit().await?;
        Ok(Outcome::Committed)
    }

    /// Enters an order. Returns false if an item is unknown.
    async fn new_order(&mut self, district: i64) -> Result<bool, Error> {
        let lines = self.choose_lines();
        let mut params = params! {
            "w" => self.warehouse,
            "d" => district,
            "c" => self.random.customer(self.scale),
            "now" => now(),
            "line_count" => lines.len() as i64,
            "all_local" => i64::from(lines.iter().all(|line| line.supplier == self.warehouse)),
        };
        let sql = "SELECT c_discount, c_last, c_credit, w_tax
                   FROM warehouse JOIN customer ON c_w_id = w_id
                   WHERE w_id = @w AND c_d_id = @d AND c_id = @c";
        self.connection.row::<4>(sql, &params).await?;
        let sql =
            "UPDATE district SET d_next_o_id = d_next_o_id + 1 WHERE d_w_id = @w AND d_id = @d";
        self.connection.change(1, sql, &params).await?;
        let sql = "SELECT d_next_o_id, d_tax FROM district WHERE d_w_id = @w AND d_id = @d";
        let [next, _] = self.connection.row(sql, &params).await?;
        let order = integer(&next)? - 1;
        params.extend(params! { "o" => order });
        let sql =
            "INSERT INTO orders (o_w_id, o_d_id, o_id, o_c_id, o_entry_d, o_ol_cnt, o_all_local)
                   VALUES (@w, @d, @o, @c, @now, @line_count, @all_local)";
        self.connection.change(1, sql, &params).await?;
        let sql = "INSERT INTO new_order (no_w_id, no_d_id, no_o_id) VALUES (@w, @d, @o)";
        self.connection.change(1, sql, &params).await?;
        for (number, line) in (1..).zip(lines) {
            if !self.order_line(district, order, number, line).await? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns the lines of an order. They are sorted, so all orders lock stock in the same order.
    fn choose_lines(&mut self) -> Vec<Line> {
        let Attempt { scale, warehouse, .. } = *self;
        let random = &mut self.random;
        let mut lines = Vec::new();
        for _ in 0..random.between(5, 15) {
            let is_remote = random.chance(1);
            let supplier =
                if is_remote { random.other_warehouse(scale, warehouse) } else { warehouse };
            lines.push(Line {
                item: random.item(scale),
                supplier,
                quantity: random.between(1, 10),
            });
        }
        if random.chance(1) {
            lines[0].item = scale.items + 1;
        }
        lines.sort_unstable();
        lines
    }

    /// Takes an item from the stock, and adds it to an order. Returns false if it is unknown.
    async fn order_line(
        &mut self,
        district: i64,
        order: i64,
        number: i64,
        line: Line,
    ) -> Result<bool, Error> {
        let mut params = params! {
            "i" => line.item,
            "supplier" => line.supplier,
            "quantity" => line.quantity,
            "remote" => i64::from(line.supplier != self.warehouse),
        };
        let sql = "SELECT i_price, i_name, i_data FROM item WHERE i_id = @i";
        let Some(item) = self.connection.query(sql, &params).await?.pop() else { return Ok(false) };
        let sql = "UPDATE stock SET
                     s_quantity = s_quantity - @quantity
                       + CASE WHEN s_quantity - @quantity < 10 THEN 91 ELSE 0 END,
                     s_ytd = s_ytd + @quantity,
                     s_order_cnt = s_order_cnt + 1,
                     s_remote_cnt = s_remote_cnt + @remote
                   WHERE s_w_id = @supplier AND s_i_id = @i";
        self.connection.change(1, sql, &params).await?;
        let sql =
            "SELECT s_quantity, s_data, s_dist_01, s_dist_02, s_dist_03, s_dist_04, s_dist_05,
                     s_dist_06, s_dist_07, s_dist_08, s_dist_09, s_dist_10
                   FROM stock WHERE s_w_id = @supplier AND s_i_id = @i";
        let [_, _, infos @ ..] = self.connection.row::<12>(sql, &params).await?;
        params.extend(params! {
            "w" => self.warehouse,
            "d" => district,
            "o" => order,
            "number" => number,
            "amount" => line.quantity * integer(&item[0])?,
            "info" => text(&infos[district as usize - 1])?,
        });
        let sql = "INSERT INTO order_line (ol_w_id, ol_d_id, ol_o_id, ol_number, ol_i_id,
                     ol_supply_w_id, ol_quantity, ol_amount, ol_dist_info)
                   VALUES (@w, @d, @o, @number, @i, @supplier, @quantity, @amount, @info)";
        self.connection.change(1, sql, &params).await?;
        Ok(true)
    }

    /// Books a payment. The customer may belong to another warehouse.
    async fn payment(&mut self, district: i64) -> Result<(), Error> {
        let amount = self.random.between(100, 500_000);
        let mut params = params! { "w" => self.warehouse, "d" => district, "amount" => amount };
        let sql = "UPDATE warehouse SET w_ytd = w_ytd + @amount WHERE w_id = @w";
        self.connection.change(1, sql, &params).await?;
        let sql = "SELECT w_name, w_street_1, w_street_2, w_city, w_state, w_zip
                   FROM warehouse WHERE w_id = @w";
        let [warehouse_name, ..] = self.connection.row::<6>(sql, &params).await?;
        let sql = "UPDATE district SET d_ytd = d_ytd + @amount WHERE d_w_id = @w AND d_id = @d";
        self.connection.change(1, sql, &params).await?;
        let sql = "SELECT d_name, d_street_1, d_street_2, d_city, d_state, d_zip
                   FROM district WHERE d_w_id = @w AND d_id = @d";
        let [district_name, ..] = self.connection.row::<6>(sql, &params).await?;
        let customer = if self.random.chance(15) {
            let warehouse = self.random.other_warehouse(self.scale, self.warehouse);
            let district = self.random.between(1, DISTRICTS);
            self.choose_customer(warehouse, district).await?
        } else {
            self.choose_customer(self.warehouse, district).await?
        };
        params.extend(customer);
        let number = self.credit_customer(&params).await?;
        let note = format!("{}    {}", text(&warehouse_name)?, text(&district_name)?);
        params.extend(params! { "number" => number, "now" => now(), "note" => note });
        let sql = "INSERT INTO history (h_c_w_id, h_c_d_id, h_c_id, h_number, h_w_id, h_d_id,
                     h_date, h_amount, h_data)
                   VALUES (@c_w, @c_d, @c, @number, @w, @d, @now, @amount, @note)";
        self.connection.change(1, sql, &params).await
    }

    /// Adds a payment to the row of its customer, and returns the number of the payment.
    async fn credit_customer(&mut self, payment: &Params) -> Result<Value, Error> {
        let sql = "UPDATE customer SET
                     c_balance = c_balance - @amount,
                     c_ytd_payment = c_ytd_payment + @amount,
                     c_payment_cnt = c_payment_cnt + 1
                   WHERE c_w_id = @c_w AND c_d_id = @c_d AND c_id = @c";
        self.connection.change(1, sql, payment).await?;
        let sql =
            "SELECT c_payment_cnt, c_credit, c_first, c_middle, c_last, c_street_1, c_street_2,
                     c_city, c_state, c_zip, c_phone, c_since, c_credit_lim, c_discount, c_balance
                   FROM customer WHERE c_w_id = @c_w AND c_d_id = @c_d AND c_id = @c";
        let [number, credit, ..] = self.connection.row::<15>(sql, payment).await?;
        // The row of a customer with bad credit also lists the latest payments.
        if text(&credit)? == "BC" {
            let sql =
                "SELECT c_data FROM customer WHERE c_w_id = @c_w AND c_d_id = @c_d AND c_id = @c";
            let [earlier] = self.connection.row(sql, payment).await?;
            let entry =
                ["c", "c_d", "c_w", "d", "w", "amount"].map(|name| payment[name].to_string());
            let data = format!("{} {}", entry.join(" "), text(&earlier)?);
            let data: String = data.chars().take(CUSTOMER_DATA_MAX).collect();
            let mut params = payment.clone();
            params.extend(params! { "data" => data });
            let sql = "UPDATE customer SET c_data = @data
                       WHERE c_w_id = @c_w AND c_d_id = @c_d AND c_id = @c";
            self.connection.change(1, sql, &params).await?;
        }
        Ok(number)
    }

    /// Chooses a customer by number or by last name. Returns the key as `@c_w`, `@c_d` and `@c`.
    async fn choose_customer(&mut self, warehouse: i64, district: i64) -> Result<Params, Error> {
        let id = if self.random.chance(60) {
            let name = self.random.last_name(self.scale, RUN_SHIFT);
            let params = params! { "w" => warehouse, "d" => district, "name" => &name[..] };
            let sql =
                "SELECT c_id FROM customer WHERE c_w_id = @w AND c_d_id = @d AND c_last = @name
                       ORDER BY c_first";
            let rows = self.connection.query(sql, &params).await?;
            let middle = rows.get(rows.len().saturating_sub(1) / 2);
            let missing = || Error::internal(format!("no customer has the last name {name}"));
            integer(&middle.ok_or_else(missing)?[0])?
        } else {
            self.random.customer(self.scale)
        };
        Ok(params! { "c_w" => warehouse, "c_d" => district, "c" => id })
    }

    /// Reads the latest order of a customer.
    async fn order_status(&mut self, district: i64) -> Result<(), Error> {
        let mut params = self.choose_customer(self.warehouse, district).await?;
        let sql = "SELECT c_balance, c_first, c_middle, c_last
                   FROM customer WHERE c_w_id = @c_w AND c_d_id = @c_d AND c_id = @c";
        self.connection.row::<4>(sql, &params).await?;
        let sql = "SELECT o_id, o_entry_d, o_carrier_id
                   FROM orders WHERE o_w_id = @c_w AND o_d_id = @c_d AND o_c_id = @c
                   ORDER BY o_id DESC LIMIT 1";
        let [order, _, _] = self.connection.row(sql, &params).await?;
        params.extend(params! { "o" => order });
        let sql = "SELECT ol_i_id, ol_supply_w_id, ol_quantity, ol_amount, ol_delivery_d
                   FROM order_line WHERE ol_w_id = @c_w AND ol_d_id = @c_d AND ol_o_id = @o";
        self.connection.query(sql, &params).await.map(drop)
    }

    /// Delivers the oldest waiting order of each district.
    async fn delivery(&mut self) -> Result<(), Error> {
        let carrier = self.random.between(1, 10);
        for district in 1..=DISTRICTS {
            let mut params = params! { "w" => self.warehouse, "d" => district };
            let sql = "SELECT no_o_id FROM new_order WHERE no_w_id = @w AND no_d_id = @d
                       ORDER BY no_o_id LIMIT 1";
            if let Some(oldest) = self.connection.query(sql, &params).await?.pop() {
                let order = integer(&oldest[0])?;
                params.extend(params! { "o" => order, "carrier" => carrier, "now" => now() });
                self.deliver(params).await?;
            }
        }
        Ok(())
    }

    /// Marks the order `@o` as delivered, and charges its customer.
    async fn deliver(&mut self, mut params: Params) -> Result<(), Error> {
        let sql = "DELETE FROM new_order WHERE no_w_id = @w AND no_d_id = @d AND no_o_id = @o";
        self.connection.change(1, sql, &params).await?;
        let sql = "UPDATE orders SET o_carrier_id = @carrier
                   WHERE o_w_id = @w AND o_d_id = @d AND o_id = @o";
        self.connection.change(1, sql, &params).await?;
        let sql =
            "SELECT o_c_id, o_ol_cnt FROM orders WHERE o_w_id = @w AND o_d_id = @d AND o_id = @o";
        let [customer, lines] = self.connection.row(sql, &params).await?;
        let sql = "UPDATE order_line SET ol_delivery_d = @now
                   WHERE ol_w_id = @w AND ol_d_id = @d AND ol_o_id = @o";
        self.connection.change(integer(&lines)?, sql, &params).await?;
        let sql = "SELECT CAST(SUM(ol_amount) AS INT64)
                   FROM order_line WHERE ol_w_id = @w AND ol_d_id = @d AND ol_o_id = @o";
        let [amount] = self.connection.row(sql, &params).await?;
        params.extend(params! { "c" => customer, "amount" => amount });
        let sql = "UPDATE customer SET
                     c_balance = c_balance + @amount,
                     c_delivery_cnt = c_delivery_cnt + 1
                   WHERE c_w_id = @w AND c_d_id = @d AND c_id = @c";
        self.connection.change(1, sql, &params).await
    }

    /// Counts the items of the last 20 orders whose stock is low.
    async fn stock_level(&mut self, district: i64) -> Result<(), Error> {
        let threshold = self.random.between(10, 20);
        let mut params =
            params! { "w" => self.warehouse, "d" => district, "threshold" => threshold };
        let sql = "SELECT d_next_o_id FROM district WHERE d_w_id = @w AND d_id = @d";
        let [next] = self.connection.row(sql, &params).await?;
        let next = integer(&next)?;
        params.extend(params! { "oldest" => next - 20, "newest" => next - 1 });
        let sql = "SELECT COUNT(DISTINCT s_i_id)
                   FROM order_line JOIN stock ON s_w_id = ol_w_id AND s_i_id = ol_i_id
                   WHERE ol_w_id = @w AND ol_d_id = @d AND ol_o_id BETWEEN @oldest AND @newest
                     AND s_quantity < @threshold";
        self.connection.row::<1>(sql, &params).await.map(drop)
    }
}

fn now() -> Value {
    Value::from_micros((real_ns() / 1_000) as i64)
}
