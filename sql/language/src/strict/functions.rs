//! The functions of Cloud Spanner, and the forms of their calls.

use super::expressions::is_constant;
use super::syntax::check_order;
use super::{is_listed, refusal, refuse_if};
use crate::parse::expression::name_of;
use sqlparser::ast::{
    DuplicateTreatment, Function, FunctionArg, FunctionArgExpr, FunctionArgumentClause,
    FunctionArgumentList, FunctionArguments,
};
use tables::internal::Result;

/// The scalar functions that both Meridian and Cloud Spanner have.
const SCALARS: &str = "ABS ACOS ACOSH ADDDATE ARRAY ARRAY_CONCAT ARRAY_FILTER ARRAY_FIRST \
    ARRAY_INCLUDES ARRAY_INCLUDES_ALL ARRAY_INCLUDES_ANY ARRAY_IS_DISTINCT ARRAY_LAST ARRAY_LENGTH \
    ARRAY_MAX ARRAY_MIN ARRAY_REVERSE ARRAY_SLICE ARRAY_TO_STRING ARRAY_TRANSFORM ASIN ASINH ATAN \
    ATAN2 ATANH BIT_COUNT BIT_REVERSE BOOL BOOL_ARRAY BYTE_LENGTH CEIL CEILING CHARACTER_LENGTH \
    CHAR_LENGTH COALESCE CODE_POINTS_TO_BYTES CODE_POINTS_TO_STRING CONCAT COS COSH \
    COSINE_DISTANCE CURRENT_DATE CURRENT_TIMESTAMP DATE DATE_ADD DATE_DIFF DATE_FROM_UNIX_DATE \
    DATE_SUB DATE_TRUNC DIV DOT_PRODUCT ENDS_WITH ERROR EUCLIDEAN_DISTANCE EXP FARM_FINGERPRINT \
    FLOAT32 FLOAT32_ARRAY FLOAT64 FLOAT64_ARRAY FLOOR FORMAT FORMAT_DATE FORMAT_TIMESTAMP \
    FROM_BASE32 FROM_BASE64 FROM_HEX GENERATE_ARRAY GENERATE_DATE_ARRAY GENERATE_UUID \
    GET_INTERNAL_SEQUENCE_STATE GET_NEXT_SEQUENCE_VALUE GET_TABLE_COLUMN_IDENTITY_STATE GREATEST \
    IEEE_DIVIDE IF IFNULL INT64 INT64_ARRAY IS_INF IS_NAN JSON_ARRAY JSON_ARRAY_APPEND \
    JSON_ARRAY_INSERT JSON_CONTAINS JSON_KEYS JSON_OBJECT JSON_QUERY JSON_QUERY_ARRAY JSON_REMOVE \
    JSON_SET JSON_STRIP_NULLS JSON_TYPE JSON_VALUE JSON_VALUE_ARRAY JUSTIFY_DAYS JUSTIFY_HOURS \
    JUSTIFY_INTERVAL LAX_BOOL LAX_FLOAT64 LAX_INT64 LAX_STRING LCASE LEAST LENGTH LN LOG LOG10 \
    LOWER LPAD LTRIM MAKE_INTERVAL MD5 MOD NET.HOST NET.IPV4_FROM_INT64 NET.IPV4_TO_INT64 \
    NET.IP_FROM_STRING NET.IP_NET_MASK NET.IP_TO_STRING NET.IP_TRUNC NET.PUBLIC_SUFFIX \
    NET.REG_DOMAIN NET.SAFE_IP_FROM_STRING NEW_UUID NORMALIZE NORMALIZE_AND_CASEFOLD NULLIF \
    OCTET_LENGTH OFFSET ORDINAL PARSE_DATE PARSE_JSON PARSE_TIMESTAMP PENDING_COMMIT_TIMESTAMP POW \
    POWER REGEXP_CONTAINS REGEXP_EXTRACT REGEXP_EXTRACT_ALL REGEXP_REPLACE REPEAT REPLACE \
    REPLACE_FIELDS REVERSE ROUND RPAD RTRIM SAFE_ADD SAFE_CONVERT_BYTES_TO_STRING SAFE_DIVIDE \
    SAFE_MULTIPLY SAFE_NEGATE SAFE_OFFSET SAFE_ORDINAL SAFE_SUBTRACT SAFE_TO_JSON SHA1 SHA256 \
    SHA512 SIGN SIN SINH SOUNDEX SPLIT SPLIT_SUBSTR SQRT STARTS_WITH STRING STRING_ARRAY STRPOS \
    SUBDATE SUBSTR SUBSTRING TAN TANH TIMESTAMP TIMESTAMP_ADD TIMESTAMP_DIFF TIMESTAMP_MICROS \
    TIMESTAMP_MILLIS TIMESTAMP_SECONDS TIMESTAMP_SUB TIMESTAMP_TRUNC TO_BASE32 TO_BASE64 \
    TO_CODE_POINTS TO_HEX TO_JSON TO_JSON_STRING TRIM TRUNC UCASE UNIX_DATE UNIX_MICROS \
    UNIX_MILLIS UNIX_SECONDS UPPER WITH";

