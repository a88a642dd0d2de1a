//! Refuses the functions that Cloud Spanner lacks, and the forms of calls that it lacks.

use super::expressions::is_constant;
use super::syntax::check_order;
use super::{is_listed, refusal, refuse_if};
use crate::googlesql::parse::expression::name_of;
use scalar::declarations::{self, Availability, Declaration};
use sqlparser::ast::{
    DuplicateTreatment, Function, FunctionArg, FunctionArgExpr, FunctionArgumentClause,
    FunctionArgumentList, FunctionArguments,
};
use tables::Result;

/// The functions whose second argument must be a literal or a parameter.
const WITH_CONSTANT: &str = "JSON_QUERY JSON_QUERY_ARRAY JSON_VALUE JSON_VALUE_ARRAY STRING_AGG";

/// Functions that Cloud Spanner lacks, with what it has instead.
pub const REPLACEMENTS: &[(&str, &str)] = &[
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
    ("COUNT_IF", "COUNTIF"),
    ("LEN", "LENGTH or ARRAY_LENGTH"),
    ("CURRENT_TIME NOW", "CURRENT_TIMESTAMP()"),
    ("DATE_FORMAT DAYNAME MONTHNAME STRFTIME TO_CHAR", "FORMAT_DATE or FORMAT_TIMESTAMP"),
    ("DATE_PART DATEPART DAY HOUR MINUTE MONTH QUARTER SECOND YEAR", "EXTRACT(part FROM x)"),
    ("GENERATE_SERIES RANGE", "GENERATE_ARRAY"),
    ("GEN_RANDOM_UUID", "NEW_UUID()"),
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
    ("STRPTIME TO_TIMESTAMP FROM_UNIXTIME", "PARSE_TIMESTAMP or TIMESTAMP_SECONDS"),
    ("TO_UNIXTIME", "UNIX_SECONDS"),
    ("UUID", "GENERATE_UUID()"),
    ("WEEK", "WEEK, which begins on Sunday, or ISOWEEK"),
];

/// Returns the declaration of a function, if Cloud Spanner has it too.
pub fn check_name(name: &str) -> Result<&'static Declaration> {
    if let Some(declaration) = declarations::find(name)
        && declaration.availability == Availability::Spanner
    {
        return Ok(declaration);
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
    refuse_if(call.over.is_some() && name != "IS_FIRST", "window functions", hint)?;
    let declaration = check_name(name)?;
    refuse_if(call.filter.is_some(), "FILTER", "write COUNTIF, or IF(condition, x, NULL)")?;
    let is_outside = call.null_treatment.is_some() || !call.within_group.is_empty();
    refuse_if(is_outside, "a clause after a call", "write it inside the parentheses")?;
    let FunctionArguments::List(list) = &call.args else { return Ok(()) };
    if !declaration.aggregate.is_empty() {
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
