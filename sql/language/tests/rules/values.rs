//! The columns of the tables, and the few values that rows and queries share.

use rand::RngExt;
use tables::{Type, Value, numeric};
use truetime::SeededRng;

/// The columns of every table, view and subquery in `FROM`.
pub const COLUMNS: [(&str, Type); 9] = [
    ("id", Type::Int64),
    ("x", Type::Int64),
    ("y", Type::Int64),
    ("f", Type::Float64),
    ("g", Type::Float32),
    ("n", Type::Numeric),
    ("s", Type::String(None)),
    ("b", Type::Bool),
    ("d", Type::Date),
];

/// From here on, several integers convert to one float.
const INEXACT: i64 = 1 << 53;

pub fn type_of(column: &str) -> Type {
    COLUMNS.iter().find(|(name, _)| *name == column).expect(column).1
}

pub fn is_number(of: Type) -> bool {
    matches!(of, Type::Int64 | Type::Float64 | Type::Float32 | Type::Numeric)
}

/// Seeded choices.
pub struct Random(SeededRng);

impl Random {
    pub fn new(seed: u64) -> Random {
        Random(rand::SeedableRng::seed_from_u64(seed))
    }

    pub fn below(&mut self, end: usize) -> usize {
        self.0.random_range(0..end)
    }

    pub fn percent(&mut self, chance: usize) -> bool {
        self.below(100) < chance
    }

    pub fn pick<T: Clone>(&mut self, items: &[T]) -> T {
        items[self.below(items.len())].clone()
    }

    /// Draws a value that is not NULL. There are few distinct values, so that they often match.
    pub fn value(&mut self, of: Type) -> Value {
        let number = self.pick(&[0.0, 1.0, 1.0, 2.0, 2.0, 3.0, -1.5, 0.1, 2.5]);
        let odd = self.pick(&[-0.0, f64::NAN, f64::NAN, f64::INFINITY, INEXACT as f64]);
        let float = if self.percent(25) { odd } else { number };
        match of {
            Type::Int64 if self.percent(8) => self.pick(&[-1, 4, INEXACT, INEXACT + 1]).into(),
            Type::Int64 => self.pick(&[0_i64, 1, 2, 3]).into(),
            Type::Float64 => Value::Float64(float),
            Type::Float32 => Value::Float32(float as f32),
            Type::Numeric => Value::Numeric(numeric::from_float(number).expect("it is small")),
            Type::Bool => Value::Bool(self.percent(50)),
            Type::Date => Value::Date(self.pick(&[-1, 0, 1, 2])),
            _ => self.pick(&["", "a", "a", "ab", "abc", "a%", "b", "é", "a\u{10FFFF}"]).into(),
        }
    }
}
