//! PostgreSQL's codes of errors. Each [`Code`] has one, and an error can name a more exact one.

use super::Code;
use std::fmt;

macro_rules! states {
    ($($name:ident $text:literal $code:ident,)*) => {
        /// An SQLSTATE, with its name from appendix A of PostgreSQL's manual.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[allow(missing_docs, reason = "PostgreSQL defines them")]
        pub enum SqlState { $($name,)* }

        impl SqlState {
            /// The five characters.
            pub fn text(self) -> &'static str {
                match self { $(SqlState::$name => $text,)* }
            }
        }

        impl From<SqlState> for Code {
            fn from(state: SqlState) -> Code {
                match state { $(SqlState::$name => Code::$code,)* }
            }
        }
    };
}

states! {
    SuccessfulCompletion "00000" Internal,
    Warning "01000" Internal,
    ProtocolViolation "08P01" Syntax,
    FeatureNotSupported "0A000" Unsupported,
    CardinalityViolation "21000" OutOfRange,
    DataException "22000" OutOfRange,
    StringDataRightTruncation "22001" ValueTooLong,
    NumericValueOutOfRange "22003" OutOfRange,
    NullValueNotAllowed "22004" OutOfRange,
    InvalidDatetimeFormat "22007" InvalidValue,
    DatetimeFieldOverflow "22008" OutOfRange,
    InvalidTimeZoneDisplacement "22009" OutOfRange,
    InvalidUseOfEscapeCharacter "2200C" OutOfRange,
    SequenceExhausted "2200H" Limit,
    SubstringError "22011" OutOfRange,
    DivisionByZero "22012" OutOfRange,
    InvalidPrecedingOrFollowingSize "22013" OutOfRange,
    InvalidArgumentForNtile "22014" OutOfRange,
    IntervalFieldOverflow "22015" OutOfRange,
    InvalidArgumentForNthValue "22016" OutOfRange,
    InvalidRegularExpression "2201B" OutOfRange,
    InvalidArgumentForLogarithm "2201E" OutOfRange,
    InvalidArgumentForPower "2201F" OutOfRange,
    InvalidArgumentForWidthBucket "2201G" OutOfRange,
    InvalidRowCountInLimit "2201W" InvalidArgument,
    InvalidRowCountInOffset "2201X" InvalidArgument,
    CharacterNotInRepertoire "22021" InvalidValue,
    InvalidParameterValue "22023" OutOfRange,
    InvalidEscapeSequence "22025" OutOfRange,
    ArraySubscriptError "2202E" OutOfRange,
    InvalidTextRepresentation "22P02" InvalidValue,
    InvalidBinaryRepresentation "22P03" InvalidValue,
    BadCopyFileFormat "22P04" InvalidValue,
    UntranslatableCharacter "22P05" InvalidValue,
    NotNullViolation "23502" NotNull,
    ForeignKeyViolation "23503" ForeignKey,
    UniqueViolation "23505" UniqueViolation,
    CheckViolation "23514" CheckFailed,
    InvalidTransactionState "25000" TransactionState,
    ActiveSqlTransaction "25001" TransactionState,
    ReadOnlySqlTransaction "25006" TransactionState,
    NoActiveSqlTransaction "25P01" TransactionState,
    InFailedSqlTransaction "25P02" TransactionState,
    IdleInTransactionTimeout "25P03" DeadlineExceeded,
    InvalidSqlStatementName "26000" UnknownObject,
    InvalidAuthorization "28000" PermissionDenied,
    InvalidPassword "28P01" PermissionDenied,
    DependentObjectsStillExist "2BP01" Schema,
    InvalidCursorName "34000" UnknownObject,
    InvalidSavepoint "3B001" TransactionState,
    InvalidCatalogName "3D000" NotFound,
    InvalidSchemaName "3F000" UnknownObject,
    SerializationFailure "40001" Aborted,
    DeadlockDetected "40P01" Aborted,
    StatementCompletionUnknown "40003" OutcomeUnknown,
    InsufficientPrivilege "42501" PermissionDenied,
    SyntaxError "42601" Syntax,
    InvalidName "42602" InvalidDefinition,
    DuplicateColumn "42701" AmbiguousColumn,
    AmbiguousColumn "42702" AmbiguousColumn,
    UndefinedColumn "42703" UnknownColumn,
    UndefinedObject "42704" UnknownObject,
    DuplicateObject "42710" DuplicateName,
    DuplicateAlias "42712" Syntax,
    AmbiguousFunction "42725" Type,
    GroupingError "42803" Type,
    DatatypeMismatch "42804" Type,
    WrongObjectType "42809" Type,
    InvalidForeignKey "42830" Schema,
    CannotCoerce "42846" Type,
    UndefinedFunction "42883" UnknownFunction,
    GeneratedAlways "428C9" Schema,
    UndefinedTable "42P01" UnknownTable,
    UndefinedParameter "42P02" Parameter,
    DuplicateCursor "42P03" DuplicateName,
    DuplicateDatabase "42P04" AlreadyExists,
    DuplicatePreparedStatement "42P05" DuplicateName,
    DuplicateSchema "42P06" DuplicateName,
    DuplicateTable "42P07" DuplicateName,
    InvalidColumnReference "42P10" Syntax,
    InvalidTableDefinition "42P16" InvalidDefinition,
    InvalidObjectDefinition "42P17" InvalidDefinition,
    IndeterminateDatatype "42P18" Type,
    InvalidRecursion "42P19" Syntax,
    WindowingError "42P20" Syntax,
    InsufficientResources "53000" Unavailable,
    DiskFull "53100" Limit,
    TooManyConnections "53300" Overloaded,
    ProgramLimitExceeded "54000" Limit,
    StatementTooComplex "54001" Limit,
    TooManyColumns "54011" Limit,
    ObjectNotInPrerequisiteState "55000" Schema,
    ObjectInUse "55006" Schema,
    LockNotAvailable "55P03" DeadlineExceeded,
    CantChangeRuntimeParameter "55P02" NotAllowed,
    QueryCanceled "57014" Cancelled,
    AdminShutdown "57P01" Unavailable,
    SnapshotTooOld "72000" SnapshotTooOld,
    NoDataFound "P0002" NotFound,
    InternalError "XX000" Internal,
}

