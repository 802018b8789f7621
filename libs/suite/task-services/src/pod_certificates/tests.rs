use super::*;

#[test]
fn a_key_in_the_certificates_file_is_also_in_the_variable_for_keys() {
    let certificates = Certificates {
        certificate: Some("both".to_owned()),
        ..Certificates::default()
    };
    let variables = list_variables(TaskServer::Redis, certificates).unwrap();
    let expected =
        ["REDIS_TLS_CERT", "REDIS_TLS_KEY"].map(|name| (name.to_owned(), "both".to_owned()));
    assert_eq!(variables, BTreeMap::from(expected));
}

#[test]
fn pods_get_neither_the_key_of_an_authority_nor_a_variable_that_is_too_large() {
    let find_error = |pem: String| {
        let certificates = Certificates {
            authorities: Some(pem),
            ..Certificates::default()
        };
        list_variables(TaskServer::Rabbitmq, certificates).unwrap_err()
    };
    assert!(find_error("the PRIVATE KEY".to_owned()).contains("contains a private key"));
    assert_eq!(
        find_error("a".repeat(MAX_VARIABLE_BYTES + 1)),
        "the file for RABBITMQ_TLS_CA is larger than 64 KiB"
    );
}
