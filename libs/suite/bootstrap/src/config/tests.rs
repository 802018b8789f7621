use super::*;

crate::settings! {
    /// Settings of the tests.
    pub struct Sample {
        /// Text.
        name: String = "marea".into(),
        /// Number.
        count: u64 = 3,
        /// Switch.
        loud: bool = false,
        /// List.
        origins: Vec<String> = vec![],
    }
}

fn layers() -> Layers {
    let mut layers = Layers::default();
    layers.declare::<Sample>();
    layers
}

fn with_variables(variables: &[(&str, &str)]) -> Result<Sample, ConfigError> {
    let mut layers = layers();
    layers.add_variables(
        variables
            .iter()
            .map(|(k, v)| ((*k).to_owned(), (*v).to_owned())),
    )?;
    layers.read_settings()
}

#[test]
fn later_layers_override_earlier_ones() {
    let folder = tempfile::tempdir().expect("temporary folder");
    let file = folder.path().join("marea.yaml");
    std::fs::write(&file, "name: file\ncount: 7\n").expect("written");
    let mut layers = layers();
    layers.add_file(&file).expect("a map");
    layers
        .add_variables([("MAREA_NAME".to_owned(), "variable".to_owned())].into_iter())
        .expect("known");
    layers.add_text("loud", "true", "--loud").expect("known");
    let sample: Sample = layers.read_settings().expect("valid");
    assert_eq!(
        (sample.name.as_str(), sample.count, sample.loud),
        ("variable", 7, true)
    );
}

#[test]
fn an_optional_variable_may_be_unknown_and_yields_to_others() {
    let variables = [
        ("MAREA_NAME", "a"),
        ("OPTIONAL_MAREA_NAME", "b"),
        ("OPTIONAL_MAREA_COUNT", "7"),
        ("OPTIONAL_MAREA_NEW", "c"),
    ];
    let sample = with_variables(&variables).expect("valid");
    assert_eq!((sample.name.as_str(), sample.count), ("a", 7));
}

#[test]
fn an_unknown_key_is_an_error_that_names_its_place() {
    let error = with_variables(&[("MAREA_NAMES", "x")])
        .expect_err("unknown")
        .to_string();
    assert_eq!(
        error,
        "the variable MAREA_NAMES is not a setting; did you mean `name`? (--help lists all)"
    );
    let folder = tempfile::tempdir().expect("temporary folder");
    let file = folder.path().join("marea.yaml");
    std::fs::write(&file, "colour: red\n").expect("written");
    assert!(
        layers()
            .add_file(&file)
            .expect_err("unknown")
            .to_string()
            .contains("marea.yaml: `colour` is not a setting")
    );
}

#[test]
fn a_mistake_in_the_file_is_named_with_its_place_and_without_values() {
    let folder = tempfile::tempdir().expect("temporary folder");
    let file = folder.path().join("marea.yaml");
    for (text, expected) in [
        (
            "name: secret\nname: other\n",
            "marea.yaml:2:1: duplicate key `name`, first at 1:1; keep one",
        ),
        ("name: secret\norigins: [\n", "marea.yaml:2:10: "),
        (
            "name:\u{a0}secret\ncount: 7\n",
            "marea.yaml:1:6: this line has a no-break space (U+00A0)",
        ),
        (
            "name:\u{a0}secret\n",
            "marea.yaml:1:6: this line has a no-break space (U+00A0)",
        ),
        (
            "name: secret\ncount: 7\u{a0}\n",
            "marea.yaml:2:9: this line has a no-break space (U+00A0)",
        ),
        (
            "count: 7\n\u{200b}name: secret\n",
            "marea.yaml:2:1: this line has a zero-width space (U+200B)",
        ),
        (
            "- secret\n",
            "marea.yaml: expected a YAML map of settings, for example `log: info`",
        ),
    ] {
        std::fs::write(&file, text).expect("written");
        let error = layers().add_file(&file).expect_err(text).to_string();
        assert!(
            error.contains(expected) && !error.contains("secret"),
            "{error}"
        );
    }
}

#[test]
fn only_variables_of_the_command_line_are_ignored() {
    assert!(
        with_variables(&[
            ("MAREA_SERVER", "x"),
            ("MAREA_TOKEN", "x"),
            ("MAREA_CONFIG", "x")
        ])
        .is_ok()
    );
    for unknown in ["MAREA_SERVERS", "MAREA_OUTPUT", "MAREA_TEST", "MAREA_"] {
        assert!(with_variables(&[(unknown, "x")]).is_err(), "{unknown}");
    }
}

#[test]
fn a_wrong_type_is_an_error() {
    assert_eq!(
        with_variables(&[("MAREA_COUNT", "many")])
            .expect_err("not a number")
            .to_string(),
        "the variable MAREA_COUNT: expected a whole number"
    );
}

#[test]
fn variables_of_kubernetes_services_are_ignored() {
    let variables = [
        ("MAREA_ENTRYPOINT_SERVICE_HOST", "10.0.0.1"),
        ("MAREA_ENTRYPOINT_PORT", "tcp://10.0.0.1:80"),
        ("MAREA_ENTRYPOINT_PORT_80_TCP_ADDR", "10.0.0.1"),
        ("MAREA_TOKEN", "x"),
        ("HOME", "/"),
        ("MAREA_ORIGINS", "https://a.example, https://b.example"),
    ];
    assert_eq!(
        with_variables(&variables).expect("valid").origins,
        ["https://a.example", "https://b.example"]
    );
}

#[test]
fn settings_of_other_services_are_refused_with_a_reason() {
    let mut layers = layers();
    layers.refuse_keys(&[("targets", "there is one cluster")]);
    let variables = [("MAREA_TARGETS".to_owned(), "a=b".to_owned())];
    let error = layers
        .add_variables(variables.into_iter())
        .expect_err("refused")
        .to_string();
    assert_eq!(
        error,
        "the variable MAREA_TARGETS is not used here: there is one cluster"
    );
}