impl From<Code> for SqlState {
    fn from(code: Code) -> SqlState {
        use Code as C;
        use SqlState as S;
        match code {
            C::Syntax => S::SyntaxError,
            C::Unsupported | C::NotAllowed | C::NotInCloudSpanner => S::FeatureNotSupported,
            C::UnknownTable | C::UnknownTableInView => S::UndefinedTable,
            C::UnknownIndex | C::UnknownObject => S::UndefinedObject,
            C::UnknownColumn | C::UnknownKeyColumn | C::UnknownColumnInDefinition => {
                S::UndefinedColumn
            }
            C::AmbiguousColumn => S::AmbiguousColumn,
            C::UnknownFunction => S::UndefinedFunction,
            C::Type | C::StoredValueMismatch => S::DatatypeMismatch,
            C::InvalidLiteral | C::InvalidValue => S::InvalidTextRepresentation,
            C::OutOfRange => S::NumericValueOutOfRange,
            C::InvalidArgument | C::FutureTimestamp | C::FutureCommitTimestamp => {
                S::InvalidParameterValue
            }
            C::ValueTooLong => S::StringDataRightTruncation,
            C::AlreadyExists | C::UniqueViolation => S::UniqueViolation,
            C::NotFound => S::NoDataFound,
            C::NotNull | C::NewColumnNotNull => S::NotNullViolation,
            C::ParentMissing | C::ChildrenExist | C::ForeignKey => S::ForeignKeyViolation,
            C::CheckFailed => S::CheckViolation,
            C::Schema | C::CommitTimestampNotAllowed => S::ObjectNotInPrerequisiteState,
            C::InvalidDefinition => S::InvalidTableDefinition,
            C::DuplicateName => S::DuplicateTable,
            C::TransactionState => S::InvalidTransactionState,
            C::Parameter => S::UndefinedParameter,
            C::SnapshotTooOld => S::SnapshotTooOld,
            C::Aborted => S::SerializationFailure,
            C::OutcomeUnknown => S::StatementCompletionUnknown,
            C::PermissionDenied => S::InsufficientPrivilege,
            C::Limit => S::ProgramLimitExceeded,
            C::Overloaded | C::Unavailable => S::InsufficientResources,
            C::Cancelled | C::DeadlineExceeded => S::QueryCanceled,
            C::Internal => S::InternalError,
        }
    }
}

impl SqlState {
    /// Creates an error with this state.
    pub fn error(self, message: impl Into<String>) -> super::Error {
        super::Error::new(self, message).with_state(self)
    }
}

impl fmt::Display for SqlState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.text())
    }
}
