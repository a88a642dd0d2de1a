//! The initial rows (clause 4.3.3). Values are in the order of the columns in `schema.sql`.

use super::random::{LOAD_SHIFT, last_name};
use crate::Random;
use crate::backend::{Batch, Dataset};
use sql::{Row, Value};

/// Number of districts of each warehouse.
pub const DISTRICTS: i64 = 10;
/// The amount that each customer has paid before the first transaction, in cents.
const FIRST_PAYMENT: i64 = 1_000;
/// The date of all initial rows.
const LOADED: Value = Value::from_micros(1_700_000_000_000_000);

/// Builds a row from values of different types.
macro_rules! row {
    ($($value:expr),+ $(,)?) => { vec![$(Value::from($value)),+] };
}

/// The size of the tables.
#[derive(Clone, Copy, Debug)]
pub struct Scale {
    pub warehouses: i64,
    /// Number of customers of each district, and of its initial orders.
    pub customers: i64,
    pub items: i64,
}

impl Dataset for Scale {
    const NAME: &'static str = "bench-tpcc";
    const SCHEMA: &'static str = include_str!("schema.sql");

    fn origin(self) -> String {
        let Scale { warehouses, customers, items } = self;
        format!("warehouses: {warehouses}, customers of a district: {customers}, items: {items}")
    }

    fn parts(self) -> u64 {
        (self.warehouses * DISTRICTS) as u64
    }

    /// Generates a district, and a tenth of the stock of its warehouse. The parts of the first
    /// warehouse also contain the items.
    fn generate(self, part: u64) -> Vec<Batch> {
        let warehouse = part as i64 / DISTRICTS + 1;
        let district = part as i64 % DISTRICTS + 1;
        let mut part = Part { scale: self, warehouse, district, random: Random::new(part) };
        let items = self.items * (district - 1) / DISTRICTS + 1..=self.items * district / DISTRICTS;
        let mut batches = vec![
            ("district", vec![part.district()]),
            ("customer", (1..=self.customers).map(|id| part.customer(id)).collect()),
            ("history", (1..=self.customers).map(|id| part.payment(id)).collect()),
            ("stock", items.clone().map(|id| part.stock(id)).collect()),
        ];
        batches.extend(part.orders());
        if district == 1 {
            batches.push(("warehouse", vec![part.warehouse()]));
        }
        if warehouse == 1 {
            batches.push(("item", items.map(|id| part.item(id)).collect()));
        }
        batches
    }
}

impl Scale {
    /// Number of different last names in a district.
    pub fn last_names(self) -> i64 {
        self.customers / 3
    }

    /// Number of initial orders of a district that are already delivered.
    pub fn delivered(self) -> i64 {
        self.customers * 7 / 10
    }
}

/// The generator of one part.
struct Part {
    scale: Scale,
    warehouse: i64,
    district: i64,
    random: Random,
}

impl Part {
    fn warehouse(&mut self) -> Row {
        let paid = DISTRICTS * self.scale.customers * FIRST_PAYMENT;
        let tax = self.random.between(0, 2_000);
        let row = row![self.warehouse, self.random.text(6, 10), tax, paid];
        self.with_address(row)
    }

    fn district(&mut self) -> Row {
        let name = self.random.text(6, 10);
        let tax = self.random.between(0, 2_000);
        let paid = self.scale.customers * FIRST_PAYMENT;
        let next_order = self.scale.customers + 1;
        self.with_address(row![self.warehouse, self.district, name, tax, paid, next_order])
    }

    fn customer(&mut self, id: i64) -> Row {
        let random = &mut self.random;
        let last = if id <= self.scale.last_names() {
            last_name(id - 1)
        } else {
            random.last_name(self.scale, LOAD_SHIFT)
        };
        let mut row = row![self.warehouse, self.district, id, random.text(8, 16), "OE", last];
        let credit = if random.chance(10) { "BC" } else { "GC" };
        let credit_limit = 5_000_000;
        let discount = random.between(0, 5_000);
        row.extend(row![random.digits(16), LOADED, credit, credit_limit, discount]);
        row.extend(row![-FIRST_PAYMENT, FIRST_PAYMENT, 1, 0, random.text(300, 500)]);
        self.with_address(row)
    }

