use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};

use super::*;

fn redactor(secret: &str) -> Redactor {
    Redactor::of_values(vec![secret.to_owned()])
}

#[test]
fn a_secret_is_found_when_it_is_escaped_or_half_masked() {
    let secrets = ["correct horse battery", "p&ss\"word'1"].map(str::to_owned);
    let redactor = Redactor::of_values(secrets.into());
    for text in [
        "[redacted] horse battery",
        "[redacted]\"word'1",
        "[redacted]'1",
        r#"p&ss\"word'1"#,
        r#"p\u0026ss\"word'1"#,
    ] {
        assert_eq!(redactor.redact(&format!("a={text} b")), "a=[redacted] b");
    }
}

#[test]
fn short_secrets_are_found_but_not_within_other_words() {
    assert_eq!(redactor("xK9q").redact("axK9qa"), "a[redacted]a");
    assert_eq!(redactor("xK9q2Lw").redact(&STANDARD.encode("xK9q2Lw")), "[redacted]");
    assert_eq!(redactor("db://me:xK9q@db").redact("a xK9q b"), "a [redacted] b");
    assert_eq!(redactor("4711").redact("4711 147110"), "[redacted] 147110");
    let word = redactor("test");
    assert_eq!(
        word.redact("latest tests \x1b[1mtest a\\ntest"),
        "latest tests \x1b[1m[redacted] a\\n[redacted]"
    );
    assert_eq!(word.except_words(|word| word == "test").redact("test"), "test");
    assert_eq!(redactor("xK9q").except_words(|_| true).redact("xK9q"), "[redacted]");
    let settings = ["--auth=basic", "--password=hunter"].map(str::to_owned);
    assert_eq!(Redactor::from_arguments(&settings).redact("basic hunter"), "basic [redacted]");
}

#[test]
fn escapes_of_any_kind_and_mixture_are_undone() {
    let redactor = redactor("pä&ss \"w/d\\n'+😀");
    for text in [
        "p%C3%A4%26ss+%22w%2Fd%5Cn%27%2B%F0%9F%98%80",
        "p%c3%a4&ss%20%22w/d%5cn'+😀",
        "p%25C3%25A4%2526ss%2520%2522w/d%255Cn'+😀",
        r#"p\u00e4&ss \"w\/d\\n'+\ud83d\ude00"#,
        r#"p\xc3\xa4&ss \"w/d\\n\'+\U0001f600"#,
        r#"pä\\u0026ss \\\"w/d\\\\n'+😀"#,
        r"p&#228;&amp;ss &quot;w&#x2F;d\n&apos;&#43;😀",
        r"pä&amp;ss \&#34;w/d\\n&#39;+😀",
        r#"pä&ss "w/d\n''+😀"#,
        r#"pä&ss "w/d\n'\''+😀"#,
        r#"pä&ss ""w/d\n'+😀"#,
        "70c3a42673732022772f645c6e272bf09f9880",
    ] {
        assert_eq!(redactor.redact(&format!("%41\\t\nä {text} ä")), "%41\\t\nä [redacted] ä");
    }
}

#[test]
fn base64_is_found_at_each_alignment_in_both_alphabets_and_wrapped() {
    let secret = "swordfish???>>>99";
    let redactor = redactor(secret);
    assert_eq!(redactor.redact(&STANDARD.encode(secret)), "[redacted]");
    let config = format!(r#"{{"auth":"{}"}}"#, STANDARD.encode(format!("robot1:{secret}")));
    assert!(redactor.redact(&STANDARD.encode(config)).contains(REDACTED));
    for before in 40..60 {
        let plain = format!("{}{secret}:after", "-".repeat(before));
        let standard = STANDARD.encode(&plain);
        let wrapped = format!("{}\r\n  {}", &standard[..64], &standard[64..]);
        for text in [URL_SAFE_NO_PAD.encode(&plain), standard.replace('/', "%2F"), wrapped] {
            let redacted = redactor.redact(&text);
            let left = redacted.replace(REDACTED, "").replace("\r\n  ", "").len();
            assert!(left <= standard.len() - 21, "{before}: {redacted}");
        }
    }
}

#[test]
fn the_parts_of_a_secret_are_secrets() {
    for (secret, part) in [
        ("first line of it\r\n  second line of it\r\n", "second line of it"),
        ("postgres://me:swordfish@db/x", "swordfish"),
        ("https://me:sword%2Ffish@db:1/x?a=b@c", "sword/fish"),
        ("https://me:sw@rd/fish@db", "sw@rd/fish"),
        ("https://robot:abc@db", "cm9ib3Q6YWJj"),
        ("https://swordfish@git.example/x", "swordfish"),
        ("root:swordfish@tcp(db:3306)/app", "swordfish"),
        (r#"{"password":"{swordfish\\","user":"me"}"#, r"{swordfish\"),
        ("first line\nsw0rdfish#:", "sw0rdfish#:"),
        ("me:swordfish", "swordfish"),
        ("bWU6c3dvcmRmaXNo", "swordfish"),
        ("Bearer swordfish", "swordfish"),
        ("https://blob.example/c?token=swordfish&v=1", "swordfish"),
        ("Server=db;Password=swordfish;Port=1", "swordfish"),
        ("machine a login me password swordfish", "swordfish"),
        (r#"{"auths":{"a":{"auth":"bWU6c3dvcmRmaXNo"}}}"#, "swordfish"),
        (r#"{"private_key":"-----BEGIN KEY-----\nswordfish\n-----END KEY-----\n"}"#, "swordfish"),
    ] {
        assert_eq!(redactor(secret).redact(&format!("a {part} b")), "a [redacted] b", "{secret}");
    }
}

#[test]
fn boilerplate_within_a_secret_is_not_redacted_elsewhere() {
    let text =
        "apiVersion: v1\nkind: Config\nclusters:\npreferences: {}\n<settings>\n-----END KEY-----\n";
    assert_eq!(redactor(&format!("{text}swordfish")).redact(text), text);
    assert_eq!(redactor("postgres://postgres:swordfish@database").redact("postgres"), "postgres");
    assert_eq!(redactor("redacted").redact(REDACTED), REDACTED);
}

#[test]
fn only_ordinary_secrets_are_ignored_in_names() {
    let is_found =
        |secret: &str| !redactor(secret).find(secret.as_bytes(), RedactionContext::Name).is_empty();
    for secret in
        ["postgres", "StartTime", "kube-system", "should run pods", "2026-12-27", "/var/lib/a1"]
    {
        assert!(!is_found(secret), "{secret}");
    }
    for secret in ["hunter22", "dummy-password-not-real", "qXzTbnWpLkeR", "1234567890123456789012"]
    {
        assert!(is_found(secret), "{secret}");
    }
}
