//! Templates for function and operator calls. Each literal in an example call becomes an argument
//! placeholder.
//!
//! For example, `LPAD('7', 3, '0')` from the function reference becomes `LPAD(□, □, □)`, with the
//! types STRING, INT64 and STRING. This lets the tests call each function with arguments that make
//! sense for it.

use ::tables::{Type, Value, kind_name, unescape_bytes};
use sql::declarations::{Declaration, listed};
use sql::{Literal, Part, PartKind, parts};
use std::sync::LazyLock;

/// A function or operator call.
#[derive(Clone, Debug, PartialEq)]
pub struct Template {
    /// The fragments of the call before, between and after the arguments. There is always one more
    /// fragment than there are arguments.
    pub texts: Vec<String>,
    /// The argument values from the example.
    pub arguments: Vec<Value>,
    /// Whether this calls an aggregate or window function. If so, the call may use a column `x`,
    /// and `arguments` is empty.
    pub is_aggregate: bool,
}

/// Expressions that use operators, which the function reference does not list.
const OPERATORS: [&str; 41] = [
    "1 + 2",
    "1 - 2",
    "2 * 3",
    "7 / 2",
    "- 5",
    "~ 6",
    "5 & 3",
    "5 | 3",
    "5 ^ 3",
    "5 << 2",
    "5 >> 2",
    "'a' || 'b'",
    "[1, 2] || [3]",
    "1 = 2",
    "'a' != 'b'",
    "1 < 2",
    "'a' <= 'b'",
    "1 > 2",
    "1.5 >= 2.5",
    "2 BETWEEN 1 AND 3",
    "2 NOT BETWEEN 1 AND 3",
    "2 IN (1, 2, 3)",
    "'b' NOT IN ('a', 'c')",
    "2 IN UNNEST([1, 2, 3])",
    "'abc' LIKE 'a%'",
    "'abc' NOT LIKE '_b_'",
    "TRUE AND FALSE",
    "TRUE OR FALSE",
    "NOT TRUE",
    "TRUE IS TRUE",
    "TRUE IS NOT FALSE",
    "1 IS NULL",
    "'a' IS NOT NULL",
    "1 IS DISTINCT FROM 2",
    "1.5 IS NOT DISTINCT FROM 2.5",
    "CASE WHEN TRUE THEN 1 ELSE 2 END",
    "CASE 1 WHEN 1 THEN 'a' WHEN 2 THEN 'b' END",
    "DATE '2024-02-29' + 1",
    "DATE '2024-02-29' - 1",
    "DATE '2024-02-29' - DATE '2024-01-01'",
    "SAFE.SUBSTR('abc', 1, -1)",
];

/// The target types for conversions.
const TARGETS: [&str; 12] = [
    "BOOL",
    "INT64",
    "FLOAT64",
    "FLOAT32",
    "NUMERIC",
    "STRING",
    "BYTES",
    "DATE",
    "TIMESTAMP",
    "UUID",
    "ARRAY<INT64>",
    "ARRAY<STRING>",
];

/// Replacements for function examples that are unsuitable for comparing results. All replacements
/// are aggregate or window calls over rows with a column `x`.
const SUBSTITUTES: [(&str, &str); 11] = [
    // The example's result depends on the row order.
    ("ANY_VALUE", "FORMAT('%T', ANY_VALUE(x)) IN UNNEST(ARRAY_AGG(FORMAT('%T', x)))"),
    ("LAST_VALUE", "LAST_VALUE(x) OVER (ORDER BY x ROWS BETWEEN CURRENT ROW AND 1 FOLLOWING)"),
    ("NTH_VALUE", "NTH_VALUE(x, 2) OVER (ORDER BY x ROWS BETWEEN 1 PRECEDING AND 1 FOLLOWING)"),
    // For a single NaN or infinite input, these functions return 0 without `GROUP BY` and NaN with
    // it.
    ("STDDEV_POP", "IF(COUNT(x) > 1, STDDEV_POP(x), NULL)"),
    ("VAR_POP", "IF(COUNT(x) > 1, VAR_POP(x), NULL)"),
    // The result varies from statement to statement, or from row to row.
    ("CURRENT_DATE", "COUNT(DISTINCT CURRENT_DATE('Asia/Tokyo'))"),
    ("CURRENT_TIMESTAMP", "COUNT(DISTINCT CURRENT_TIMESTAMP())"),
    ("GENERATE_UUID", "COUNT(DISTINCT GENERATE_UUID())"),
    ("NEW_UUID", "COUNT(DISTINCT NEW_UUID())"),
    ("RAND", "COUNT(DISTINCT RAND())"),
    // The function has no arguments to vary.
    ("PI", "MAX(PI())"),
];

/// Templates for the replacement calls in `SUBSTITUTES`.
pub static SUBSTITUTE_TEMPLATES: LazyLock<Vec<Template>> =
    LazyLock::new(|| SUBSTITUTES.iter().map(|(_, call)| Template::of_column(call)).collect());

