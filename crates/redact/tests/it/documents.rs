//! Tests that redacted JSON, YAML, and XML still parse, and keep their keys, names, states, and times.

use multibeam_redact::SecretCleaner;
use serde_json::{Value, json};

use crate::{clean, redactor};

fn cleaned(secrets: &[&str], name: &str, content: &str) -> String {
    String::from_utf8(clean(secrets, name, content.as_bytes()).expect(content)).expect(content)
}

#[test]
fn json_changes_only_in_its_values() {
    let secrets = ["postgres", "2026-12-27", "12345678", "n<\"ope\">1"];
    let content = r#"{ "postgres": "is postgres", "name": "postgres-0", "at": "2026-12-27T10:00:00Z",
        "pin": 12345678, "runTime": 12345678, "n<\"ope\">1": ["n\u003c\"ope\"\u003e1", "\u003c"],
        "inner": "{\"postgres\":12345678}" }"#;
    let expected = r#"{ "postgres": "is [redacted]", "name": "postgres-0", "at": "2026-12-27T10:00:00Z",
        "pin": "[redacted]", "runTime": 12345678, "[redacted]": ["[redacted]", "\u003c"],
        "inner": "{\"postgres\":\"[redacted]\"}" }"#;
    assert_eq!(cleaned(&secrets, "a", content), expected);
    assert_eq!(
        cleaned(&secrets, "a.json", &format!("\u{feff}{content}")),
        format!("\u{feff}{expected}")
    );
    let log = "{\"postgres\":12345678}\nplain postgres\n{\"a\":\"postgres";
    assert_eq!(
        cleaned(&secrets, "a.log", log),
        "{\"postgres\":\"[redacted]\"}\nplain [redacted]\n{\"a\":\"[redacted]"
    );
}

#[test]
fn a_marker_before_a_quote_is_not_taken_for_the_rest_of_a_secret() {
    let secrets = ["hunter22\"", "swordfish\",\"b"];
    assert_eq!(cleaned(&secrets, "a", r#"["hunter22\"","b"]"#), r#"["[redacted]","b"]"#);
}

#[test]
fn an_overwritten_number_is_still_a_number() {
    let redactor = redactor(&["12345678"]);
    let cleaned =
        SecretCleaner::new(&redactor).overwriting().redact_json(br#"{"pin":12345678}"#).unwrap();
    assert_eq!(&*cleaned, br#"{"pin":99999999}"#);
}

#[test]
fn a_document_that_is_the_secret_keeps_only_its_shape() {
    let content = "{\n  \"user\": \"someone\",\n  \"data\": [\"abc\", 1]\n}\n";
    let parsed: Value = serde_json::from_str(&cleaned(&[content], "a.json", content)).unwrap();
    assert_eq!(parsed, json!({"user": "[redacted]", "data": ["[redacted]", "[redacted]"]}));
    let content = "users:\n- name: me\n  pin: abc # mine\n";
    let expected = "users:\n- name: \"[redacted]\"\n  pin: \"[redacted]\" #[redacted]\n";
    assert_eq!(cleaned(&[content], "a.yaml", content), expected);
    let content = "<login>\n  <user id=\"a\">me</user>\n</login>\n";
    let expected = "<login>\n  <user id=\"[redacted]\">[redacted]</user>\n</login>\n";
    assert_eq!(cleaned(&[content], "a.xml", content), expected);
}

#[test]
fn yaml_with_colours_or_many_comments_is_still_read_as_yaml() {
    for more in
        ["log: |\n  \x1b[31mred\n".to_owned(), format!("list:\n{}- a\n", "# - old\n".repeat(200))]
    {
        let content = format!("{more}long: correct horse\n  battery9\n");
        let yaml = cleaned(&["correct horse battery9"], "a.yaml", &content);
        assert_eq!(yaml, format!("{more}long: \"[redacted]\"\n"));
    }
}

#[test]
fn the_header_of_a_yaml_block_stays_and_its_comment_is_redacted() {
    let content = "a: >- # hunter22\n\n  correct horse\n  battery9\nb: | # hunter22\nc: >";
    let yaml = cleaned(&["hunter22", "correct horse battery9"], "a.yaml", content);
    assert_eq!(yaml, "a: >- # [redacted]\n\n  [redacted]\nb: | # [redacted]\nc: >");
}

#[test]
fn yaml_keeps_its_types_in_every_style() {
    let content = "# ä hunter22\nä: 'ö' # ü\npostgres: postgres\nname: postgres\nempty:\nplain: hunter22-and more # stays
single: 'it''s hunter22' # stays\ndouble: \"a\\thunter22\"\nflow: [hunter22, {a: b hunter22}]
long: correct horse\n  battery9\nblock: |\n  ä\n  hunter22\nfolded: >\n  correct horse\n  battery9\nanchor: &hunter22 1\nalias: *hunter22\n";
    let expected = json!({"ä": "ö", "postgres": "[redacted]", "name": "postgres", "empty": null,
        "plain": "[redacted]-and more", "single": "it's [redacted]", "double": "a\t[redacted]",
        "flow": ["[redacted]", {"a": "b [redacted]"}], "long": "[redacted]", "block": "ä\n[redacted]\n",
        "folded": "[redacted]\n", "anchor": 1, "alias": 1});
    for content in [content.to_owned(), content.replace('\n', "\r\n")] {
        let yaml = cleaned(&["hunter22", "postgres", "correct horse battery9"], "a.yaml", &content);
        assert_eq!(serde_saphyr::from_str::<Value>(&yaml).unwrap(), expected, "{yaml}");
        assert!(!yaml.contains("hunter22") && yaml.matches("# stays").count() == 2, "{yaml}");
    }
}

#[test]
fn xml_keeps_its_tags_names_and_states() {
    let secrets = ["testcase", "failures", "2026-12-27", "p&ss<word1"];
    let content = r#"<?xml version="1.0"?><testsuite failures="1" timestamp="2026-12-27T10:00:00">
<!-- p&ss<word1 --><testcase name="a testcase" note='a > p&amp;ss&lt;word1'><failure>ä p&amp;ss&#60;word1 failures</failure>
<out><![CDATA[[p&ss<word1]> p&ss<word1]]></out><empty a="failures"/></testcase></testsuite>"#;
    let expected = r#"<?xml version="1.0"?><testsuite failures="1" timestamp="2026-12-27T10:00:00">
<!-- [redacted] --><testcase name="a testcase" note='a > [redacted]'><failure>ä [redacted] [redacted]</failure>
<out><![CDATA[[[redacted] ]> [redacted]]]></out><empty a="[redacted]"/></testcase></testsuite>"#;
    assert_eq!(cleaned(&secrets, "a.xml", content), expected);
    roxmltree::Document::parse(expected).unwrap();
}

#[test]
fn an_unparsable_document_is_treated_as_text() {
    for (name, content) in
        [("a.yaml", "a: [hunter22"), ("a.xml", "<a>hunter22</b>"), ("a.json", "hunter22")]
    {
        assert_eq!(
            cleaned(&["hunter22"], name, content),
            content.replace("hunter22", "[redacted]")
        );
    }
}