/// The aggregate functions that both have.
const AGGREGATES: &str = "ANY_VALUE APPROX_COUNT_DISTINCT ARRAY_AGG ARRAY_CONCAT_AGG AVG BIT_AND \
    BIT_OR BIT_XOR COUNT COUNTIF LOGICAL_AND LOGICAL_OR MAX MIN STDDEV STDDEV_SAMP STRING_AGG SUM \
    VARIANCE VAR_SAMP";

/// The functions whose second argument must be a literal or a parameter.
const WITH_CONSTANT: &str = "JSON_QUERY JSON_QUERY_ARRAY JSON_VALUE JSON_VALUE_ARRAY STRING_AGG";

/// Functions that Cloud Spanner lacks, with what it has instead.
const REPLACEMENTS: &[(&str, &str)] = &[
    ("APPROX_DISTINCT", "COUNT(DISTINCT x)"),
    ("ARRAY_APPEND ARRAY_CAT ARRAY_PREPEND", "ARRAY_CONCAT(a, [x])"),
    ("ARRAY_CONTAINS ARRAY_HAS", "x IN UNNEST(a)"),
    ("ARRAY_DISTINCT ARRAY_REMOVE ARRAY_SORT", "ARRAY(SELECT … FROM UNNEST(a))"),
    ("ARRAY_JOIN CONCAT_WS", "ARRAY_TO_STRING([…], separator)"),
    ("ARRAY_SUM", "(SELECT SUM(x) FROM UNNEST(a) AS x)"),
    ("ASCII UNICODE", "TO_CODE_POINTS(text)[OFFSET(0)]"),
    ("BOOL_AND", "LOGICAL_AND"),
    ("BOOL_OR", "LOGICAL_OR"),
    ("BTRIM", "TRIM"),
    ("CARDINALITY LIST_LENGTH", "ARRAY_LENGTH"),
    ("CHR", "CODE_POINTS_TO_STRING([n])"),
    ("CONTAINS INSTR POSITION", "STRPOS(text, part)"),
    ("CURRENT_TIME NOW", "CURRENT_TIMESTAMP()"),
    ("DATE_FORMAT TO_CHAR", "FORMAT_DATE or FORMAT_TIMESTAMP"),
    ("DATE_PART DATEPART", "EXTRACT(part FROM x)"),
    ("GENERATE_SERIES RANGE", "GENERATE_ARRAY"),
    ("ISNAN", "IS_NAN"),
    ("JSON_EXTRACT", "JSON_QUERY"),
    ("JSON_EXTRACT_SCALAR", "JSON_VALUE"),
    ("LEFT", "SUBSTR(text, 1, n)"),
    ("MAKE_ARRAY", "[…]"),
    ("MAKE_DATE", "DATE(year, month, day)"),
    ("MEAN", "AVG"),
    ("NAMED_STRUCT ROW", "STRUCT(…)"),
    ("NVL", "IFNULL"),
    ("PI", "ACOS(-1)"),
    ("RAND RANDOM", "FARM_FINGERPRINT(GENERATE_UUID()), or TABLESAMPLE"),
    ("REGEXP_LIKE", "REGEXP_CONTAINS"),
    ("REGEXP_MATCH", "REGEXP_CONTAINS or REGEXP_EXTRACT"),
    ("RIGHT", "SUBSTR(text, -n)"),
    ("SPLIT_PART STRING_TO_ARRAY", "SPLIT(text, separator)"),
    ("TODAY", "CURRENT_DATE()"),
    ("TO_DATE", "PARSE_DATE or CAST"),
    ("TO_TIMESTAMP FROM_UNIXTIME", "PARSE_TIMESTAMP or TIMESTAMP_SECONDS"),
    ("TO_UNIXTIME", "UNIX_SECONDS"),
    ("UUID", "GENERATE_UUID()"),
    ("WEEK", "WEEK, which begins on Sunday, or ISOWEEK"),
];

