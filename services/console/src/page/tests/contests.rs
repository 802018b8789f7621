use client::{Contest, LogPage, Rejected};
use contests::{
    Audit, ContestKind, Definition, Standings,
    audit::AuditContext,
    gate,
    standings::{Counts, RowHistory, StandingsFilter, StandingsHistory, StandingsStatus, Totals},
};
use jiff::Timestamp;

use super::EVIL;
use crate::page::{
    self, BallotLog, BallotState, ContestLayout, ContestList, ContestPage, ListedContest,
    SentBallot, TablePage, VoteForm, ballots, tally, vote,
};

/// The pages of a contest, made of hostile text.
pub(super) fn contest_pages() -> [(&'static str, String); 8] {
    let kind = ContestKind::Votes;
    let text = serde_json::json!({
        "name": "evil", "title": EVIL, "kind": kind,
        "fields": { "name": { "type": "string", "values": [EVIL, "b"] }, "text": { "type": "string" }, "n": { "type": "integer" } },
        "tallies": { "names": { "by": ["name"] } }, "voters": { "required": true, "max_ballots": 1 },
    });
    let definition = Definition::parse(&text.to_string()).expect("a contest");
    let situation = StandingsStatus {
        settled: false,
        version: 1,
        ..StandingsStatus::new(gate::ContestState::Open)
    };
    let mut counts = Counts::default();
    counts.totals.counted = 1;
    counts.counters.insert(format!("names\u{1f}{EVIL}"), -7);
    let standings = Standings::rank(&definition, &counts, situation, StandingsFilter::default());
    let contest = Contest {
        name: EVIL.into(),
        title: EVIL.into(),
        kind,
        state: gate::ContestState::Open,
        more: serde_json::Map::new(),
    };
    let listed = vec![ListedContest {
        contest: contest.clone(),
        standings: Some(standings.clone()),
    }];
    let list = ContestList {
        listed,
        page: TablePage::new(0, 50, 1),
        file_problems: [(EVIL.into(), EVIL.into())].into(),
    };
    let ballot = serde_json::json!({ "id": EVIL, "verdict": EVIL, "voter": EVIL, "fields": { "name": EVIL, "n": 3 } });
    let found = Ok(LogPage {
        ballots: ballot.as_object().cloned().into_iter().collect(),
        next: Some(EVIL.into()),
    });
    let asked = vec![
        ("text".into(), EVIL.into()),
        ("id".into(), EVIL.into()),
        ("since".into(), EVIL.into()),
    ];
    let log = BallotLog {
        definition: definition.clone(),
        state: contest.state,
        is_manageable: true,
        asked,
        cursor: Some(EVIL.into()),
        found,
    };
    let fault = |field: &str| Rejected {
        field: field.into(),
        code: EVIL.into(),
        message: EVIL.into(),
        position: 0,
    };
    let form = VoteForm {
        definition,
        state: gate::ContestState::Open,
        next_change: None,
        id: EVIL.into(),
        typed: ["name", "text", "n", "voter"]
            .map(|name| (name.to_owned(), EVIL.to_owned()))
            .into(),
        choices: [("text".to_owned(), vec![EVIL.to_owned()])].into(),
        faults: vec![fault("text"), fault("voter"), fault(EVIL)],
        trouble: Some(EVIL.into()),
        without_cookie: true,
    };
    let sent = SentBallot {
        definition: form.definition.clone(),
        contest: gate::ContestState::Open,
        state: BallotState::Waiting,
        is_repeat: true,
        receipt: Some(EVIL.into()),
    };
    let circumstances = AuditContext {
        now: Timestamp::UNIX_EPOCH,
        complete: true,
        ..Default::default()
    };
    let audit = Audit::from_summaries(EVIL, &[], Totals::default(), circumstances);
    [
        (
            "contests",
            page::contests(&list, Some(&crate::Account::default())).into_string(),
        ),
        (
            "contest",
            contest_page(&form.definition, &standings, ContestLayout::Page),
        ),
        (
            "tally",
            tally(
                &form.definition,
                &standings,
                &form.definition.tallies[0],
                &[EVIL.into()],
                None,
                Some(&crate::Account::default()),
            )
            .into_string(),
        ),
        (
            "ballots",
            ballots(&log, Some(&crate::Account::default())).into_string(),
        ),
        (
            "vote",
            vote(&form, Some(&crate::Account::default())).into_string(),
        ),
        (
            "sent",
            page::sent(&sent, Some(&crate::Account::default())).into_string(),
        ),
        (
            "unsent",
            page::unsent(
                &[(EVIL.to_owned(), EVIL.to_owned())].into(),
                EVIL,
                Some(&crate::Account::default()),
            )
            .into_string(),
        ),
        (
            "audit",
            page::audit(
                &audit,
                None,
                Some(&contest),
                0,
                Timestamp::UNIX_EPOCH,
                Some(&crate::Account::default()),
            )
            .into_string(),
        ),
    ]
}

fn contest_page(definition: &Definition, standings: &Standings, layout: ContestLayout) -> String {
    let row = |key: &str, values| RowHistory {
        key: vec![key.to_owned()],
        values,
    };
    let history = StandingsHistory {
        per_second: 0.5,
        times: vec![0, 10],
        counted: vec![1, 6],
        rows: vec![
            row(EVIL, vec![Some(0), Some(-7)]),
            row("b", vec![None, Some(1)]),
        ],
        ..StandingsHistory::default()
    };
    let (definition, standings) = (definition.clone(), standings.clone());
    let page = ContestPage {
        definition,
        standings,
        history: Some(history),
        waiting: None,
        layout,
        period: None,
    };
    page::contest(&page, EVIL, Some(&crate::Account::default())).into_string()
}

#[test]
fn the_embedded_page_has_no_forms_and_follows_the_standings() {
    let definition = contests::samples::olympics();
    let mut counts = Counts::default();
    counts.totals.counted = 4;
    for (counter, value) in [
        ("faculties/agronomy", 3),
        ("medals/agronomy/boxing", 3),
        ("faculties/engineering", 1),
    ] {
        counts
            .counters
            .insert(counter.replace('/', "\u{1f}"), value);
    }
    let status = StandingsStatus {
        settled: false,
        version: 1,
        ..StandingsStatus::new(gate::ContestState::Open)
    };
    let standings = Standings::rank(&definition, &counts, status, StandingsFilter::default());
    let html = contest_page(&definition, &standings, ContestLayout::parse(Some("embed")));
    for part in [
        "<h1>Faculty olympics</h1>",
        "0.5 per second",
        "Medals by discipline</h2>",
        "Matches won over time",
        "/standings/olympics/events?view=embed&amp;after=",
        "http-equiv=\"refresh\"",
    ] {
        assert!(html.contains(part), "{part}: {html}");
    }
    assert!(
        !html.contains("<form") && !html.contains("<nav") && !html.contains("<script>"),
        "{html}"
    );
    assert!(
        contest_page(&definition, &standings, ContestLayout::Page)
            .contains("href=\"/standings/olympics?view=screen\"")
    );
}

#[test]
fn each_column_and_each_filter_of_a_log_has_a_title_of_its_own() {
    let ballot =
        serde_json::json!({ "id": "a", "verdict": "counted", "fields": { "outcome": "winner" } });
    let found = Ok(LogPage {
        ballots: ballot.as_object().cloned().into_iter().collect(),
        next: None,
    });
    let (definition, state) = (contests::samples::olympics(), gate::ContestState::Open);
    let html = ballots(
        &BallotLog {
            definition,
            state,
            is_manageable: false,
            asked: vec![],
            cursor: None,
            found,
        },
        None,
    )
    .into_string();
    for title in [
        ">Outcome</th>",
        ">Verdict</th>",
        ">Outcome</label>",
        ">Verdict</label>",
    ] {
        assert_eq!(html.matches(title).count(), 1, "{title}: {html}");
    }
}

#[test]
fn a_closed_contest_has_no_link_to_vote() {
    let definition = contests::samples::olympics();
    let page = |state| {
        let status = StandingsStatus {
            settled: true,
            version: 1,
            ..StandingsStatus::new(state)
        };
        let standings = Standings::rank(
            &definition,
            &Counts::default(),
            status,
            StandingsFilter::default(),
        );
        contest_page(&definition, &standings, ContestLayout::Page)
    };
    assert!(page(gate::ContestState::Open).contains("/standings/olympics/vote"));
    assert!(!page(gate::ContestState::Closed).contains("/standings/olympics/vote"));
}

fn ranked_form(typed: &str) -> String {
    render_form(contests::samples::bands(), typed)
}

fn render_form(definition: Definition, typed: &str) -> String {
    let form = VoteForm {
        definition,
        state: gate::ContestState::Open,
        next_change: None,
        id: "x".to_owned(),
        typed: [("rank".to_owned(), typed.to_owned())].into(),
        choices: [("name".to_owned(), vec!["Alux Nahual".to_owned()])].into(),
        faults: vec![],
        trouble: None,
        without_cookie: false,
    };
    vote(&form, None).into_string()
}

#[test]
fn a_rank_is_given_in_stars_and_texts_offer_what_others_chose() {
    let html = ranked_form("4");
    assert_eq!(html.matches("type=\"radio\" name=\"rank\"").count(), 5);
    assert!(html.contains("value=\"4\" checked required"), "{html}");
    assert!(
        html.contains("list=\"c-name\"") && html.contains("<option value=\"Alux Nahual\">"),
        "{html}"
    );
    assert!(
        html.contains("<label for=\"f-name\">Band</label>"),
        "{html}"
    );
    let html = ranked_form("9");
    assert!(
        html.contains("inputmode=\"numeric\" name=\"rank\" value=\"9\""),
        "wrong input stays visible: {html}"
    );
}

#[test]
fn the_form_names_the_limit_per_voter_with_its_period() {
    for (every, expected) in [
        ("", "At most 1 ballot per voter."),
        (", every: 24h", "At most 1 ballot per voter every day."),
        (
            ", every: 90m",
            "At most 1 ballot per voter every 90 minutes.",
        ),
    ] {
        let text = format!(
            "{}\nvoters: {{max_ballots: 1{every}}}\n",
            contests::samples::BANDS
        );
        let html = render_form(Definition::parse(&text).expect("a contest"), "4");
        assert!(html.contains(expected), "{expected}: {html}");
    }
}
