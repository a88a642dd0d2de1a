//! The causes of errors, and the one table that gives each its kind and its code in a protocol.

use super::ErrorKind;

/// The cause of an [`Error`](super::Error). Each [`ErrorKind`] has a general code of the same name,
/// and some have more specific ones. A later release can give an error a more specific code of the
/// same kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Code {
    /// The text is not a valid statement.
    Syntax,
    /// Meridian lacks the statement or feature.
    Unsupported,
    /// GoogleSQL does not have the statement or feature, or forbids it in this place.
    NotAllowed,
    /// The database is in strict mode, and Cloud Spanner lacks the statement or feature.
    NotInCloudSpanner,
    /// A column without `allow_commit_timestamp` would get the commit timestamp.
    CommitTimestampNotAllowed,
    /// The table does not exist.
    UnknownTable,
    /// The query of a new view names a table that does not exist.
    UnknownTableInView,
    /// A read names an index that the table does not have.
    UnknownIndex,
    /// The column does not exist.
    UnknownColumn,
    /// A new primary key or foreign key names a column that does not exist.
    UnknownKeyColumn,
    /// A new index, view, policy or stored expression names a column that does not exist.
    UnknownColumnInDefinition,
    /// Several columns have the name, or a list names a column twice.
    AmbiguousColumn,
    /// The function does not exist.
    UnknownFunction,
    /// A value or expression has the wrong type.
    Type,
    /// A literal or a parameter is not a value of the type that its place needs.
    InvalidLiteral,
    /// A cast or a function cannot read a value, although the value has the right type.
    InvalidValue,
    /// A stored value does not fit the new type of its column.
    StoredValueMismatch,
    /// A number is out of range, a divisor is zero, or a function rejects a value.
    OutOfRange,
    /// A vector has the wrong length, or an argument is invalid for all rows.
    InvalidArgument,
    /// A value is too long for its column.
    ValueTooLong,
    /// A column with `allow_commit_timestamp` would get a value in the future.
    FutureCommitTimestamp,
    /// A row with this primary key already exists.
    AlreadyExists,
    /// A row with these values in a `UNIQUE` index already exists.
    UniqueViolation,
    /// No row has this primary key.
    NotFound,
    /// A `NOT NULL` column would be set to NULL.
    NotNull,
    /// An interleaved row has no parent row.
    ParentMissing,
    /// A row has interleaved child rows that are not deleted with it.
    ChildrenExist,
    /// A row violates a `CHECK` constraint.
    CheckFailed,
    /// A row refers to a missing row, or a referenced key would be deleted or changed.
    ForeignKey,
    /// The statement does not fit the schema or placement as it is now.
    Schema,
    /// A definition or a change of the schema is invalid in itself.
    InvalidDefinition,
    /// An index, view, sequence, named schema, role or constraint does not exist.
    UnknownObject,
    /// Another object of the schema has the name.
    DuplicateName,
    /// A new column is `NOT NULL`, but existing rows would have no value for it.
    NewColumnNotNull,
    /// The statement is not allowed in the current state of the transaction.
    TransactionState,
    /// A parameter has no value.
    Parameter,
    /// The read timestamp is older than the retention horizon (R5).
    SnapshotTooOld,
    /// The read timestamp is in the future (R5).
    FutureTimestamp,
    /// Nothing was written. Retry the whole transaction (X11).
    Aborted,
    /// The commit may or may not have happened (X9).
    OutcomeUnknown,
    /// The session's role lacks a privilege.
    PermissionDenied,
    /// A documented limit was exceeded.
    Limit,
    /// The server has more work than it can do in time, and has refused the statement (Y17).
    Overloaded,
    /// `CANCEL QUERY` has ended the statement.
    Cancelled,
    /// No response arrived within the time limit. No commit was sent.
    DeadlineExceeded,
    /// The universe cannot handle the request right now. Try again later.
    Unavailable,
    /// A bug in Meridian, or damaged data.
    Internal,
}

