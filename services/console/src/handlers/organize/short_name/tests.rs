use contests::definition::is_contest_name;

use super::*;

#[test]
fn every_question_gives_short_and_valid_names() {
    for (question, expected) in [
        ("¿Qué canción gana?", "que-cancion-gana"),
        (
            "Which of these talks was the best one?",
            "which-of-these-talks-was",
        ),
        (
            "Donaudampfschifffahrtsgesellschaft",
            "donaudampfschifffahrtsge",
        ),
        ("最佳歌曲？", "vote"),
    ] {
        assert_eq!(derive_name(question), expected);
        assert!(
            list_variants(expected)
                .iter()
                .all(|name| is_contest_name(name)),
            "{expected}"
        );
    }
}
