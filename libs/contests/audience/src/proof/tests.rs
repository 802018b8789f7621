use super::*;

#[test]
fn a_code_is_one_voter_however_it_is_typed() {
    let signer = Signer::new(b"key", "songs");
    for number in [1, 33, MAX_CODES] {
        let code = signer.create_code(number);
        let typed = code
            .to_lowercase()
            .replace('1', "l")
            .replace('0', "O")
            .replace('-', " \u{2013} ");
        assert!(
            signer.verify_code(&code).is_some()
                && signer.verify_code(&typed) == signer.verify_code(&code),
            "{code}"
        );
        assert_ne!(
            signer.verify_code(&code),
            signer.verify_code(&signer.create_code(2))
        );
    }
}

#[test]
fn each_changed_character_makes_a_proof_invalid() {
    let signer = Signer::new(b"key", "songs");
    let (code, device) = (
        signer.create_code(7).replace('-', ""),
        signer.create_device(),
    );
    let change = |text: &str, at: usize| {
        format!(
            "{}{}{}",
            &text[..at],
            if &text[at..=at] == "2" { 3 } else { 2 },
            &text[at + 1..]
        )
    };
    assert!((0..code.len()).all(|at| signer.verify_code(&change(&code, at)).is_none()));
    assert!(signer.verify_device(&device).is_some());
    assert!((0..device.len()).all(|at| signer.verify_device(&change(&device, at)).is_none()));
    for other in [Signer::new(b"key", "bands"), Signer::new(b"other", "songs")] {
        assert_eq!(
            (other.verify_code(&code), other.verify_device(&device)),
            (None, None)
        );
    }
}
