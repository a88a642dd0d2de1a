//! Samples of encoded types, showing the bytes that programs write for every variant. Each level's
//! folder has samples for the variants introduced in that level.
//!
//! Several crates include this file in their unit tests, because some of the types are private.
//! Each crate passes its types to [`Words::check`] and then calls [`Words::end`]:
//!
//! ```text
//! tests/levels/1/words/servers.txt      Command Command::Decide 0104…   type, variant, bytes
//!        │ every line                          ▲
//!        ▼ decodes, and encodes to the same    │ every current variant of the type needs a line
//! ```
//! Values are generated using the type's `Deserialize` implementation. By default, a value contains
//! each enum's first variant, so only the other variants need extra values. A field's value depends
//! on its name, so a test fails if two fields are swapped.

use super::codec;
use serde::de::{self, DeserializeOwned, DeserializeSeed, IntoDeserializer, Visitor};
use serde::{Deserializer, Serialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::Debug;

/// Checks encoded types against stored samples. Tracks the samples that no check has used yet and
/// those that are missing from the files.
pub struct Words {
    lines: BTreeSet<&'static str>,
    missing: Vec<String>,
}

impl Words {
    /// Reads the samples from `files`, one file per level.
    pub fn of(files: &[&'static str]) -> Words {
        Words { lines: files.iter().flat_map(|file| file.lines()).collect(), missing: Vec::new() }
    }

    /// Checks that every sample of a type decodes and re-encodes to the same bytes. Records any
    /// variants that lack a sample, for [`end`](Self::end) to report.
    #[track_caller]
    pub fn check<T: Serialize + DeserializeOwned + Debug>(&mut self, name: &str) {
        for (variant, value) in samples::<T>() {
            let line = format!("{name} {variant} {}", hex::encode(codec::encode(&value)));
            if !self.lines.contains(&line[..]) {
                self.missing.push(line);
            }
        }
        let prefix = format!("{name} ");
        self.lines.retain(|line| {
            let Some(rest) = line.strip_prefix(&prefix) else { return true };
            let digits = rest.rsplit(' ').next().unwrap_or_default();
            let bytes = hex::decode(digits).expect("hexadecimal");
            let value: T = codec::decode(&bytes).unwrap_or_else(|e| panic!("{e}: {line}"));
            assert_eq!(codec::encode(&value), bytes, "{line}\nreads as {value:?}");
            false
        });
    }

    /// Checks that every variant has a sample, and that every sample belongs to a checked type.
    #[track_caller]
    pub fn end(self) {
        let missing = self.missing.join("\n");
        assert!(missing.is_empty(), "add these samples to the newest level:\n{missing}");
        assert!(self.lines.is_empty(), "of no type: {:?}", self.lines);
    }
}

/// An enum's name, and its variant names in declaration order.
type Enum = (&'static str, &'static [&'static str]);

/// Generates values of a type that together cover all its variants. Each value comes with the name
/// of the variant that it covers. The first value has all optional parts, and the second has none.
fn samples<T: DeserializeOwned>() -> Vec<(String, T)> {
    let (mut all, mut known) = (Vec::new(), BTreeSet::new());
    let mut wanted = VecDeque::from([
        ("all".to_owned(), Generator::default()),
        ("none".to_owned(), Generator { sparse: true, ..Generator::default() }),
    ]);
    while let Some((name, mut generator)) = wanted.pop_front() {
        all.push((name, T::deserialize(&mut generator).expect("a value can be made")));
        for one in std::mem::take(&mut generator.met).into_iter().filter(|one| known.insert(*one)) {
            // Skip the first variant, because the value that was just generated contains it.
            for (index, variant) in (0..).zip(one.1).skip(1) {
                let mut choice = generator.choice.clone();
                choice.insert(one, index);
                let generator = Generator { choice, ..Generator::default() };
                wanted.push_back((format!("{}::{variant}", one.0), generator));
            }
        }
    }
    all
}

/// A deserializer that generates a value of any type.
#[derive(Default)]
struct Generator {
    /// The variant to generate for each enum. Defaults to the first.
    choice: BTreeMap<Enum, u32>,
    /// The enums encountered in the generated value, in order.
    met: Vec<Enum>,
    /// Whether to generate values in which optional parts are absent and collections are empty.
    sparse: bool,
    count: u8,
}

impl Generator {
    fn next(&mut self) -> u8 {
        self.count = self.count.checked_add(1).expect("a word has fewer fields");
        self.count
    }

    fn parts(&mut self, left: usize) -> Parts<'_> {
        Parts { generator: self, left, names: &[] }
    }

    fn fields(&mut self, names: &'static [&'static str]) -> Parts<'_> {
        Parts { generator: self, left: names.len(), names }
    }

    fn some(&mut self) -> Parts<'_> {
        let left = usize::from(!self.sparse);
        self.parts(left)
    }
}

