//! Patterns whose meaning differs between dialects. The results are those of Java 17.

use super::JavaPattern;

/// A pattern, texts that it matches, and texts that it does not match.
const CASES: &[(&str, &[&str], &[&str])] = &[
    (r"[\w-.]+", &["a-b.c"], &["a,b", "\u{e9}"]),
    (r"\p{Alnum}+", &["ab1"], &["\u{e9}", "a_"]),
    (r"[\p{Alpha}\d_-]+", &["a1_-"], &["."]),
    (r"\P{Punct}+", &["ab"], &["a."]),
    (r"\p{L}+\pN", &["\u{e9}a1"], &["a-1"]),
    (r"\p{IsAlphabetic}\p{IsLatin}", &["\u{e9}a"], &["a\u{3b1}"]),
    (r"\p{javaLowerCase}+", &["\u{e9}"], &["A"]),
    (r"(?U)\w\p{Alpha}", &["\u{e9}\u{e9}"], &[]),
    (r"\Qa.b\E+", &["a.bb"], &["axb"]),
    (r"[\Q^]\E]", &["^"], &["a"]),
    (r"a\<b\>\_\ ", &["a<b>_ "], &[]),
    (r"a]}", &["a]}"], &[]),
    (r"[]a]", &["]"], &[]),
    (r"[^]a]", &["b"], &["]"]),
    (r"[a-c&&[^b]]", &["a"], &["b"]),
    (r"[^a[b]]", &["c"], &["b"]),
    (r"[+--]", &[","], &["a"]),
    (r"[a~~b&]", &["~", "&"], &[]),
    (r"[a-]", &["-"], &[]),
    (r"[\d-z]", &["-"], &["a"]),
    (r"(?i)cn=[a-f]K", &["CN=Fk"], &["cn=a\u{212a}"]),
    (r"(?iu)é", &["\u{c9}"], &[]),
    (r"(?i)é", &[], &["\u{c9}"]),
    (r"((?i)a)a", &["Aa"], &["AA"]),
    (r"(?i:a)(?-i)b", &["Ab"], &["AB"]),
    (r"(?i)[^a]", &[], &["A"]),
    (r"(?i)\p{Lower}", &["A"], &[]),
    (r"(?x) a b # c", &["ab"], &[]),
    (r".", &["\u{e9}"], &["\r"]),
    (r"(?s).", &["\n"], &[]),
    (r"\h\v\s\S", &["\t\n a"], &[]),
    (r"a\Rb", &["a\r\nb"], &[]),
    (r"\x41\u0042\0103\x{44}\cA\e", &["ABCD\u{1}\u{1b}"], &[]),
    (r"(?!admin).*", &["ann"], &["admin1"]),
    (r".*(?<!x)", &["a"], &["ax"]),
    (r"(.)\1", &["aa"], &["ab"]),
    (r"(?<n>.)(.)\k<n>\2", &["abab"], &[]),
    (r"(a)\11", &["aa1"], &[]),
    (r"a++a", &[], &["aa"]),
    (r"(?>a*)b{1,2}?", &["abb"], &[]),
    (r"\Aa\b.\Z", &["a-"], &["ab"]),
    (r"a|", &["", "a"], &[]),
    (r"^*a$?", &["a"], &[]),
    (r"\p{L}{1,64}", &["\u{e9}"], &[]),
];
const INVALID: &str = r"[a (a a) a)(b *a (*a) a{ a{x} [b-a] [a-\w] \y \p{Nope} a\ \k<n> (?z)";

#[test]
fn patterns_match_as_in_java() {
    for (pattern, matching, others) in CASES {
        let compiled = JavaPattern::new(pattern).unwrap_or_else(|why| panic!("{pattern}: {why}"));
        for text in matching.iter().chain(*others) {
            assert_eq!(compiled.matches(text), Ok(matching.contains(text)), "{pattern} {text:?}");
        }
    }
}

#[test]
fn patterns_that_java_rejects_are_rejected() {
    for pattern in INVALID.split(' ') {
        assert!(JavaPattern::new(pattern).is_err(), "{pattern}");
    }
}

#[test]
fn deep_nesting_is_rejected() {
    for bracket in ["(", "["] {
        let why = JavaPattern::new(&bracket.repeat(100_000)).unwrap_err();
        assert!(why.contains("nested"), "{why}");
    }
}

#[test]
fn a_posix_class_keeps_its_meaning() {
    assert_eq!(JavaPattern::new("[[:digit:]x]+").unwrap().matches("1x"), Ok(true));
}