/// The kind of a request of the Cloud Spanner API. Its status for one cause depends on this.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Request {
    /// A query or a DML statement.
    Sql,
    /// A read by key, or a mutation.
    Rows,
    /// A schema change.
    Schema,
}

/// A status code of gRPC, with its number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[allow(missing_docs, reason = "gRPC defines them")]
pub enum GrpcCode {
    Cancelled = 1,
    InvalidArgument = 3,
    DeadlineExceeded = 4,
    NotFound = 5,
    AlreadyExists = 6,
    PermissionDenied = 7,
    ResourceExhausted = 8,
    FailedPrecondition = 9,
    Aborted = 10,
    OutOfRange = 11,
    Unimplemented = 12,
    Internal = 13,
    Unavailable = 14,
}

/// A row of the table.
struct Row {
    kind: ErrorKind,
    /// The status for each [`Request`], as Google's emulator chooses it.
    grpc: [GrpcCode; 3],
}

impl Code {
    /// The kind that the cause belongs to.
    pub fn kind(self) -> ErrorKind {
        self.row().kind
    }

    /// The status of a request of the Cloud Spanner API that fails for this cause.
    pub fn grpc(self, request: Request) -> GrpcCode {
        self.row().grpc[request as usize]
    }

    #[rustfmt::skip]
    fn row(self) -> Row {
        use ErrorKind as K;
        use GrpcCode::{
            Aborted, AlreadyExists, DeadlineExceeded, FailedPrecondition as Precondition, Internal,
            InvalidArgument as Invalid, NotFound, OutOfRange, PermissionDenied, Unavailable,
            Unimplemented,
        };
        let (kind, grpc) = match self {
            Code::Syntax                    => (K::Syntax,           [Invalid; 3]),
            Code::Unsupported               => (K::Unsupported,      [Unimplemented; 3]),
            Code::NotAllowed                => (K::Unsupported,      [Invalid; 3]),
            Code::NotInCloudSpanner         => (K::Unsupported,      [Invalid; 3]),
            Code::CommitTimestampNotAllowed => (K::Unsupported,      [Precondition; 3]),
            Code::UnknownTable              => (K::UnknownTable,     [Invalid, NotFound, NotFound]),
            Code::UnknownTableInView        => (K::UnknownTable,     [Invalid; 3]),
            Code::UnknownIndex              => (K::UnknownTable,     [Invalid, NotFound, NotFound]),
            Code::UnknownColumn             => (K::UnknownColumn,    [Invalid, NotFound, NotFound]),
            Code::UnknownKeyColumn          => (K::UnknownColumn,    [Invalid, NotFound, Precondition]),
            Code::UnknownColumnInDefinition => (K::UnknownColumn,    [Invalid, NotFound, Invalid]),
            Code::AmbiguousColumn           => (K::UnknownColumn,    [Invalid, NotFound, NotFound]),
            Code::UnknownFunction           => (K::UnknownFunction,  [Invalid; 3]),
            Code::Type                      => (K::Type,             [Invalid, Precondition, Invalid]),
            Code::InvalidLiteral            => (K::Type,             [Invalid, Precondition, Invalid]),
            Code::InvalidValue              => (K::Type,             [OutOfRange, Precondition, Invalid]),
            Code::StoredValueMismatch       => (K::Type,             [Invalid, Precondition, Precondition]),
            Code::OutOfRange                => (K::OutOfRange,       [OutOfRange; 3]),
            Code::InvalidArgument           => (K::OutOfRange,       [Invalid; 3]),
            Code::ValueTooLong              => (K::OutOfRange,       [Precondition; 3]),
            Code::FutureCommitTimestamp     => (K::OutOfRange,       [Precondition; 3]),
            Code::AlreadyExists             => (K::AlreadyExists,    [AlreadyExists, AlreadyExists, Precondition]),
            Code::UniqueViolation           => (K::AlreadyExists,    [AlreadyExists, AlreadyExists, Precondition]),
            Code::NotFound                  => (K::NotFound,         [NotFound; 3]),
            Code::NotNull                   => (K::NotNull,          [Precondition; 3]),
            Code::ParentMissing             => (K::ParentMissing,    [NotFound; 3]),
            Code::ChildrenExist             => (K::ChildrenExist,    [Precondition; 3]),
            Code::CheckFailed               => (K::CheckFailed,      [OutOfRange; 3]),
            Code::ForeignKey                => (K::ForeignKey,       [Precondition; 3]),
            Code::Schema                    => (K::Schema,           [Invalid, Precondition, Precondition]),
            Code::InvalidDefinition         => (K::Schema,           [Invalid, Precondition, Invalid]),
            Code::UnknownObject             => (K::Schema,           [Invalid, Precondition, NotFound]),
            Code::DuplicateName             => (K::Schema,           [Invalid, Precondition, Precondition]),
            Code::NewColumnNotNull          => (K::Schema,           [Invalid, Precondition, Unimplemented]),
            Code::TransactionState          => (K::TransactionState, [Invalid, Precondition, Precondition]),
            Code::Parameter                 => (K::Parameter,        [Invalid; 3]),
            Code::SnapshotTooOld            => (K::SnapshotTooOld,   [Precondition; 3]),
            Code::FutureTimestamp           => (K::FutureTimestamp,  [Precondition; 3]),
            Code::Aborted                   => (K::Aborted,          [Aborted; 3]),
            // Clients then retry the commit, and the server looks up the outcome of the first.
            Code::OutcomeUnknown            => (K::OutcomeUnknown,   [Unavailable; 3]),
            Code::PermissionDenied          => (K::PermissionDenied, [PermissionDenied; 3]),
            Code::Limit                     => (K::Limit,            [Invalid; 3]),
            Code::Overloaded                => (K::Unavailable,      [GrpcCode::ResourceExhausted; 3]),
            Code::Cancelled                 => (K::Limit,            [GrpcCode::Cancelled; 3]),
            Code::DeadlineExceeded          => (K::DeadlineExceeded, [DeadlineExceeded; 3]),
            Code::Unavailable               => (K::Unavailable,      [Unavailable; 3]),
            Code::Internal                  => (K::Internal,         [Internal; 3]),
        };
        Row { kind, grpc }
    }
}

