use super::{Evidence, find_names};

#[test]
fn a_variable_is_found_in_the_forms_of_common_languages() {
    let texts = [
        "echo $STAGE",
        "echo \"${STAGE%x}\" ${#STAGE}",
        "n=$((STAGE + 1))",
        "[[ -v STAGE ]]",
        "printenv STAGE",
        "os.environ['STAGE']",
        "os.getenv(\n    \"STAGE\",\n)",
        "for name in ('STAGE', 'OTHER'):",
        r#""os.environ[\"STAGE\"]\n","#,
        "Sys.getenv('STAGE')",
        "process.env.STAGE",
        "const { PORT, STAGE } = process.env",
        "const {\n  PORT,\n  STAGE,\n} = process.env",
        "print $ENV{STAGE};",
        "ENVIRON[\"STAGE\"]",
        "all:\n\techo $(STAGE)",
        "ifdef STAGE",
        "STAGE += -O2",
    ];
    for text in texts {
        assert!(find_names(text.as_bytes()).contains_key("STAGE"), "{text}");
        let lower = text.replace("STAGE", "MY_STAGE2");
        assert!(
            !find_names(lower.as_bytes()).contains_key("STAGE"),
            "{lower}"
        );
    }
    for text in [
        "echo $stage",
        "os.environ.get(\n    'stage')",
        "process.env.stage",
    ] {
        assert!(find_names(text.as_bytes()).contains_key("stage"), "{text}");
    }
}

#[test]
fn other_words_name_no_variable() {
    let texts = [
        "#!/usr/bin/env python3",
        "trap cleanup INT TERM",
        "STAGE = 'first'",
        "# usage: STAGE=prod ./deploy.sh",
        "print('the STAGE is set', row['user'], f((a, b)))",
        "now=$(date +%s) first=$1",
        "é \u{0} $",
    ];
    for text in texts {
        assert!(find_names(text.as_bytes()).is_empty(), "{text}");
    }
}

#[test]
fn a_lookup_or_a_default_shows_that_a_variable_comes_from_outside() {
    let names =
        find_names(b"out=$OUT; : ${A:-1} $A\nB ?= 2\nos.getenv('C', 'DEFAULT')\nlevel = 'INFO'");
    let certain = names
        .into_iter()
        .filter(|(_, evidence)| *evidence == Evidence::Certain)
        .map(|(name, _)| name);
    assert_eq!(Vec::from_iter(certain), ["A", "B", "C"]);
}