macro_rules! numbers {
    ($($method:ident $visit:ident $from:expr;)*) => {
        $(fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Self::Error> {
            let from: fn(u8) -> _ = $from;
            visitor.$visit(from(self.next()))
        })*
    };
}

impl<'de> Deserializer<'de> for &mut Generator {
    type Error = de::value::Error;

    numbers! {
        deserialize_bool visit_bool |n| n % 2 == 1;
        deserialize_u8 visit_u8 |n| n;
        deserialize_u16 visit_u16 |n| u16::from(n) * 0x101;
        deserialize_u32 visit_u32 |n| u32::from(n) * 0x101;
        deserialize_u64 visit_u64 |n| u64::from(n) * 0x1_0001;
        deserialize_u128 visit_u128 |n| u128::from(n) << 70 | 1;
        deserialize_i8 visit_i8 |n| -i8::try_from(n).expect("few fields");
        deserialize_i16 visit_i16 |n| -i16::from(n) * 0x101;
        deserialize_i32 visit_i32 |n| -i32::from(n) * 0x101;
        deserialize_i64 visit_i64 |n| -i64::from(n) * 0x1_0001;
        deserialize_i128 visit_i128 |n| -i128::from(n) * 0x1_0001;
        deserialize_f32 visit_f32 |n| f32::from(n) + 0.5;
        deserialize_f64 visit_f64 |n| f64::from(n) + 0.5;
        deserialize_str visit_string |n| format!("s{n}");
        deserialize_string visit_string |n| format!("s{n}");
        deserialize_bytes visit_byte_buf |n| vec![b'b', n];
        deserialize_byte_buf visit_byte_buf |n| vec![b'b', n];
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Self::Error> {
        if self.sparse { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Self::Error> {
        visitor.visit_unit()
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Self::Error> {
        visitor.visit_unit()
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Self::Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Self::Error> {
        visitor.visit_seq(self.some())
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Self::Error> {
        visitor.visit_map(self.some())
    }

    fn deserialize_tuple<V: Visitor<'de>>(
        self,
        len: usize,
        visitor: V,
    ) -> Result<V::Value, Self::Error> {
        visitor.visit_seq(self.parts(len))
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        len: usize,
        visitor: V,
    ) -> Result<V::Value, Self::Error> {
        visitor.visit_seq(self.parts(len))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Self::Error> {
        visitor.visit_seq(self.fields(fields))
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Self::Error> {
        self.met.push((name, variants));
        let index = self.choice.get(&(name, variants)).copied().unwrap_or_default();
        visitor.visit_enum(Variant { generator: self, index })
    }

    fn deserialize_any<V: Visitor<'de>>(self, _visitor: V) -> Result<V::Value, Self::Error> {
        Err(de::Error::custom("words say their types"))
    }

    serde::forward_to_deserialize_any! { char identifier ignored_any }
}

/// The elements of a sequence, map or struct that have yet to be generated.
struct Parts<'m> {
    generator: &'m mut Generator,
    left: usize,
    /// The field names, if this is a struct.
    names: &'static [&'static str],
}

impl<'de> de::SeqAccess<'de> for Parts<'_> {
    type Error = de::value::Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Self::Error> {
        let Some(left) = self.left.checked_sub(1) else { return Ok(None) };
        self.left = left;
        if let Some(name) = self.names.iter().rev().nth(left) {
            self.generator.count = name.bytes().fold(0, |sum, byte| (sum * 2 + byte % 32) % 97);
        }
        seed.deserialize(&mut *self.generator).map(Some)
    }
}

impl<'de> de::MapAccess<'de> for Parts<'_> {
    type Error = de::value::Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Self::Error> {
        de::SeqAccess::next_element_seed(self, seed)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<S::Value, Self::Error> {
        seed.deserialize(&mut *self.generator)
    }
}

/// The selected enum variant, whose contents have yet to be generated.
struct Variant<'m> {
    generator: &'m mut Generator,
    index: u32,
}

impl<'de> de::EnumAccess<'de> for Variant<'_> {
    type Error = de::value::Error;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'de>>(
        self,
        seed: S,
    ) -> Result<(S::Value, Self), Self::Error> {
        Ok((seed.deserialize(self.index.into_deserializer())?, self))
    }
}

impl<'de> de::VariantAccess<'de> for Variant<'_> {
    type Error = de::value::Error;

    fn unit_variant(self) -> Result<(), Self::Error> {
        Ok(())
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(
        self,
        seed: S,
    ) -> Result<S::Value, Self::Error> {
        seed.deserialize(self.generator)
    }

    fn tuple_variant<V: Visitor<'de>>(
        self,
        len: usize,
        visitor: V,
    ) -> Result<V::Value, Self::Error> {
        visitor.visit_seq(self.generator.parts(len))
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Self::Error> {
        visitor.visit_seq(self.generator.fields(fields))
    }
}
