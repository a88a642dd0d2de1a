//! What a function is, and what it may know besides its arguments.

use crate::functions::casts;
use crate::postgres::Connection;
use crate::{Datum, Type, Zone};
use sha2::{Digest, Sha256};
use std::cell::Cell;
use std::fmt;
use tables::Result;
use tables::encoding::row::CELL_BYTES_MAX;
use tables::{Code, Error};

/// Computes a function for one row.
pub type Body = fn(&Call<'_>, &[Datum]) -> Result<Datum>;

/// A function, an operator or a cast. Each is a `static`, and is identified by its address.
pub struct Function {
    /// The name in plans and messages.
    pub name: &'static str,
    /// The computation.
    pub body: Body,
    /// Whether a NULL argument makes the result NULL. The body then never sees one.
    pub is_strict: bool,
    /// Whether some arguments of the right types cause an error. The planner does not move such a
    /// call ahead of the conditions that may protect it (O3).
    pub can_fail: bool,
    /// What the result depends on.
    pub volatility: Volatility,
    /// Set if the engine's host computes the result. The body then never runs.
    pub request: Option<Request>,
}

/// A function that needs the database or the connection. The documentation names its arguments.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Request {
    /// The id of a sequence.
    NextValue,
    /// The id of a sequence. The result is the first value that no process has reserved.
    Counter,
    /// The id of a sequence, a value, and perhaps whether that counts as used.
    SetValue,
    /// The id of a sequence, or none for any. The result is the connection's last number.
    CurrentValue,
    /// The id of a sequence. With a second argument, an unused one gives its next number, not NULL.
    LastValue,
    /// The OID of a relation, and whether its rows and its indexes count.
    RelationSize,
    /// The name of a database.
    DatabaseSize,
    /// The OID of a relation or a schema, and the names of privileges.
    HasPrivilege,
    /// The id of a table, the strength of the lock, and the key of a row (G25).
    LockRow(IfLocked),
    /// The numbers of an advisory lock.
    AdvisoryLock {
        /// Whether it waits for another holder, instead of returning false.
        waits: bool,
        /// Whether the lock ends with the transaction.
        is_local: bool,
    },
    /// The numbers of an advisory lock, or none for all.
    AdvisoryUnlock,
    /// The id of a session. The result has the ids of those that it waits for.
    Blockers,
    /// The id of a session, whose statement ends.
    EndSession {
        /// Whether the session ends too.
        disconnects: bool,
    },
}

/// What a query does with a row that another transaction has locked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs, reason = "the names say it")]
pub enum IfLocked {
    Wait,
    Fail,
    Skip,
}

/// What the result of a function depends on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Volatility {
    /// Only the arguments and the default time zone.
    Immutable,
    /// Also the time at which the statement began.
    Statement,
    /// Chance.
    Volatile,
}

/// One call of a function.
pub struct Call<'c> {
    /// The statement's time zone, time and random numbers.
    pub context: &'c Context<'c>,
    /// The types of the arguments.
    pub arguments: &'c [Type],
    /// The type of the result, such as the target of a cast.
    pub result: &'c Type,
}

/// What a function may know about the statement that calls it.
pub struct Context<'c> {
    /// The database's default time zone, or `None` for UTC.
    pub zone: Option<&'c Zone>,
    /// The time at which the statement began, in microseconds since 1970.
    pub now: i64,
    /// The connection of a client of PostgreSQL, if the statement comes from one.
    pub connection: Option<&'c dyn Connection>,
    secret: u128,
    seed: u64,
    draws: Cell<u64>,
}

impl Function {
    /// A strict and immutable function that can fail.
    pub const fn new(name: &'static str, body: Body) -> Function {
        Function {
            name,
            body,
            is_strict: true,
            can_fail: true,
            volatility: Volatility::Immutable,
            request: None,
        }
    }

    /// A volatile function that the engine's host computes.
    pub const fn asked(name: &'static str, request: Request) -> Function {
        let function = Function::new(name, |_, _| Err(crate::functions::unchecked()));
        Function { request: Some(request), volatility: Volatility::Volatile, ..function }
    }

