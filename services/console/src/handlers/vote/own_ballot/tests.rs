use super::*;

#[test]
fn a_ballot_survives_its_cookie() {
    let at = Timestamp::from_second(1_790_000_000).expect("a time");
    for sent in [
        None,
        Some(Acceptance {
            is_repeat: false,
            at,
        }),
        Some(Acceptance {
            is_repeat: true,
            at,
        }),
    ] {
        let ballot = OwnBallot {
            id: "a.b;c=%".to_owned(),
            sent,
        };
        let cookie = ballot.cookie("songs", true);
        let cookie = cookie.to_str().expect("ASCII");
        for part in [
            "; HttpOnly",
            "; Secure",
            "; Path=/standings/songs/vote",
            "; SameSite=Lax",
        ] {
            assert!(cookie.contains(part), "{cookie}");
        }
        let sent = cookie.split(';').next().expect("a value");
        let headers =
            HeaderMap::from_iter([(axum::http::header::COOKIE, sent.parse().expect("ASCII"))]);
        assert_eq!(OwnBallot::from_headers(&headers), Some(ballot));
    }
    for broken in ["", "a b", "%ff", "a.1.x"] {
        assert_eq!(OwnBallot::parse(broken), None, "{broken}");
    }
}

#[test]
fn a_ballot_id_is_shown_for_only_a_minute() {
    let at = Timestamp::from_second(1_790_000_000).expect("a time");
    let ballot = OwnBallot {
        id: "a".to_owned(),
        sent: Some(Acceptance {
            is_repeat: false,
            at,
        }),
    };
    let after = |seconds| ballot.receipt(at + SignedDuration::from_secs(seconds));
    assert_eq!((after(59), after(60)), (Some("a"), None));
    assert_eq!(OwnBallot::new().receipt(at), None);
}
