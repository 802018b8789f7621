//! Tests of content that only stands for the real thing.

use base64::{Engine as _, engine::general_purpose::STANDARD};

use super::*;

const CIPHER: &str = "ENC[AES256_GCM,data:c2FtcGxl,iv:AAAA,tag:AAAA,type:str]";
const POINTER: &str = "version https://git-lfs.github.com/spec/v1\noid sha256:07\nsize 9000\n";

fn setting(kind: &str, annotations: &str, map: &str, value: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: {kind}, metadata: {{name: a, annotations: {{{annotations}}}}}, {map}: {{a: {value:?}}}}}"
    )
}

#[test]
fn cipher_text_and_pointers_are_refused_also_in_base64() {
    for value in [CIPHER, POINTER] {
        for (kind, map, value) in [
            ("ConfigMap", "data", value),
            ("Secret", "stringData", value),
            ("Secret", "data", &STANDARD.encode(value)),
            ("ConfigMap", "binaryData", &STANDARD.encode(value)),
        ] {
            assert_eq!(
                errors(&setting(kind, "", map, value)),
                [format!("1 {map}.a stand_in")]
            );
        }
    }

    let variable = deployment(
        "web",
        "",
        "",
        &format!("env: [{{name: A, value: '{CIPHER}'}}]"),
    );
    assert_eq!(
        errors(&variable),
        ["5 spec.template.spec.containers[0].env[0].value stand_in"]
    );
    assert!(
        rendering(POINTER).problems[0]
            .message
            .contains("only a pointer of Git LFS")
    );
}

#[test]
fn an_object_may_say_that_its_pods_decrypt() {
    let mark = "marea.dev/encrypted: 'true'";
    assert_eq!(errors(&setting("ConfigMap", mark, "data", CIPHER)), [""; 0]);
    assert_eq!(
        errors(&setting("ConfigMap", mark, "data", POINTER)),
        ["1 data.a stand_in"]
    );
}