    /// Declares that the body handles NULL arguments itself.
    #[must_use]
    pub const fn taking_null(self) -> Function {
        Function { is_strict: false, ..self }
    }

    /// Declares that no arguments cause an error.
    #[must_use]
    pub const fn infallible(self) -> Function {
        Function { can_fail: false, ..self }
    }

    /// Declares what else the result depends on.
    #[must_use]
    pub const fn with_volatility(self, volatility: Volatility) -> Function {
        Function { volatility, ..self }
    }

    /// Calls the function.
    ///
    /// # Errors
    /// The function has no result for these values, or the result is too large.
    pub fn call(&self, call: &Call<'_>, arguments: &[Datum]) -> Result<Datum> {
        if self.is_strict && arguments.iter().any(Datum::is_null) {
            return Ok(Datum::Null);
        }
        // Text that a function cannot read while the statement runs is a value, not a literal.
        let result = (self.body)(call, arguments).map_err(|error| match error.code() {
            Code::InvalidLiteral if *self != casts::READ => error.with_code(Code::InvalidValue),
            _ => error,
        })?;
        // `GENERATE_ARRAY` limits the number of its elements instead.
        if *self != crate::functions::arrays::GENERATE_ARRAY {
            self.check_growth(&result, arguments)?;
        }
        Ok(result)
    }

    /// A result that is larger than the arguments must fit into a column. Without this limit,
    /// nested calls could produce exponentially large values.
    fn check_growth(&self, result: &Datum, arguments: &[Datum]) -> Result<()> {
        let bytes = content_bytes(result);
        if bytes <= CELL_BYTES_MAX || bytes <= arguments.iter().map(content_bytes).sum() {
            return Ok(());
        }
        Err(Error::new(Code::OutOfRange, format!("the result of {} is too large", self.name)))
    }
}

/// About the size that a value has when it is stored.
fn content_bytes(of: &Datum) -> usize {
    match of {
        Datum::String(text) | Datum::Json(text) => text.len(),
        Datum::Bytes(bytes) => bytes.len(),
        Datum::Floats(floats) => size_of_val(&**floats),
        Datum::Array(parts) | Datum::Struct(parts) => parts.iter().map(content_bytes).sum(),
        Datum::Bool(_) | Datum::Date(_) | Datum::Float32(_) => 4,
        Datum::Null
        | Datum::Int64(_)
        | Datum::Float64(_)
        | Datum::Timestamp(_)
        | Datum::Time(_) => 8,
        Datum::Decimal(number) => number.size(),
        Datum::Numeric(_) | Datum::Fixed { .. } | Datum::Uuid(_) | Datum::Interval(_) => 16,
    }
}

impl PartialEq for Function {
    fn eq(&self, other: &Function) -> bool {
        std::ptr::eq(self, other)
    }
}

impl fmt::Debug for Function {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

impl<'c> Context<'c> {
    /// Creates a context. Equal seeds give equal random numbers.
    pub fn new(zone: Option<&'c Zone>, now: i64, seed: u64) -> Context<'c> {
        Context { zone, now, connection: None, secret: 0, seed, draws: Cell::new(0) }
    }

    /// Makes the random numbers depend on a secret too.
    #[must_use]
    pub fn with_secret(self, secret: u128) -> Context<'c> {
        Context { secret, ..self }
    }

    /// Returns 64 random bits. They come from SHA-256, because UUIDs serve as keys and as tokens:
    /// they must neither repeat, nor reveal the next one.
    pub fn random(&self) -> u64 {
        let draw = self.draws.replace(self.draws.get() + 1);
        let digest = Sha256::new()
            .chain_update(self.secret.to_le_bytes())
            .chain_update(self.seed.to_le_bytes())
            .chain_update(draw.to_le_bytes())
            .finalize();
        digest.iter().take(8).fold(0, |bits, byte| bits << 8 | u64::from(*byte))
    }
}