impl From<ErrorKind> for Code {
    fn from(kind: ErrorKind) -> Code {
        match kind {
            ErrorKind::Syntax => Code::Syntax,
            ErrorKind::Unsupported => Code::Unsupported,
            ErrorKind::UnknownTable => Code::UnknownTable,
            ErrorKind::UnknownColumn => Code::UnknownColumn,
            ErrorKind::UnknownFunction => Code::UnknownFunction,
            ErrorKind::Type => Code::Type,
            ErrorKind::OutOfRange => Code::OutOfRange,
            ErrorKind::AlreadyExists => Code::AlreadyExists,
            ErrorKind::NotFound => Code::NotFound,
            ErrorKind::NotNull => Code::NotNull,
            ErrorKind::ParentMissing => Code::ParentMissing,
            ErrorKind::ChildrenExist => Code::ChildrenExist,
            ErrorKind::CheckFailed => Code::CheckFailed,
            ErrorKind::ForeignKey => Code::ForeignKey,
            ErrorKind::Schema => Code::Schema,
            ErrorKind::TransactionState => Code::TransactionState,
            ErrorKind::Parameter => Code::Parameter,
            ErrorKind::SnapshotTooOld => Code::SnapshotTooOld,
            ErrorKind::FutureTimestamp => Code::FutureTimestamp,
            ErrorKind::Aborted => Code::Aborted,
            ErrorKind::OutcomeUnknown => Code::OutcomeUnknown,
            ErrorKind::PermissionDenied => Code::PermissionDenied,
            ErrorKind::Limit => Code::Limit,
            ErrorKind::DeadlineExceeded => Code::DeadlineExceeded,
            ErrorKind::Unavailable => Code::Unavailable,
            ErrorKind::Internal => Code::Internal,
        }
    }
}
