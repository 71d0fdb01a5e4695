//! Tests the API compatibility check itself: two small crates are changed in many ways, each in a module of its own.

use std::fs;
use std::process::Command;

use multibeam_e2e::Surface;
use serde_json::Value;

use crate::{compare, crates, format_hint, new_outside_of, renamed, run, rustdoc};

/// Breaking changes: the released code, the next version's code, and the expected message.
#[rustfmt::skip]
const BREAKS: &[(&str, &str, &str)] = &[
    ("pub fn f() {}", "", "f() <- fn() is missing"),
    ("pub fn f() {}", "#[doc(hidden)] pub fn f() {}", "f() <- fn() is missing"),
    ("pub fn f(_: u8) {}", "pub fn f(_: u16) {}", "f() has lost `fn(u8)`, and has got `fn(u16)`"),
    ("pub fn f() {}", "pub async fn f() {}", "has got `async fn()`"),
    ("pub const fn f() {}", "pub fn f() {}", "has lost `const`"),
    ("pub fn f<T>(_: T) {}", "pub fn f<T: Send>(_: T) {}", "where T: Send"),
    ("pub fn f(_: &str) {}", "pub fn f(_: &'static str) {}", "fn(&'static str)"),
    ("pub fn f(_: std::io::Error) {}", "pub fn f(_: std::fmt::Error) {}", "fn(fmt::Error)"),
    ("pub fn f() -> impl Copy + Send {}", "pub fn f() -> impl Copy {}", "has lost `fn() -> impl Copy + Send`"),
    ("pub const C: u8 = 1;", "pub const C: u16 = 1;", "has lost `const u8`"),
    ("pub type A = u8;", "pub type A = u16;", "has lost `type_alias of u8`"),
    ("pub struct S { pub a: u8 }", "pub struct S { pub a: u8, pub b: u8 }", "S: fields has got `b: u8`"),
    ("pub struct S { pub a: u8 }", "pub struct S { pub a: u8, b: u8 }", "S has lost `struct{}`"),
    ("pub struct S { pub a: u8 }", "pub struct S { pub a: u8, #[doc(hidden)] pub b: u8 }", "S has lost `struct{}`"),
    ("pub struct S { pub a: u8 }", "#[non_exhaustive] pub struct S { pub a: u8 }", "S has lost `struct{}`"),
    ("pub struct S {}", "pub struct S { pub a: u8 }", "has got `a: u8`"),
    ("pub struct S;", "pub struct S(());", "S: fields = none is missing"),
    ("pub struct S(pub u8);", "pub struct S(pub u8, u8);", "S has lost `struct()`"),
    ("pub struct S { pub a: u8, b: u8 }", "pub struct S { pub a: i8, b: u8 }", "has lost `a: u8`"),
    ("pub struct S(u8); impl S { pub fn f(&self) {} }", "pub struct S(u8); impl S { pub fn f(&mut self) {} }", "S::f has lost"),
    ("pub struct S<T>(T); impl<T> S<T> { pub fn f() {} }", "pub struct S<T>(T); impl S<u8> { pub fn f() {} }", "S::f has lost"),
    ("pub enum E { A }", "pub enum E { A, B }", "E: variants has got `B=1`"),
    ("pub enum E { A }", "pub enum E { A, #[doc(hidden)] B }", "E: variants has got `B=1`"),
    ("pub enum E { A, B }", "pub enum E { B, A }", "has lost `A=0`"),
    ("pub enum E { A }", "#[non_exhaustive] pub enum E { A }", "variants = A=0 is now"),
    ("#[non_exhaustive] pub enum E { A, B }", "#[non_exhaustive] pub enum E { A }", "has lost `B=1`"),
    ("#[non_exhaustive] pub enum E { A { a: u8 } }", "#[non_exhaustive] pub enum E { A { a: u8, b: u8 } }", "has lost `A{a: u8}`"),
    ("pub trait T {}", "pub trait T { fn f(&self); }", "needs ! f has new requirements"),
    ("pub trait T { fn f(&self) {} }", "pub trait T { fn f(&self); }", "needs ! f has new requirements"),
    ("pub trait T { fn f(&self) {} }", "pub trait T {}", "T::f <- fn(&self) is missing"),
    ("pub trait T {}", "pub trait T: Send {}", "has got `trait: Send`"),
    ("pub trait T {}", "pub trait T { fn f() {} }", "can be <- dyn is missing"),
    ("pub trait T {} impl T for u8 {}", "pub trait T {}", "u8: implements"),
    ("#[derive(Clone)] pub struct S(u8);", "pub struct S(u8);", "S: implements has lost `Clone`"),
    ("pub struct S(u8);", "pub struct S(std::rc::Rc<u8>);", "has lost `Send`, `Sync`"),
    ("pub struct S(u8); impl From<S> for u16 { fn from(_: S) -> u16 { 0 } }", "pub struct S(u8);", "u16: implements"),
    ("pub use multibeam_low::Low;", "", "Low: same as = low::Low is missing"),
    ("pub use multibeam_low::Low;", "pub struct Low(u8);", "Low: same as = low::Low is missing"),
    ("pub use multibeam_low::*;", "pub use multibeam_low::Low;", "moved::Moved: same as"),
    ("mod m { pub struct S(pub u8); } pub fn f(_: m::S) {}", "mod m { pub struct S(pub i8); } pub fn f(_: m::S) {}", "_::S: fields has lost `0: u8`"),
    ("", "pub struct S { pub a: u8 }", "S is new"),
    ("", "pub enum E { A }", "E is new"),
    ("", "#[doc(hidden)] pub mod internal { pub enum Leaked { A } } pub fn f(_: internal::Leaked) {}", "Leaked is new"),
];