/// All other templates: the examples from the function reference, plus operators and conversions.
pub static TEMPLATES: LazyLock<Vec<Template>> = LazyLock::new(|| {
    let functions = listed().iter().copied().filter(|function| substitute(function).is_none());
    let functions = functions.map(Template::of_function);
    let casts = TARGETS.iter().flat_map(|target| {
        ["CAST", "SAFE_CAST"].map(|cast| Template::of(&format!("{cast}('12' AS {target})")))
    });
    let all = functions.chain(OPERATORS.map(Template::of)).chain(casts);
    all.filter(|template| template.is_aggregate || !template.arguments.is_empty()).collect()
});

fn substitute(function: &Declaration) -> Option<&'static str> {
    SUBSTITUTES.iter().find(|(name, _)| *name == function.name).map(|(_, call)| *call)
}

impl Template {
    /// Returns the template for an entry in the function reference.
    pub fn of_function(function: &Declaration) -> Template {
        match substitute(function) {
            Some(call) => Template::of_column(call),
            None if function.help().is_aggregate() => Template::of_column(function.help().example),
            None => Template::of(function.help().example),
        }
    }

    /// Formats the call. `argument` returns the SQL for the argument at a given position.
    pub fn call(&self, argument: impl Fn(usize) -> String) -> String {
        let mut texts = self.texts.iter();
        let mut call = texts.next().cloned().unwrap_or_default();
        for (index, after) in texts.enumerate() {
            call.push_str(&argument(index));
            call.push_str(after);
        }
        call
    }

    /// Whether an argument passes through a minus sign or another function before the outer call.
    pub fn is_nested(&self) -> bool {
        let text = self.texts.concat();
        !self.is_aggregate && text.matches(['(', '-']).count() > 1
    }

    /// Returns the template for an aggregate or window function call.
    fn of_column(example: &str) -> Template {
        Template { texts: vec![example.to_owned()], arguments: Vec::new(), is_aggregate: true }
    }

    /// Builds a template from an expression, turning its literals into arguments.
    fn of(example: &str) -> Template {
        let parts = parts(example);
        let mut texts = Vec::new();
        let mut arguments = Vec::new();
        let mut at = 0;
        let mut end = 0;
        while at < parts.len() {
            let Some((value, length)) = literal(example, &parts, at) else {
                at += 1;
                continue;
            };
            texts.push(example[end..parts[at].range.start].to_owned());
            arguments.push(value);
            at += length;
            end = parts[at - 1].range.end;
        }
        texts.push(example[end..].to_owned());
        Template { texts, arguments, is_aggregate: false }
    }
}

/// Reads the literal that begins at `parts[at]`. Returns its value and the number of parts that it
/// spans.
fn literal(example: &str, parts: &[Part], at: usize) -> Option<(Value, usize)> {
    let text = |at: usize| parts.get(at).map_or("", |part| &example[part.range.clone()]);
    let before = |back: usize| at.checked_sub(back).map_or("", text);
    match parts.get(at)?.kind {
        PartKind::Number if text(at + 1) == "." => {
            let number = format!("{}.{}", text(at), text(at + 2));
            Some((Value::Float64(number.parse().ok()?), 3))
        }
        PartKind::Number => match text(at).parse() {
            Ok(int) => Some((Value::Int64(int), 1)),
            Err(_) => Some((Value::Float64(text(at).parse().ok()?), 1)),
        },
        PartKind::String => Some((string(text(at))?, 1)),
        // In `x IS NOT TRUE`, the last word belongs to the operator.
        PartKind::Word if before(1) == "IS" || (before(2), before(1)) == ("IS", "NOT") => None,
        PartKind::Word => match text(at) {
            "TRUE" | "true" => Some((true.into(), 1)),
            "FALSE" | "false" => Some((false.into(), 1)),
            name => {
                let typed: Type = name.parse().ok()?;
                let is_string = parts.get(at + 1)?.kind == PartKind::String;
                let Value::String(body) = string(text(at + 1)).filter(|_| is_string)? else {
                    return None;
                };
                Some((Value::parse(&body, &typed).ok()?, 2))
            }
        },
        PartKind::Sign if text(at) == "[" => {
            let is_value = |part: &Part| part.kind != PartKind::Sign;
            let follows = at.checked_sub(1).is_some_and(|before| is_value(&parts[before]));
            let is_subscript = follows || matches!(before(1), "]" | ")");
            (!is_subscript).then(|| array(example, parts, at)).flatten()
        }
        _ => None,
    }
}