fn check_name(name: &str) -> Result<()> {
    if [SCALARS, AGGREGATES, crate::googlesql::search::NAMES]
        .iter()
        .any(|list| is_listed(list, name))
    {
        return Ok(());
    }
    let hint = match REPLACEMENTS.iter().find(|(names, _)| is_listed(names, name)) {
        Some((_, replacement)) => format!("write {replacement}"),
        None => "compute the value with other functions, or in the program".to_owned(),
    };
    Err(refusal(format!("the function {name}"), hint).with_object("function", name))
}

pub(super) fn check(call: &Function) -> Result<()> {
    let written = name_of(&call.name).to_uppercase();
    let name = written.strip_prefix("SAFE.").unwrap_or(&written);
    let hint = "use GROUP BY and a join, or a correlated subquery";
    refuse_if(call.over.is_some(), "window functions", hint)?;
    check_name(name)?;
    refuse_if(call.filter.is_some(), "FILTER", "write COUNTIF, or IF(condition, x, NULL)")?;
    let is_outside = call.null_treatment.is_some() || !call.within_group.is_empty();
    refuse_if(is_outside, "a clause after a call", "write it inside the parentheses")?;
    let FunctionArguments::List(list) = &call.args else { return Ok(()) };
    if is_listed(AGGREGATES, name) {
        refuse_if(name != written, "SAFE. before an aggregate", "leave it out")?;
        check_aggregate(name, list)?;
    } else {
        let has_clause = list.duplicate_treatment.is_some() || !list.clauses.is_empty();
        refuse_if(has_clause, "a clause in the call of a scalar function", "leave it out")?;
    }
    match &list.args[..] {
        [_, _, _, ..] if is_listed("REGEXP_EXTRACT ROUND", name) => {
            Err(refusal(format!("a third argument of {name}"), "leave it out"))
        }
        [_, FunctionArg::Unnamed(FunctionArgExpr::Expr(second)), ..]
            if is_listed(WITH_CONSTANT, name) && !is_constant(second) =>
        {
            let feature = format!("a computed second argument of {name}");
            Err(refusal(feature, "write a literal or a parameter"))
        }
        _ => Ok(()),
    }
}

fn check_aggregate(name: &str, list: &FunctionArgumentList) -> Result<()> {
    use FunctionArgumentClause as Clause;
    let FunctionArgumentList { duplicate_treatment, args, clauses } = list;
    let has_all = *duplicate_treatment == Some(DuplicateTreatment::All);
    refuse_if(has_all, "ALL in an aggregate", "leave it out")?;
    let is_count = matches!(
        &args[..],
        [FunctionArg::Unnamed(FunctionArgExpr::Wildcard | FunctionArgExpr::Expr(_))]
    );
    refuse_if(name == "COUNT" && !is_count, "this form of COUNT", "write COUNT(*) or COUNT(x)")?;
    clauses.iter().try_for_each(|clause| match clause {
        Clause::IgnoreOrRespectNulls(_) => {
            refuse_if(name != "ARRAY_AGG", "IGNORE NULLS outside ARRAY_AGG", "leave it out")
        }
        Clause::Having(_) => {
            let is_distinct = duplicate_treatment.is_some();
            refuse_if(is_distinct, "DISTINCT with HAVING MAX or MIN", "use a subquery")
        }
        Clause::OrderBy(_) | Clause::Limit(_)
            if !is_listed("ARRAY_AGG ARRAY_CONCAT_AGG STRING_AGG", name) =>
        {
            Err(refusal(format!("ORDER BY or LIMIT in {name}"), "use a subquery"))
        }
        Clause::OrderBy(keys) => check_order(keys),
        Clause::Limit(_) => Ok(()),
        _ => Err(refusal(format!("`{clause}` in an aggregate"), "leave it out")),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::googlesql::legacy;

    fn legacy_names() -> impl Iterator<Item = &'static str> {
        legacy::SIGNATURES.iter().map(|signature| signature.name)
    }

    #[test]
    fn no_legacy_function_is_accepted() {
        assert!(legacy_names().count() > 50);
        let accepted: Vec<&str> = legacy_names().filter(|name| check_name(name).is_ok()).collect();
        assert_eq!(accepted, [""; 0]);
    }

    #[test]
    fn no_accepted_function_has_a_replacement() {
        let names = REPLACEMENTS.iter().flat_map(|(names, _)| names.split(' '));
        assert_eq!(names.filter(|name| check_name(name).is_ok()).collect::<Vec<_>>(), [""; 0]);
    }
}