/// Changes that break nothing.
#[rustfmt::skip]
const HARMLESS: &[(&str, &str)] = &[
    ("", "pub fn f() {} pub struct S { pub a: u8, b: u8 } pub trait T { fn f(); }"),
    ("", "#[non_exhaustive] pub struct S { pub a: u8 } #[non_exhaustive] pub enum E { A }"),
    ("", "#[doc(hidden)] pub mod internal { pub struct S { pub a: u8 } } #[doc(hidden)] pub enum E { A }"),
    ("#[doc(hidden)] pub fn f() {} pub(crate) fn g() {} mod m { pub fn h() {} }", ""),
    ("pub fn f(a: u8) {}", "#[deprecated] pub const fn f(b: u8) {}"),
    ("pub fn f<T: Send + Copy>(_: T) {}", "pub fn f<T>(_: T) where T: Copy + Send {}"),
    ("pub struct S { pub a: u8, b: u8 }", "#[derive(Clone)] pub struct S { pub c: u8, pub a: u8, d: u8 }"),
    ("pub struct S(u8); impl S { pub fn new() -> S { S(0) } }", "pub struct S(u8); impl S { pub fn new() -> Self { S(0) } }"),
    ("#[non_exhaustive] pub struct S { pub a: u8 }", "#[non_exhaustive] pub struct S { pub a: u8, pub b: u8 }"),
    ("#[non_exhaustive] pub enum E { A }", "#[non_exhaustive] pub enum E { A, B }"),
    ("#[non_exhaustive] pub enum E { A }", "#[non_exhaustive] pub enum E { A, B(u8) }"),
    ("pub enum E { #[non_exhaustive] A { a: u8 } }", "pub enum E { #[non_exhaustive] A { a: u8, b: u8 } }"),
    ("pub trait T { fn f(&self); }", "pub trait T { fn f(&self) {} fn g(&self) {} }"),
    ("pub struct Old; pub fn f(_: Old) {}", "pub struct New; pub use New as Old; pub fn f(_: New) {}"),
    ("pub struct S; pub fn f(_: S) {}", "mod m { pub struct S; pub fn f(_: S) {} } pub use m::*;"),
    ("pub mod f { pub fn f() {} } pub fn f() {}", "pub mod f { pub fn f() {} } pub use f::f;"),
    ("pub mod m { pub struct S; }", "pub mod m { pub struct S; pub use super::*; }"),
    (
        "pub mod old { pub struct Gone { pub a: u8 } impl Gone { pub fn g(&self) {} } } pub fn f(_: old::Gone) {}",
        "pub use multibeam_low::new as old; pub fn f(_: multibeam_low::new::Gone) {}",
    ),
    ("pub struct Inner;", "pub use multibeam_low::internal::Inner;"),
];

/// The source of the crate `low`, on which `high` depends.
const LOW: &str = "pub struct Low(u8); pub mod moved { pub struct Moved; }";

