//! The SQL function reference. It is used for `\df`, completion and hints in the shell, and for
//! `docs/reference/functions.md`. Tests run each example and check each signature.

/// The signatures of all functions. Each line holds a function name followed by one signature.
const SIGNATURES: &str = include_str!("functions/signatures.txt");

/// An SQL dialect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Dialect {
    /// GoogleSQL.
    GoogleSql,
}

/// An SQL function.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Function {
    /// The name, in upper case.
    pub name: &'static str,
    /// The dialect in which the function has this name.
    pub dialect: Dialect,
    /// The function's category, for example `texts`.
    pub group: &'static str,
    /// The arguments, with optional ones in brackets, for example `text, position[, length]`.
    pub arguments: &'static str,
    /// What the function returns, in one line.
    pub help: &'static str,
    /// An expression that calls the function. It works in `SELECT <example>`, and for `aggregates`
    /// and `windows` in `SELECT <example> FROM UNNEST([1, 2, 3]) AS x`.
    pub example: &'static str,
    /// The example's result in the first row, as the shell prints it in CSV. Empty if the result
    /// varies.
    pub result: &'static str,
}

impl Function {
    const fn new(
        group: &'static str,
        name: &'static str,
        arguments: &'static str,
        help: &'static str,
    ) -> Function {
        Function {
            name,
            dialect: Dialect::GoogleSql,
            group,
            arguments,
            help,
            example: "",
            result: "",
        }
    }

    const fn example(self, example: &'static str, result: &'static str) -> Function {
        Function { example, result, ..self }
    }

    /// Returns the argument and result types, for example `(STRING, INT64[, INT64]) -> STRING`.
    ///
    /// `T` stands for any type that supports the operations the function needs, and `NUMBER` for
    /// any numeric type. Within a signature, each placeholder always stands for the same type.
    /// Implicit conversions, such as INT64 to FLOAT64, do not get separate signatures. Named
    /// arguments (`name => value`) are omitted.
    pub fn signatures(&self) -> Vec<&'static str> {
        let rests = SIGNATURES.lines().filter_map(|line| line.strip_prefix(self.name));
        rests.filter(|rest| rest.starts_with('(')).collect()
    }

    /// Whether two calls with the same arguments can return different results.
    pub fn varies(&self) -> bool {
        self.result.is_empty()
    }

    /// Whether the function computes its value from several rows.
    pub fn is_aggregate(&self) -> bool {
        matches!(self.group, "aggregates" | "windows")
    }
}

const fn conversion(name: &'static str, arguments: &'static str, help: &'static str) -> Function {
    Function::new("conversion", name, arguments, help)
}

const fn condition(name: &'static str, arguments: &'static str, help: &'static str) -> Function {
    Function::new("conditions", name, arguments, help)
}

const fn number(name: &'static str, arguments: &'static str, help: &'static str) -> Function {
    Function::new("numbers", name, arguments, help)
}

const fn text(name: &'static str, arguments: &'static str, help: &'static str) -> Function {
    Function::new("texts", name, arguments, help)
}

const fn bytes(name: &'static str, arguments: &'static str, help: &'static str) -> Function {
    Function::new("bytes", name, arguments, help)
}

const fn time(name: &'static str, arguments: &'static str, help: &'static str) -> Function {
    Function::new("time", name, arguments, help)
}

const fn aggregate(name: &'static str, arguments: &'static str, help: &'static str) -> Function {
    Function::new("aggregates", name, arguments, help)
}

const fn window(name: &'static str, arguments: &'static str, help: &'static str) -> Function {
    Function::new("windows", name, arguments, help)
}

const fn array(name: &'static str, arguments: &'static str, help: &'static str) -> Function {
    Function::new("arrays", name, arguments, help)
}

const fn json(name: &'static str, arguments: &'static str, help: &'static str) -> Function {
    Function::new("JSON", name, arguments, help)
}

const fn network(name: &'static str, arguments: &'static str, help: &'static str) -> Function {
    Function::new("network", name, arguments, help)
}

const fn other(name: &'static str, arguments: &'static str, help: &'static str) -> Function {
    Function::new("other", name, arguments, help)
}

