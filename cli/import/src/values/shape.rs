//! The commonest spellings, which one look at the bytes recognises. All cells of one shape suggest
//! the same types, so a guess examines only the first of them.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shape {
    /// `-12`, with at most 15 digits.
    Integer,
    /// `-12.5`, with at most 17 digits, and at most 9 after the point.
    Decimal,
    /// The same with more decimals than NUMERIC has.
    Float,
    /// `2024-01-31`
    Date,
    /// `2024-01-31T10:00:00Z`, also with a space or without the zone.
    Timestamp,
}

impl Shape {
    #[inline]
    pub fn of(text: &str) -> Option<Shape> {
        let bytes = text.as_bytes();
        let unsigned = bytes.strip_prefix(b"-").unwrap_or(bytes);
        let whole = digits(unsigned);
        if whole == 0 || whole > 1 && unsigned[0] == b'0' {
            return None;
        }
        match &unsigned[whole..] {
            [] => (whole <= 15).then_some(Shape::Integer),
            [b'.', decimals @ ..] if digits(decimals) == decimals.len() => match decimals.len() {
                count if count == 0 || whole + count > 17 => None,
                1..=9 => Some(Shape::Decimal),
                _ => (!text.ends_with('0')).then_some(Shape::Float),
            },
            _ if follows(bytes, b"0000-00-00") => Some(Shape::Date),
            _ => follows(bytes.strip_suffix(b"Z").unwrap_or(bytes), b"0000-00-00T00:00:00")
                .then_some(Shape::Timestamp),
        }
    }
}

fn digits(bytes: &[u8]) -> usize {
    bytes.iter().position(|byte| !byte.is_ascii_digit()).unwrap_or(bytes.len())
}

fn follows(bytes: &[u8], pattern: &[u8]) -> bool {
    bytes.len() == pattern.len()
        && bytes.iter().zip(pattern).all(|(byte, wanted)| match wanted {
            b'0' => byte.is_ascii_digit(),
            b'T' => matches!(byte, b'T' | b' '),
            _ => byte == wanted,
        })
}