/// Parses an array that contains only NULLs and literals of a single type.
fn array(example: &str, parts: &[Part], start: usize) -> Option<(Value, usize)> {
    let mut elements = Vec::new();
    let mut at = start + 1;
    loop {
        let is_null = &example[parts.get(at)?.range.clone()] == "NULL";
        let null = is_null.then_some((Value::Null, 1));
        let (element, length) = null.or_else(|| literal(example, parts, at))?;
        elements.push(element);
        at += length;
        let sign = &example[parts.get(at)?.range.clone()];
        at += 1;
        match sign {
            "," => {}
            "]" => break,
            _ => return None,
        }
    }
    let first = elements.iter().find_map(Value::type_of)?;
    let is_same = |element: &Value| element.type_of().is_none_or(|of| of.same_kind(&first));
    elements.iter().all(is_same).then(|| (Value::Array(elements), at - start))
}

/// Parses a STRING or BYTES literal.
fn string(text: &str) -> Option<Value> {
    let quote = text.find(['\'', '"'])?;
    let prefix = &text[..quote];
    let body = text.get(quote + 1..text.len() - 1)?;
    let bytes = if prefix.contains('r') { body.as_bytes().to_vec() } else { unescape_bytes(body)? };
    Some(if prefix.contains('b') {
        Value::Bytes(bytes)
    } else {
        Value::String(String::from_utf8(bytes).ok()?)
    })
}

/// Formats `value` as an expression that has exactly the type `of`.
pub fn expression(value: &Value, of: &Type) -> String {
    match (value, of) {
        (Value::Null, _) => format!("CAST(NULL AS {})", kind_name(of)),
        (Value::Array(elements), Type::Array(element)) => {
            let element = Type::from(*element);
            let text = |value: &Value| match value {
                Value::Null => "NULL".to_owned(),
                value => expression(value, &element),
            };
            let elements: Vec<String> = elements.iter().map(text).collect();
            format!("ARRAY<{}>[{}]", kind_name(&element), elements.join(", "))
        }
        (Value::Float32(_) | Value::Uuid(_), _) => {
            format!("CAST({} AS {})", Literal(value), kind_name(of))
        }
        // Parenthesise negative numbers. Otherwise a preceding minus operator and the sign would
        // form `--`, which starts a comment.
        _ => match Literal(value).to_string() {
            text if text.starts_with('-') => format!("({text})"),
            text => text,
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(example: &str) -> (String, String) {
        let template = Template::of(example);
        let values: Vec<String> = template.arguments.iter().map(ToString::to_string).collect();
        (template.texts.join("□"), values.join(" "))
    }

    #[test]
    fn literals_become_arguments() {
        let cases = [
            ("LPAD('7', 3, '0')", "LPAD(□, □, □)", "7 3 0"),
            ("TRUNC(-2.85, 1)", "TRUNC(-□, □)", "2.85 1"),
            (r"REGEXP_CONTAINS('x', r'\d+$')", "REGEXP_CONTAINS(□, □)", r"x \d+$"),
            (r"TO_HEX(b'\x00')", "TO_HEX(□)", r"b'\x00'"),
            ("DATE(2024, 2, 29)", "DATE(□, □, □)", "2024 2 29"),
            ("UNIX_DATE(DATE '2024-02-29')", "UNIX_DATE(□)", "2024-02-29"),
            ("ARRAY_SLICE([4, 5], 1, 2)", "ARRAY_SLICE(□, □, □)", "[4,5] 1 2"),
            ("ARRAY_LENGTH(['a', NULL])", "ARRAY_LENGTH(□)", r#"["a",null]"#),
            ("[4, 5][OFFSET(0)]", "□[OFFSET(□)]", "[4,5] 0"),
            ("CAST(2.5 AS INT64)", "CAST(□ AS INT64)", "2.5"),
            ("TRUE IS NOT FALSE", "□ IS NOT FALSE", "true"),
            ("LOWER(x)", "LOWER(x)", ""),
        ];
        for (example, texts, values) in cases {
            assert_eq!(read(example), (texts.to_owned(), values.to_owned()));
        }
    }

    #[test]
    fn every_function_has_a_template() {
        for function in listed() {
            let name = function.name;
            let template = Template::of_function(function);
            let is_drawn =
                TEMPLATES.contains(&template) || SUBSTITUTE_TEMPLATES.contains(&template);
            let can_be_compared = !function.help().varies() || substitute(function).is_some();
            assert!(is_drawn && can_be_compared, "add a call of {name} to SUBSTITUTES");
            assert!(template.texts.concat().contains(name), "the template does not call {name}");
        }
    }

    #[test]
    fn expressions_have_the_type_of_their_value() {
        let float = Type::Float32;
        let floats = Type::Array(float.as_element().expect("not an array"));
        let cases = [
            (Value::Int64(-1), Type::Int64, "(-1)"),
            (Value::Null, Type::String(None), "CAST(NULL AS STRING)"),
            (Value::Float32(1.5), float, "CAST(1.5 AS FLOAT32)"),
            (Value::Array(vec![Value::Null]), floats, "ARRAY<FLOAT32>[NULL]"),
        ];
        for (value, of, text) in cases {
            assert_eq!(expression(&value, &of), text);
        }
    }
}