/// All functions, ordered by group and then by name. `docs/reference/functions.md` uses the same
/// order.
pub static FUNCTIONS: &[Function] = &[
    conversion("BOOL", "json", "a JSON boolean as BOOL; fails otherwise")
        .example("BOOL(JSON 'true')", "true"),
    conversion("CAST", "value AS type", "the value as another type; fails if impossible")
        .example("CAST(2.5 AS INT64)", "3"),
    conversion("DATE", "time[, zone]", "the date at a time; also DATE(year, month, day)")
        .example("DATE(2024, 2, 29)", "2024-02-29"),
    conversion("FLOAT32", "json[, wide_number_mode]", "a JSON number as FLOAT32; fails otherwise")
        .example("FLOAT32(JSON '1.5')", "1.5"),
    conversion("FLOAT64", "json[, wide_number_mode]", "a JSON number as FLOAT64; fails otherwise")
        .example("FLOAT64(JSON '1.5')", "1.5"),
    conversion("INT64", "json", "a JSON integer as INT64; fails otherwise")
        .example("INT64(JSON '12')", "12"),
    conversion("LAX_BOOL", "json", "a JSON boolean, number or string as BOOL, or NULL")
        .example(r#"LAX_BOOL(JSON '"true"')"#, "true"),
    conversion("LAX_FLOAT32", "json", "a JSON number or string as FLOAT32, or NULL")
        .example(r#"LAX_FLOAT32(JSON '"1.5"')"#, "1.5"),
    conversion("LAX_FLOAT64", "json", "a JSON number or string as FLOAT64, or NULL")
        .example(r#"LAX_FLOAT64(JSON '"1.5"')"#, "1.5"),
    conversion("LAX_INT64", "json", "a JSON number, string or boolean as INT64, or NULL")
        .example(r#"LAX_INT64(JSON '"12"')"#, "12"),
    conversion("LAX_STRING", "json", "a JSON string, number or boolean as STRING, or NULL")
        .example("LAX_STRING(JSON '12')", "12"),
    conversion("SAFE_CAST", "value AS type", "the value as another type; NULL if impossible")
        .example("SAFE_CAST('x' AS INT64) IS NULL", "true"),
    conversion("STRING", "value[, zone]", "a JSON string, a date or a time as STRING")
        .example("STRING(TIMESTAMP '2024-02-29 12:30:00', 'Asia/Tokyo')", "2024-02-29 21:30:00+09"),
    conversion("TIMESTAMP", "value[, zone]", "a date or a text as TIMESTAMP")
        .example("TIMESTAMP('2024-02-29 12:30:00', 'Asia/Tokyo')", "2024-02-29T03:30:00.000000Z"),
    condition("COALESCE", "value[, ...]", "the first value that is not NULL")
        .example("COALESCE(NULL, 'b', 'c')", "b"),
    condition("GREATEST", "value[, ...]", "the greatest value, or NULL if any is NULL")
        .example("GREATEST(3, 7, 5)", "7"),
    condition("IF", "condition, then, else", "one of two values, depending on a condition")
        .example("IF(1 < 2, 'yes', 'no')", "yes"),
    condition("IFNULL", "value, default", "the value, or the default if it is NULL")
        .example("IFNULL(NULL, 0)", "0"),
    condition("LEAST", "value[, ...]", "the least value, or NULL if any is NULL")
        .example("LEAST(3, 7, 5)", "3"),
    condition("NULLIF", "value, other", "the value, or NULL if both are equal")
        .example("NULLIF(5, 0)", "5"),
    condition(
        "REPLACE_FIELDS",
        "struct, value AS field[, ...]",
        "the STRUCT with other values in some fields",
    )
    .example("REPLACE_FIELDS(STRUCT(1 AS a), 2 AS a).a", "2"),
    number("ABS", "number", "the absolute value").example("ABS(-5)", "5"),
    number("ACOS", "number", "the arc cosine in radians").example("ROUND(ACOS(0), 4)", "1.5708"),
    number("ACOSH", "number", "the inverse hyperbolic cosine")
        .example("ROUND(ACOSH(2), 4)", "1.317"),
    number("ASIN", "number", "the arc sine in radians").example("ROUND(ASIN(1), 4)", "1.5708"),
    number("ASINH", "number", "the inverse hyperbolic sine")
        .example("ROUND(ASINH(1), 4)", "0.8814"),
    number("ATAN", "number", "the arc tangent in radians").example("ROUND(ATAN(1), 4)", "0.7854"),
    number("ATAN2", "y, x", "the angle of the point (x, y) in radians")
        .example("ROUND(ATAN2(1, -1), 4)", "2.3562"),
    number("ATANH", "number", "the inverse hyperbolic tangent")
        .example("ROUND(ATANH(0.5), 4)", "0.5493"),
    number("BIT_COUNT", "value", "the number of bits that are 1 in an INT64 or BYTES")
        .example("BIT_COUNT(7)", "3"),
    number("BIT_REVERSE", "number, keep_sign", "the bits of an INT64 in reverse order")
        .example("BIT_REVERSE(100, true)", "1369094286720630784"),
    number("CBRT", "number", "the cube root").example("CBRT(27)", "3"),
    number("CEIL", "number", "the number rounded up to an integer").example("CEIL(2.1)", "3"),
    number("CEILING", "number", "same as CEIL").example("CEILING(2.1)", "3"),
    number("COS", "angle", "the cosine of an angle in radians")
        .example("ROUND(COS(1), 4)", "0.5403"),
    number("COSH", "number", "the hyperbolic cosine").example("ROUND(COSH(1), 4)", "1.5431"),
    number("COT", "angle", "the cotangent of an angle in radians")
        .example("ROUND(COT(1), 4)", "0.6421"),
    number("DIV", "dividend, divisor", "the quotient without its fraction; fails for divisor 0")
        .example("DIV(-7, 2)", "-3"),
    number("EXP", "number", "e to the power of the number").example("ROUND(EXP(1), 4)", "2.7183"),
    number("FLOOR", "number", "the number rounded down to an integer").example("FLOOR(-2.1)", "-3"),
    number("IEEE_DIVIDE", "dividend, divisor", "the quotient; infinite or NaN for divisor 0")
        .example("IEEE_DIVIDE(1, 0)", "inf"),
    number("IS_INF", "number", "whether the number is infinite")
        .example("IS_INF(IEEE_DIVIDE(1, 0))", "true"),
    number("IS_NAN", "number", "whether the number is NaN")
        .example("IS_NAN(IEEE_DIVIDE(0, 0))", "true"),
    number("LN", "number", "the natural logarithm").example("ROUND(LN(10), 4)", "2.3026"),
    number("LOG", "number[, base]", "the logarithm; natural without a base")
        .example("ROUND(LOG(8, 2), 4)", "3"),
    number("LOG10", "number", "the logarithm to base 10").example("LOG10(1000)", "3"),
    number("MOD", "dividend, divisor", "the remainder, with the sign of the dividend")
        .example("MOD(-7, 3)", "-1"),
    number("PI", "", "the constant π").example("PI()", "3.141592653589793"),
    number("POW", "base, exponent", "the base raised to the exponent, as FLOAT64 or NUMERIC")
        .example("POW(2, 10)", "1024"),
    number("POWER", "base, exponent", "same as POW").example("POWER(2, 10)", "1024"),
    number("RAND", "", "a random FLOAT64, at least 0 and less than 1").example("RAND()", ""),
    number("ROUND", "number[, digits]", "the rounded number; halves are rounded away from zero")
        .example("ROUND(3.14159, 2)", "3.14"),
    number("SAFE_ADD", "a, b", "the sum, or NULL if it overflows")
        .example("SAFE_ADD(9223372036854775807, 1) IS NULL", "true"),
    number("SAFE_DIVIDE", "dividend, divisor", "the quotient, or NULL for divisor 0 or overflow")
        .example("SAFE_DIVIDE(1, 0) IS NULL", "true"),
    number("SAFE_MULTIPLY", "a, b", "the product, or NULL if it overflows")
        .example("SAFE_MULTIPLY(9223372036854775807, 2) IS NULL", "true"),
    number("SAFE_NEGATE", "number", "the number with the opposite sign, or NULL if it overflows")
        .example("SAFE_NEGATE(5)", "-5"),
    number("SAFE_SUBTRACT", "a, b", "the difference, or NULL if it overflows")
        .example("SAFE_SUBTRACT(7, 5)", "2"),
    number("SIGN", "number", "-1 for negative numbers, 0 for zero, 1 for positive numbers")
        .example("SIGN(-5)", "-1"),
    number("SIN", "angle", "the sine of an angle in radians").example("ROUND(SIN(1), 4)", "0.8415"),
    number("SINH", "number", "the hyperbolic sine").example("ROUND(SINH(1), 4)", "1.1752"),
    number("SQRT", "number", "the square root; fails for negative numbers")
        .example("SQRT(16)", "4"),
    number("TAN", "angle", "the tangent of an angle in radians")
        .example("ROUND(TAN(1), 4)", "1.5574"),
    number("TANH", "number", "the hyperbolic tangent").example("ROUND(TANH(1), 4)", "0.7616"),
    number("TRUNC", "number[, digits]", "the number, rounded towards zero")
        .example("TRUNC(-2.85, 1)", "-2.8"),
    text("ASCII", "text", "the ASCII code of the first character, or 0 for an empty text")
        .example("ASCII('abc')", "97"),
    text("BYTE_LENGTH", "value", "the number of bytes; texts are in UTF-8")
        .example("BYTE_LENGTH('né')", "3"),
    text("CHARACTER_LENGTH", "text", "same as CHAR_LENGTH").example("CHARACTER_LENGTH('né')", "2"),
    text("CHAR_LENGTH", "text", "the number of characters").example("CHAR_LENGTH('né')", "2"),
    text("CHR", "code_point", "the character with this code point").example("CHR(233)", "é"),
    text("CODE_POINTS_TO_STRING", "code_points", "the text with these code points")
        .example("CODE_POINTS_TO_STRING([110, 233])", "né"),
    text("CONCAT", "value[, ...]", "the values, joined to one STRING or BYTES")
        .example("CONCAT('a', 'b', 'c')", "abc"),
    text("ENDS_WITH", "value, end", "whether the value ends with another one")
        .example("ENDS_WITH('invoice.pdf', '.pdf')", "true"),
    text("FORMAT", "format[, value[, ...]]", "the format with the values in it")
        .example("FORMAT('%s: %.2f', 'total', 2.5)", "total: 2.50"),
    text("INITCAP", "text", "the text with each word capitalized")
        .example("INITCAP('hello wide world')", "Hello Wide World"),
    text("INSTR", "text, part", "same as STRPOS").example("INSTR('banana', 'na')", "3"),
    text("LCASE", "value", "same as LOWER").example("LCASE('ABC')", "abc"),
    text("LEFT", "value, length", "the first characters or bytes")
        .example("LEFT('spanner', 4)", "span"),
    text("LENGTH", "value", "the number of characters or bytes").example("LENGTH('né')", "2"),
    text("LOWER", "value", "the value in lower case").example("LOWER('ABC')", "abc"),
    text("LPAD", "value, length[, pattern]", "the value, padded on the left or cut to a length")
        .example("LPAD('7', 3, '0')", "007"),
    text("LTRIM", "value[, characters]", "the value without leading white space or characters")
        .example("LTRIM('007', '0')", "7"),
    text("NORMALIZE", "text[, form]", "the text in a normal form of Unicode: NFC, NFD, NFKC, NFKD")
        .example("NORMALIZE('ﬁve', NFKC)", "five"),
    text("NORMALIZE_AND_CASEFOLD", "text[, form]", "as NORMALIZE, for comparisons without case")
        .example("NORMALIZE_AND_CASEFOLD('Straße')", "strasse"),
    text("OCTET_LENGTH", "value", "same as BYTE_LENGTH").example("OCTET_LENGTH('né')", "3"),
    text("REGEXP_CONTAINS", "value, pattern", "whether a part of the value matches the pattern")
        .example(r"REGEXP_CONTAINS('order 12', r'\d+$')", "true"),
    text("REGEXP_EXTRACT", "value, pattern[, start[, number]]", "a match, or its group; or NULL")
        .example(r"REGEXP_EXTRACT('a=1, b=2', r'(\w)=', 1, 2)", "b"),
    text("REGEXP_EXTRACT_ALL", "text, pattern", "an array of the matches, or of their groups")
        .example(r"REGEXP_EXTRACT_ALL('a=1, b=2', r'(\w)=')", r#"["a","b"]"#),
    text("REGEXP_INSTR", "text, pattern[, start[, number]]", "the position of a match, or 0")
        .example(r"REGEXP_INSTR('order 12', r'\d')", "7"),
    text("REGEXP_REPLACE", "value, pattern, new", "the value with all matches replaced")
        .example(r"REGEXP_REPLACE('a=1, b=2', r'(\w)=(\d)', r'\2\1')", "1a, 2b"),
    text("REPEAT", "value, count", "the value, repeated").example("REPEAT('ab', 3)", "ababab"),
    text("REPLACE", "value, old, new", "the value with all occurrences of a part replaced")
        .example("REPLACE('banana', 'an', 'AN')", "bANANa"),
    text("REVERSE", "value", "the characters of a text or the bytes in reverse order")
        .example("REVERSE('abc')", "cba"),
    text("RIGHT", "value, length", "the last characters or bytes")
        .example("RIGHT('spanner', 3)", "ner"),
    text("RPAD", "value, length[, pattern]", "the value, padded on the right or cut to a length")
        .example("RPAD('ab', 5, '.')", "ab..."),
    text("RTRIM", "value[, characters]", "the value without trailing white space or characters")
        .example("RTRIM('1.500', '0')", "1.5"),
    text("SOUNDEX", "text", "the Soundex code, which is equal for similar sounds")
        .example("SOUNDEX('Robert')", "R163"),
    text("SPLIT", "value[, separator]", "an array of the parts, by default between commas")
        .example("SPLIT('a,b,c')", r#"["a","b","c"]"#),
    text("SPLIT_SUBSTR", "text, separator, first[, count]", "some of the parts, joined again")
        .example("SPLIT_SUBSTR('www.example.com', '.', -2)", "example.com"),
    text("STARTS_WITH", "value, start", "whether the value starts with another one")
        .example("STARTS_WITH('order-12', 'order-')", "true"),
    text("STRPOS", "value, part", "the position of a part, counted from 1; 0 if there is none")
        .example("STRPOS('banana', 'na')", "3"),
    text("SUBSTR", "value, position[, length]", "a part; negative positions count from the end")
        .example("SUBSTR('spanner', 2, 3)", "pan"),
    text("SUBSTRING", "value, position[, length]", "same as SUBSTR")
        .example("SUBSTRING('spanner', -3)", "ner"),
    text("TO_CODE_POINTS", "value", "an array of the code points of a text, or of the bytes")
        .example("TO_CODE_POINTS('né')", "[110,233]"),
    text("TRANSLATE", "text, old, new", "the text with single characters replaced")
        .example("TRANSLATE('2024/02/29', '/', '-')", "2024-02-29"),
    text("TRIM", "value[, characters]", "LTRIM and RTRIM together")
        .example("TRIM('--a-b--', '-')", "a-b"),
    text("UCASE", "value", "same as UPPER").example("UCASE('abc')", "ABC"),
    text("UPPER", "value", "the value in upper case").example("UPPER('abc')", "ABC"),
    bytes("CODE_POINTS_TO_BYTES", "numbers", "the bytes with these values")
        .example("CODE_POINTS_TO_BYTES([65, 98, 0])", r"b'Ab\x00'"),
    bytes("FARM_FINGERPRINT", "value", "the FarmHash fingerprint as INT64")
        .example("FARM_FINGERPRINT('abc')", "2640714258260161385"),
    bytes("FROM_BASE32", "text", "the bytes of a text in Base32")
        .example("FROM_BASE32('MFRGG===')", "b'abc'"),
    bytes("FROM_BASE64", "text", "the bytes of a text in Base64")
        .example("FROM_BASE64('YWJj')", "b'abc'"),
    bytes("FROM_HEX", "text", "the bytes of a hexadecimal text")
        .example("FROM_HEX('616263')", "b'abc'"),
    bytes("MD5", "value", "the MD5 hash, which is not secure")
        .example("TO_HEX(MD5('abc'))", "900150983cd24fb0d6963f7d28e17f72"),
    bytes("SAFE_CONVERT_BYTES_TO_STRING", "bytes", "the bytes as text, with � for invalid UTF-8")
        .example("SAFE_CONVERT_BYTES_TO_STRING(b'abc')", "abc"),
    bytes("SHA1", "value", "the SHA-1 hash, which is not secure")
        .example("TO_HEX(SHA1('abc'))", "a9993e364706816aba3e25717850c26c9cd0d89d"),
    bytes("SHA256", "value", "the SHA-256 hash")
        .example("LEFT(TO_HEX(SHA256('abc')), 8)", "ba7816bf"),
    bytes("SHA512", "value", "the SHA-512 hash")
        .example("LEFT(TO_HEX(SHA512('abc')), 8)", "ddaf35a1"),
    bytes("TO_BASE32", "bytes", "the bytes in Base32").example("TO_BASE32(b'abc')", "MFRGG==="),
    bytes("TO_BASE64", "bytes", "the bytes in Base64").example("TO_BASE64(b'abc')", "YWJj"),
    bytes("TO_HEX", "bytes", "the bytes in hexadecimal").example("TO_HEX(b'abc')", "616263"),
    time("ADDDATE", "date, days", "the date plus days; also as DATE_ADD, with an INTERVAL")
        .example("ADDDATE(DATE '2024-02-28', 2)", "2024-03-01"),
    time("CURRENT_DATE", "[zone]", "the current date in a zone, by default that of the database")
        .example("CURRENT_DATE('Asia/Tokyo')", ""),
    time("CURRENT_TIMESTAMP", "", "the current time").example("CURRENT_TIMESTAMP()", ""),
    time("DATE_ADD", "date, INTERVAL count unit", "the date plus days, weeks, months or years")
        .example("DATE_ADD(DATE '2024-01-31', INTERVAL 1 MONTH)", "2024-02-29"),
    time("DATE_DIFF", "end, start, unit", "the number of unit boundaries between two dates")
        .example("DATE_DIFF(DATE '2024-03-01', DATE '2024-02-01', DAY)", "29"),
    time("DATE_FROM_UNIX_DATE", "days", "the date this many days after 1970-01-01")
        .example("DATE_FROM_UNIX_DATE(19782)", "2024-02-29"),
    time("DATE_SUB", "date, INTERVAL count unit", "the date minus days, weeks, months or years")
        .example("DATE_SUB(DATE '2024-03-01', INTERVAL 1 DAY)", "2024-02-29"),
    time("DATE_TRUNC", "date, unit", "the first day of the week, month, quarter or year")
        .example("DATE_TRUNC(DATE '2024-02-29', MONTH)", "2024-02-01"),
    time("EXTRACT", "part FROM time [AT TIME ZONE zone]", "a part such as YEAR, WEEK or HOUR")
        .example("EXTRACT(YEAR FROM DATE '2024-02-29')", "2024"),
    time("FORMAT_DATE", "format, date", "the date in a format")
        .example("FORMAT_DATE('%d %B %Y', DATE '2024-02-29')", "29 February 2024"),
    time("FORMAT_TIMESTAMP", "format, time[, zone]", "the time in a format")
        .example("FORMAT_TIMESTAMP('%H:%M', TIMESTAMP '2024-02-29', 'Asia/Tokyo')", "09:00"),
    time("GENERATE_DATE_ARRAY", "first, last[, INTERVAL count unit]", "an array of dates").example(
        "GENERATE_DATE_ARRAY('2024-01-01', '2024-03-01', INTERVAL 1 MONTH)",
        r#"["2024-01-01","2024-02-01","2024-03-01"]"#,
    ),
    time("JUSTIFY_DAYS", "interval", "the interval with a month for each 30 days")
        .example("JUSTIFY_DAYS(INTERVAL 45 DAY)", "P1M15D"),
    time("JUSTIFY_HOURS", "interval", "the interval with a day for each 24 hours")
        .example("JUSTIFY_HOURS(INTERVAL 30 HOUR)", "P1DT6H"),
    time("JUSTIFY_INTERVAL", "interval", "the interval with whole months and days, and one sign")
        .example("JUSTIFY_INTERVAL(INTERVAL 750 HOUR)", "P1M1DT6H"),
    time(
        "MAKE_INTERVAL",
        "[year][, month][, day][, hour][, minute][, second]",
        "an interval; the arguments also have these names",
    )
    .example("MAKE_INTERVAL(1, hour => 3)", "P1YT3H"),
    time("PARSE_DATE", "format, text", "the date in a text of this format")
        .example("PARSE_DATE('%d.%m.%Y', '29.02.2024')", "2024-02-29"),
    time("PARSE_TIMESTAMP", "format, text[, zone]", "the time in a text of this format")
        .example("PARSE_TIMESTAMP('%Y-%m-%d %H', '2024-02-29 12')", "2024-02-29T12:00:00.000000Z"),
    time("SUBDATE", "date, days", "the date minus days; also as DATE_SUB, with an INTERVAL")
        .example("SUBDATE(DATE '2024-03-01', 2)", "2024-02-28"),
    time("TIMESTAMP_ADD", "time, INTERVAL count unit", "the time plus days or smaller units")
        .example("DATE(TIMESTAMP_ADD(TIMESTAMP '2024-02-29', INTERVAL 24 HOUR))", "2024-03-01"),
    time("TIMESTAMP_DIFF", "end, start, unit", "the number of whole units between two times")
        .example("TIMESTAMP_DIFF(TIMESTAMP '2024-03-01', TIMESTAMP '2024-02-28', HOUR)", "48"),
    time("TIMESTAMP_MICROS", "count", "the time this many microseconds after 1970-01-01")
        .example("TIMESTAMP_MICROS(1709210096123456)", "2024-02-29T12:34:56.123456Z"),
    time("TIMESTAMP_MILLIS", "count", "the time this many milliseconds after 1970-01-01")
        .example("TIMESTAMP_MILLIS(1709210096123)", "2024-02-29T12:34:56.123000Z"),
    time("TIMESTAMP_SECONDS", "count", "the time this many seconds after 1970-01-01")
        .example("TIMESTAMP_SECONDS(1709210096)", "2024-02-29T12:34:56.000000Z"),
    time("TIMESTAMP_SUB", "time, INTERVAL count unit", "the time minus days or smaller units")
        .example("DATE(TIMESTAMP_SUB(TIMESTAMP '2024-03-01', INTERVAL 1 HOUR))", "2024-02-29"),
    time("TIMESTAMP_TRUNC", "time, unit[, zone]", "the start of the unit that contains the time")
        .example("TIMESTAMP_TRUNC('2024-02-29 12:34:56', HOUR)", "2024-02-29T12:00:00.000000Z"),
    time("UNIX_DATE", "date", "the number of days since 1970-01-01")
        .example("UNIX_DATE(DATE '2024-02-29')", "19782"),
    time("UNIX_MICROS", "time", "the number of microseconds since 1970-01-01")
        .example("UNIX_MICROS(TIMESTAMP '2024-02-29')", "1709164800000000"),
    time("UNIX_MILLIS", "time", "the number of milliseconds since 1970-01-01")
        .example("UNIX_MILLIS(TIMESTAMP '2024-02-29')", "1709164800000"),
    time("UNIX_SECONDS", "time", "the number of seconds since 1970-01-01")
        .example("UNIX_SECONDS(TIMESTAMP '2024-02-29')", "1709164800"),
    aggregate("ANY_VALUE", "value", "the value of one of the rows")
        .example("ANY_VALUE(x > 0)", "true"),
    aggregate("APPROX_COUNT_DISTINCT", "value", "the approximate number of distinct values")
        .example("APPROX_COUNT_DISTINCT(x)", "3"),
    aggregate("ARRAY_AGG", "[DISTINCT] value [IGNORE NULLS] [ORDER BY key]", "an array of values")
        .example("ARRAY_AGG(x ORDER BY x DESC)", "[3,2,1]"),
    aggregate("ARRAY_CONCAT_AGG", "array [ORDER BY key]", "the elements of all arrays")
        .example("ARRAY_CONCAT_AGG([x] ORDER BY x DESC)", "[3,2,1]"),
    aggregate("AVG", "[DISTINCT] number", "the average").example("AVG(x)", "2"),
    aggregate("BIT_AND", "number", "the bitwise AND of the numbers").example("BIT_AND(x)", "0"),
    aggregate("BIT_OR", "number", "the bitwise OR of the numbers").example("BIT_OR(x)", "3"),
    aggregate("BIT_XOR", "number", "the bitwise XOR of the numbers").example("BIT_XOR(x)", "0"),
    aggregate("CORR", "y, x", "the Pearson correlation coefficient, from -1 to 1")
        .example("CORR(x, -x)", "-1"),
    aggregate("COUNT", "[DISTINCT] value", "the number of non-NULL values; COUNT(*) counts rows")
        .example("COUNT(*)", "3"),
    aggregate("COUNTIF", "condition", "the number of rows for which the condition is true")
        .example("COUNTIF(x > 1)", "2"),
    aggregate("COVAR_POP", "y, x", "the population covariance")
        .example("COVAR_POP(x, x)", "0.6666666666666666"),
    aggregate("COVAR_SAMP", "y, x", "the sample covariance").example("COVAR_SAMP(x, x)", "1"),
    aggregate("LOGICAL_AND", "condition", "whether the condition is true for all rows")
        .example("LOGICAL_AND(x > 1)", "false"),
    aggregate("LOGICAL_OR", "condition", "whether the condition is true for any row")
        .example("LOGICAL_OR(x > 1)", "true"),
    aggregate("MAX", "value", "the greatest value").example("MAX(x)", "3"),
    aggregate("MIN", "value", "the least value").example("MIN(x)", "1"),
    aggregate("STDDEV", "number", "same as STDDEV_SAMP").example("STDDEV(x)", "1"),
    aggregate("STDDEV_POP", "number", "the population standard deviation")
        .example("STDDEV_POP(x)", "0.816496580927726"),
    aggregate("STDDEV_SAMP", "number", "the sample standard deviation")
        .example("STDDEV_SAMP(x)", "1"),
    aggregate("STRING_AGG", "[DISTINCT] value[, separator] [ORDER BY key]", "the joined values")
        .example("STRING_AGG(CAST(x AS STRING), '-' ORDER BY x)", "1-2-3"),
    aggregate("SUM", "[DISTINCT] number", "the sum; fails if it overflows").example("SUM(x)", "6"),
    aggregate("VARIANCE", "number", "same as VAR_SAMP").example("VARIANCE(x)", "1"),
    aggregate("VAR_POP", "number", "the population variance")
        .example("VAR_POP(x)", "0.6666666666666666"),
    aggregate("VAR_SAMP", "number", "the sample variance").example("VAR_SAMP(x)", "1"),
    window("CUME_DIST", "", "the fraction of rows up to this one, with its peers")
        .example("CUME_DIST() OVER (ORDER BY x)", "0.3333333333333333"),
    window("DENSE_RANK", "", "the rank; equal for peers, without gaps")
        .example("DENSE_RANK() OVER (ORDER BY x)", "1"),
    window("FIRST_VALUE", "value [IGNORE NULLS]", "the value in the first row of the frame")
        .example("FIRST_VALUE(x) OVER (ORDER BY x)", "1"),
    window("LAG", "value[, rows[, default]]", "the value in the previous row, or some rows before")
        .example("LAG(x, 1, 0) OVER (ORDER BY x)", "0"),
    window("LAST_VALUE", "value [IGNORE NULLS]", "the value in the last row of the frame")
        .example("LAST_VALUE(x) OVER ()", "3"),
    window("LEAD", "value[, rows[, default]]", "the value in the next row, or some rows after")
        .example("LEAD(x) OVER (ORDER BY x)", "2"),
    window("NTH_VALUE", "value, number", "the value in the row with this number in the frame")
        .example("NTH_VALUE(x, 2) OVER ()", "2"),
    window("NTILE", "count", "the number of the row's bucket; sizes differ by at most one")
        .example("NTILE(2) OVER (ORDER BY x)", "1"),
    window("PERCENTILE_CONT", "number, fraction", "the interpolated percentile; 0.5: the median")
        .example("PERCENTILE_CONT(x, 0.5) OVER ()", "2"),
    window("PERCENT_RANK", "", "the rank as a fraction from 0 to 1")
        .example("PERCENT_RANK() OVER (ORDER BY x)", "0"),
    window("RANK", "", "the rank; equal for peers, with gaps after them")
        .example("RANK() OVER (ORDER BY x)", "1"),
    window("ROW_NUMBER", "", "the number of the row, counted from 1")
        .example("ROW_NUMBER() OVER (ORDER BY x)", "1"),
    array("ARRAY", "subquery", "an array of the values that a subquery returns")
        .example("ARRAY(SELECT x * 2 FROM UNNEST([1, 2, 3]) AS x ORDER BY x)", "[2,4,6]"),
    array("ARRAY_CONCAT", "array[, ...]", "the joined arrays")
        .example("ARRAY_CONCAT([1, 2], [3])", "[1,2,3]"),
    array("ARRAY_FILTER", "array, lambda", "the elements for which the lambda is true")
        .example("ARRAY_FILTER([4, 5, 6], e -> e > 4)", "[5,6]"),
    array("ARRAY_FIRST", "array", "the first element; fails if there is none")
        .example("ARRAY_FIRST([4, 5, 6])", "4"),
    array(
        "ARRAY_INCLUDES",
        "array, value",
        "whether the array contains the value, or an element for which a lambda is true",
    )
    .example("ARRAY_INCLUDES([4, 5, 6], 5)", "true"),
    array("ARRAY_INCLUDES_ALL", "array, values", "whether the array contains all of the values")
        .example("ARRAY_INCLUDES_ALL([4, 5, 6], [5, 7])", "false"),
    array("ARRAY_INCLUDES_ANY", "array, values", "whether the array contains any of the values")
        .example("ARRAY_INCLUDES_ANY([4, 5, 6], [5, 7])", "true"),
    array("ARRAY_IS_DISTINCT", "array", "whether no element occurs twice")
        .example("ARRAY_IS_DISTINCT([4, 5, 4])", "false"),
    array("ARRAY_LAST", "array", "the last element; fails if there is none")
        .example("ARRAY_LAST([4, 5, 6])", "6"),
    array("ARRAY_LENGTH", "array", "the number of elements")
        .example("ARRAY_LENGTH([4, 5, 6])", "3"),
    array("ARRAY_MAX", "array", "the greatest element").example("ARRAY_MAX([4, 6, 5])", "6"),
    array("ARRAY_MIN", "array", "the least element").example("ARRAY_MIN([4, 6, 5])", "4"),
    array("ARRAY_REVERSE", "array", "the elements in reverse order")
        .example("ARRAY_REVERSE([4, 5, 6])", "[6,5,4]"),
    array("ARRAY_SLICE", "array, first, last", "the elements from one offset to another")
        .example("ARRAY_SLICE([4, 5, 6, 7], 1, 2)", "[5,6]"),
    array("ARRAY_TO_STRING", "array, separator[, null_text]", "the joined texts of an array")
        .example("ARRAY_TO_STRING(['a', NULL, 'c'], '-', '?')", "a-?-c"),
    array("ARRAY_TRANSFORM", "array, lambda", "the value of the lambda for each element")
        .example("ARRAY_TRANSFORM([4, 5, 6], (e, i) -> e * i)", "[0,5,12]"),
    array("COSINE_DISTANCE", "vector, vector", "1 minus the cosine of the angle between them")
        .example("COSINE_DISTANCE([1.0, 0.0], [0.0, 2.0])", "1"),
    array("DOT_PRODUCT", "vector, vector", "the dot product")
        .example("DOT_PRODUCT([1.0, 2.0], [3.0, 4.0])", "11"),
    array("EUCLIDEAN_DISTANCE", "vector, vector", "the distance between two points")
        .example("EUCLIDEAN_DISTANCE([1.0, 2.0], [4.0, 6.0])", "5"),
    array("GENERATE_ARRAY", "first, last[, step]", "the numbers from the first to the last")
        .example("GENERATE_ARRAY(0, 10, 5)", "[0,5,10]"),
    array("OFFSET", "position", "in array[OFFSET(n)]: an element, counted from 0")
        .example("[4, 5, 6][OFFSET(0)]", "4"),
    array("ORDINAL", "position", "in array[ORDINAL(n)]: an element, counted from 1")
        .example("[4, 5, 6][ORDINAL(1)]", "4"),
    array("SAFE_OFFSET", "position", "same as OFFSET, but NULL if the element does not exist")
        .example("[4, 5, 6][SAFE_OFFSET(3)] IS NULL", "true"),
    array("SAFE_ORDINAL", "position", "same as ORDINAL, but NULL if the element does not exist")
        .example("[4, 5, 6][SAFE_ORDINAL(0)] IS NULL", "true"),
    json("BOOL_ARRAY", "document", "a JSON array of booleans as ARRAY<BOOL>; fails otherwise")
        .example("BOOL_ARRAY(JSON '[true, false]')", "[true,false]"),
    json("FLOAT32_ARRAY", "document[, wide_number_mode]", "a JSON array of numbers as FLOAT32")
        .example("FLOAT32_ARRAY(JSON '[1.5, 2.25]')", "[1.5,2.25]"),
    json("FLOAT64_ARRAY", "document[, wide_number_mode]", "a JSON array of numbers as FLOAT64")
        .example("FLOAT64_ARRAY(JSON '[1.5, 2.25]')", "[1.5,2.25]"),
    json("INT64_ARRAY", "document", "a JSON array of integers as ARRAY<INT64>; fails otherwise")
        .example("INT64_ARRAY(JSON '[5, 6]')", "[5,6]"),
    json("JSON_ARRAY", "[value[, ...]]", "a JSON array")
        .example("JSON_ARRAY(1, 'x', NULL)", r#"[1,"x",null]"#),
    json(
        "JSON_ARRAY_APPEND",
        "document, path, value[, ...][, append_each_element => TRUE]",
        "the document with new elements at the end of the array at a path",
    )
    .example(r#"JSON_ARRAY_APPEND(JSON '{"a": [5]}', '$.a', 6)"#, r#"{"a":[5,6]}"#),
    json(
        "JSON_ARRAY_INSERT",
        "document, path, value[, ...][, insert_each_element => TRUE]",
        "the document with new elements before the element at a path",
    )
    .example("JSON_ARRAY_INSERT(JSON '[5, 7]', '$[1]', 6)", "[5,6,7]"),
    json("JSON_CONTAINS", "document, part", "whether the document contains all values of the part")
        .example(r#"JSON_CONTAINS(JSON '{"a": [5, 6]}', JSON '{"a": [6]}')"#, "true"),
    json("JSON_KEYS", "document[, max_depth][, mode => 'strict']", "the paths of all members")
        .example(r#"JSON_KEYS(JSON '{"a": {"b": 1}}')"#, r#"["a","a.b"]"#),
    json("JSON_OBJECT", "[name, value[, ...]]", "a JSON object; also JSON_OBJECT(names, values)")
        .example("JSON_OBJECT('id', 1, 'tags', ['a', 'b'])", r#"{"id":1,"tags":["a","b"]}"#),
    json("JSON_QUERY", "document, path", "the part at a path, of the same type as the document")
        .example(r#"JSON_QUERY(JSON '{"a": {"b": [5, 6]}}', '$.a')"#, r#"{"b":[5,6]}"#),
    json("JSON_QUERY_ARRAY", "document[, path]", "the elements of an array, as in JSON_QUERY")
        .example(r#"JSON_QUERY_ARRAY('{"a": [5, 6]}', '$.a')"#, r#"["5","6"]"#),
    json("JSON_REMOVE", "document, path[, ...]", "the document without the parts at the paths")
        .example(r#"JSON_REMOVE(JSON '{"a": 1, "b": 2}', '$.a')"#, r#"{"b":2}"#),
    json(
        "JSON_SET",
        "document, path, value[, ...][, create_if_missing => TRUE]",
        "the document with a new value at a path",
    )
    .example(r#"JSON_SET(JSON '{"a": 1}', '$.b', 2)"#, r#"{"a":1,"b":2}"#),
    json(
        "JSON_STRIP_NULLS",
        "document[, path][, include_arrays => TRUE][, remove_empty => FALSE]",
        "the document without JSON nulls",
    )
    .example(r#"JSON_STRIP_NULLS(JSON '{"a": null, "b": 1}')"#, r#"{"b":1}"#),
    json("JSON_TYPE", "document", "object, array, string, number, boolean or null")
        .example("JSON_TYPE(JSON '[5, 6]')", "array"),
    json("JSON_VALUE", "document[, path]", "the scalar at a path as STRING, or NULL")
        .example(r#"JSON_VALUE(JSON '{"a": [5, 6]}', '$.a[1]')"#, "6"),
    json("JSON_VALUE_ARRAY", "document[, path]", "the scalars of an array as STRING")
        .example(r#"JSON_VALUE_ARRAY(JSON '{"a": [5, 6]}', '$.a')"#, r#"["5","6"]"#),
    json("PARSE_JSON", "text[, wide_number_mode]", "the JSON document in a text")
        .example(r#"PARSE_JSON('{"a": 1}')"#, r#"{"a":1}"#),
    json("SAFE_TO_JSON", "value", "the value as JSON; numbers with many digits become texts")
        .example("SAFE_TO_JSON(9007199254740993)", r#""9007199254740993""#),
    json("STRING_ARRAY", "document", "a JSON array of strings as ARRAY<STRING>; fails otherwise")
        .example(r#"STRING_ARRAY(JSON '["a", "b"]')"#, r#"["a","b"]"#),
    json("TO_JSON", "value[, stringify_wide_numbers]", "the value as JSON")
        .example("TO_JSON(DATE '2024-02-29')", r#""2024-02-29""#),
    json("TO_JSON_STRING", "document[, indent]", "the text of a JSON document")
        .example(r#"TO_JSON_STRING(JSON '{"b": 1, "a": 2}')"#, r#"{"a":2,"b":1}"#),
    network("NET.HOST", "url", "the host in a URL, or NULL")
        .example("NET.HOST('https://www.example.com:8080/path?q=1')", "www.example.com"),
    network("NET.IPV4_FROM_INT64", "number", "the IPv4 address with this number as BYTES")
        .example("NET.IP_TO_STRING(NET.IPV4_FROM_INT64(3232235521))", "192.168.0.1"),
    network("NET.IPV4_TO_INT64", "address", "the number of an IPv4 address")
        .example(r"NET.IPV4_TO_INT64(b'\xc0\xa8\x00\x01')", "3232235521"),
    network("NET.IP_FROM_STRING", "text", "an IP address as BYTES; fails for other texts")
        .example("NET.IP_FROM_STRING('48.49.50.51')", "b'0123'"),
    network("NET.IP_NET_MASK", "bytes, prefix", "the mask of a network, with 4 or 16 bytes")
        .example("NET.IP_TO_STRING(NET.IP_NET_MASK(4, 20))", "255.255.240.0"),
    network("NET.IP_TO_STRING", "address", "the text of an IP address")
        .example(r"NET.IP_TO_STRING(b'\xc0\xa8\x00\x01')", "192.168.0.1"),
    network("NET.IP_TRUNC", "address, prefix", "the network of an IP address")
        .example("NET.IP_TO_STRING(NET.IP_TRUNC(NET.IP_FROM_STRING('10.1.2.3'), 8))", "10.0.0.0"),
    network("NET.PUBLIC_SUFFIX", "url", "the public suffix of the host in a URL, or NULL")
        .example("NET.PUBLIC_SUFFIX('https://www.example.co.uk/path')", "co.uk"),
    network("NET.REG_DOMAIN", "url", "the public suffix with the label before it, or NULL")
        .example("NET.REG_DOMAIN('https://www.example.co.uk/path')", "example.co.uk"),
    network("NET.SAFE_IP_FROM_STRING", "text", "an IP address as BYTES, or NULL")
        .example("NET.SAFE_IP_FROM_STRING('localhost') IS NULL", "true"),
    other("ERROR", "message", "fails with this message")
        .example("IF(1 < 2, 'fine', ERROR('1 must be less than 2'))", "fine"),
    other("GENERATE_UUID", "", "a random UUID as STRING").example("GENERATE_UUID()", ""),
    other("NEW_UUID", "", "a random UUID").example("NEW_UUID()", ""),
];