    fn payment(&mut self, customer: i64) -> Row {
        let Part { warehouse, district, .. } = *self;
        let note = self.random.text(12, 24);
        row![warehouse, district, customer, 1, warehouse, district, LOADED, FIRST_PAYMENT, note]
    }

    /// Generates one order for each customer.
    fn orders(&mut self) -> [Batch; 3] {
        let Part { warehouse, district, scale, .. } = *self;
        let mut customers: Vec<i64> = (1..=scale.customers).collect();
        self.random.shuffle(&mut customers);
        let mut orders = Vec::new();
        let mut lines = Vec::new();
        for (id, customer) in (1..).zip(customers) {
            let carrier = (id <= scale.delivered()).then(|| self.random.between(1, 10));
            let count = self.random.between(5, 15);
            orders.push(row![warehouse, district, id, customer, LOADED, carrier, count, 1]);
            lines.extend((1..=count).map(|number| self.order_line(id, number)));
        }
        let waiting = scale.delivered() + 1..=scale.customers;
        let waiting = waiting.map(|id| row![warehouse, district, id]).collect();
        [("orders", orders), ("order_line", lines), ("new_order", waiting)]
    }

    fn order_line(&mut self, order: i64, number: i64) -> Row {
        let Part { warehouse, district, scale, .. } = *self;
        let item = self.random.between(1, scale.items);
        let is_delivered = order <= scale.delivered();
        let date = is_delivered.then_some(LOADED);
        let amount = if is_delivered { 0 } else { self.random.between(1, 999_999) };
        let info = self.random.text(24, 24);
        row![warehouse, district, order, number, item, warehouse, date, 5, amount, info]
    }

    fn item(&mut self, id: i64) -> Row {
        let image = self.random.between(1, 10_000);
        let price = self.random.between(100, 10_000);
        row![id, image, self.random.text(14, 24), price, self.description()]
    }

    fn stock(&mut self, item: i64) -> Row {
        let quantity = self.random.between(10, 100);
        let mut row = row![self.warehouse, item, quantity, 0, 0, 0, self.description()];
        row.extend((0..DISTRICTS).map(|_| Value::from(self.random.text(24, 24))));
        row
    }

    /// Returns the description of an item. One in ten marks the item as a brand.
    fn description(&mut self) -> String {
        const MARK: &str = "ORIGINAL";
        let mut text = self.random.text(26, 50);
        if self.random.chance(10) {
            let at = self.random.below(text.len() - MARK.len() + 1);
            text.replace_range(at..at + MARK.len(), MARK);
        }
        text
    }

    /// Appends two streets, a city, a state and a zip code.
    fn with_address(&mut self, mut row: Row) -> Row {
        let random = &mut self.random;
        row.extend(row![random.text(10, 20), random.text(10, 20), random.text(10, 20)]);
        row.extend(row![random.text(2, 2), random.digits(4) + "11111"]);
        row
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    #[test]
    fn the_tables_grow_with_the_scale() {
        let scale = Scale { warehouses: 2, customers: 10, items: 105 };
        let mut counts = BTreeMap::new();
        for (table, rows) in (0..scale.parts()).flat_map(|part| scale.generate(part)) {
            *counts.entry(table).or_insert(0) += rows.len();
        }
        let lines = counts.remove("order_line").expect("generated");
        assert!((1_800..2_200).contains(&lines), "{lines} lines in 200 orders");
        let expected = [
            ("warehouse", 2),
            ("district", 20),
            ("customer", 200),
            ("history", 200),
            ("orders", 200),
            ("new_order", 60),
            ("item", 105),
            ("stock", 210),
        ];
        assert_eq!(counts, BTreeMap::from(expected));
    }
}
