//! Character classes of regular expressions. Topic names are ASCII, so a set is 128 bits, and
//! Unicode classes only have to classify letters, digits, `.`, `_` and `-`.
//!
//! Called by `syntax`.

use regex_syntax::hir::{Class, ClassBytes, ClassBytesRange, Hir};

/// The Unicode categories and scripts of RE2/J 1.8 that contain no character valid in a topic name.
const FOREIGN: &str = "\
    C Cc Cf Co Cs Lm Lo Lt M Mc Me Mn Nl No Pe Pf Pi Ps S Sc Sk Sm So Z Zl Zp Zs Arabic Armenian \
    Avestan Balinese Bamum Batak Bengali Bopomofo Brahmi Braille Buginese Buhid \
    Canadian_Aboriginal Carian Cham Cherokee Coptic Cuneiform Cypriot Cyrillic Deseret Devanagari \
    Egyptian_Hieroglyphs Ethiopic Georgian Glagolitic Gothic Greek Gujarati Gurmukhi Han Hangul \
    Hanunoo Hebrew Hiragana Imperial_Aramaic Inherited Inscriptional_Pahlavi \
    Inscriptional_Parthian Javanese Kaithi Kannada Katakana Kayah_Li Kharoshthi Khmer Lao Lepcha \
    Limbu Linear_B Lisu Lycian Lydian Malayalam Mandaic Meetei_Mayek Mongolian Myanmar New_Tai_Lue \
    Nko Ogham Ol_Chiki Old_Italic Old_Persian Old_South_Arabian Old_Turkic Oriya Osmanya Phags_Pa \
    Phoenician Rejang Runic Samaritan Saurashtra Shavian Sinhala Sundanese Syloti_Nagri Syriac \
    Tagalog Tagbanwa Tai_Le Tai_Tham Tai_Viet Tamil Telugu Thaana Thai Tibetan Tifinagh Ugaritic \
    Unknown Vai Yi";

/// The ASCII characters of a class.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Set(u128);

impl Set {
    pub(super) const ALL: Self = Self(u128::MAX);

    fn of(has: impl Fn(&u8) -> bool) -> Self {
        Self((0..128).filter(has).fold(0, |bits, byte| bits | 1 << byte))
    }

    /// From one code point to another, both included.
    pub(super) fn range(from: u32, to: u32) -> Self {
        Self::of(|byte| (from..=to).contains(&u32::from(*byte)))
    }

    /// `\d`, `\s`, `\w`.
    pub(super) fn perl(letter: char) -> Option<Self> {
        match letter {
            'd' => Self::posix("digit"),
            's' => Some(Self::of(u8::is_ascii_whitespace)),
            'w' => Self::posix("word"),
            _ => None,
        }
    }

    /// `[:alpha:]` and the like.
    pub(super) fn posix(name: &str) -> Option<Self> {
        let has: fn(&u8) -> bool = match name {
            "alnum" => u8::is_ascii_alphanumeric,
            "alpha" => u8::is_ascii_alphabetic,
            "ascii" => u8::is_ascii,
            "blank" | "space" => u8::is_ascii_whitespace,
            "cntrl" => u8::is_ascii_control,
            "digit" => u8::is_ascii_digit,
            "graph" | "print" => u8::is_ascii_graphic,
            "lower" => u8::is_ascii_lowercase,
            "punct" => u8::is_ascii_punctuation,
            "upper" => u8::is_ascii_uppercase,
            "word" => |byte| byte.is_ascii_alphanumeric() || *byte == b'_',
            "xdigit" => u8::is_ascii_hexdigit,
            _ => return None,
        };
        Some(Self::of(has))
    }

    /// `\p{Lu}` and the like.
    pub(super) fn unicode(name: &str) -> Option<Self> {
        let only = |wanted: u8| Some(Self::of(|byte| *byte == wanted));
        match name {
            "Any" => Some(Self::ALL),
            "L" | "Latin" => Self::posix("alpha"),
            "Lu" => Self::posix("upper"),
            "Ll" => Self::posix("lower"),
            "N" | "Nd" => Self::posix("digit"),
            "P" => Self::posix("punct"),
            "Pc" => only(b'_'),
            "Pd" => only(b'-'),
            "Po" => only(b'.'),
            "Common" => Self::posix("alpha").map(|letters| letters.negated(true)),
            _ => FOREIGN.split(' ').any(|known| known == name).then(Self::default),
        }
    }

    pub(super) fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    pub(super) fn negated(self, negates: bool) -> Self {
        if negates { Self(!self.0) } else { self }
    }

    /// With each letter in both cases.
    pub(super) fn folded(self, folds: bool) -> Self {
        let either =
            |it: &u8| self.has(it.to_ascii_lowercase()) || self.has(it.to_ascii_uppercase());
        if folds { Self::of(either) } else { self }
    }

    fn has(self, byte: u8) -> bool {
        self.0 >> byte & 1 == 1
    }

    pub(super) fn into_hir(self) -> Hir {
        let bytes = (0..128).filter(|byte| self.has(*byte));
        Hir::class(Class::Bytes(ClassBytes::new(bytes.map(|it| ClassBytesRange::new(it, it)))))
    }
}