/// The items that the next version moves to `low`.
const MOVED: &str = "
    mod private { pub struct Gone { pub a: u8 } impl Gone { pub fn g(&self) {} } }
    pub mod new { pub use crate::private::Gone; }
    #[doc(hidden)] pub mod internal { pub struct Inner; }";

#[test]
fn only_breaking_changes_are_reported() {
    let breaks = BREAKS.iter().map(|(before, after, _)| (*before, *after));
    let cases = Vec::from_iter(breaks.chain(HARMLESS.iter().copied()));
    let before = document(LOW, cases.iter().map(|case| case.0));
    let after = document(&format!("{LOW}{MOVED}"), cases.iter().map(|case| case.1));
    let (released, _) = compare(&Surface::default(), &before);
    assert_eq!(compare(&released, &before).1, [""; 0]);

    let (_, violations) = compare(&released, &after);
    let mut wrong = Vec::new();
    for (number, case) in cases.iter().enumerate() {
        // Types without a path are not called after their module.
        let expected = BREAKS.get(number).map(|(.., expected)| *expected);
        let is_about = |violation: &&String| {
            violation.contains(&format!("::case{number}::"))
                || expected.is_some() && violation.starts_with("high::_::")
        };
        let reported = Vec::from_iter(violations.iter().filter(is_about));
        let is_right = match expected {
            Some(expected) => reported.iter().any(|violation| violation.contains(expected)),
            None => reported.is_empty(),
        };
        wrong.extend((!is_right).then(|| format!("{case:?}: {reported:#?}")));
    }
    assert!(wrong.is_empty(), "{}{}", wrong.join("\n"), format_hint(&after));
    assert!(!violations.iter().any(|violation| violation.starts_with("low::")), "{violations:#?}");
}

#[test]
fn only_libraries_get_new_items() {
    let list = |low: &str, high| compare(&Surface::default(), &document(low, [high].into_iter())).0;
    let released = list("pub struct Old(u8); #[non_exhaustive] pub enum E { A }", "");
    let low = "#[derive(Clone)] pub struct Old(u8); impl Old { pub fn method() {} } pub use Old as Renamed;
        #[non_exhaustive] pub enum E { A, B } pub fn f() {} #[doc(hidden)] pub fn hidden() {}";
    let reported =
        new_outside_of(&["high"], &released, &list(low, "pub fn offered() {}"), &[].into());
    let names =
        Vec::from_iter(reported.iter().map(|violation| violation.split(" is new").next().unwrap()));
    assert_eq!(names, ["low::Old::method", "low::Renamed: same as", "low::f()"]);
}

#[test]
fn a_renamed_item_is_not_new() {
    let before = document("pub struct Old(u8); pub fn old() {}", [].into_iter());
    let low = "pub struct New(u8); pub fn new() {} pub use {New as Old, New as Extra, new as old};";
    let after = document(low, [].into_iter());
    let (released, _) = compare(&Surface::default(), &before);
    let (current, mut violations) = compare(&released, &after);
    violations.extend(new_outside_of(&[], &released, &current, &renamed(&released, &after)));
    assert_eq!(violations, ["low::Extra: same as is new, and should be private or hidden"]);
}

/// The JSON of the crate `low`, and of the crate `high`, which has the cases.
fn document<'a>(low: &str, cases: impl Iterator<Item = &'a str>) -> Vec<Value> {
    let dir = tempfile::tempdir().unwrap();
    let modules =
        cases.enumerate().map(|(number, code)| format!("pub mod case{number} {{ {code} }}"));
    fs::write(dir.path().join("multibeam_low.rs"), low).unwrap();
    fs::write(dir.path().join("multibeam_high.rs"), Vec::from_iter(modules).join("\n")).unwrap();
    for (program, arguments) in [
        ("rustc".into(), "multibeam_low.rs --emit=metadata"),
        (rustdoc(), "multibeam_low.rs"),
        (rustdoc(), "multibeam_high.rs --extern multibeam_low=libmultibeam_low.rmeta"),
    ] {
        let mut command = Command::new(program);
        command.args(["--edition=2024", "--crate-type=lib"]).args(arguments.split(' '));
        command.current_dir(dir.path()).env("CARGO_MANIFEST_DIR", dir.path());
        run(command, dir.path());
    }
    crates::read(dir.path())
}
