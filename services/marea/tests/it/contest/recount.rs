//! Standings after a change of the contest, and in a copy that gets its export, against `marea up`.

use serde_json::Value;

use super::live::Live;
use crate::program::ok;

const RACE: &str = "name: race
title: Race
kind: scores
fields:
  club: {type: string, values: [Nort, South]}
  runner: {type: string, ignore_case: true}
  time: {type: duration, optional: true}
voters: {max_ballots: 1}
hidden: [voter]
tallies:
  clubs: {by: [club]}
";
const LATE_TALLIES: &str = "  fastest: {by: [runner], best: time}
  means: {by: [club], average: time, order: ascending, min_ballots: 3}
";
const RESULTS: &str = "id,voter,club,runner,time
1,a,Nort,O'Neil,24:43
2,b,Nort,O’Neil,25:00
3,c,Nort,Bp,1:07:45
4,d,South,Cy,58.31
5,e,South,Di,20:00
6,a,South,Ed,10:00
7,f,South,Flo,DNF
";

impl Live {
    /// Returns the rankings of a contest as CSV, once this many of its ballots count and none is catching up.
    fn list_rankings(&self, contest: &str, counted: u64) -> [String; 3] {
        self.wait_for(&format!("contest standings {contest} -o json"), |ran| {
            let standings = serde_json::from_str::<Value>(&ran.out).unwrap_or_default();
            standings["totals"]["counted"] == counted && !ran.out.contains("catching_up")
        });
        ["clubs", "fastest", "means"].map(|tally| {
            ok(self.run(&format!(
                "contest standings {contest} --tally {tally} -o csv"
            )))
        })
    }
}

#[test]
fn late_tallies_and_a_copy_from_each_export_equal_a_recount() {
    let live = Live::start(&[]);
    live.write("race.yaml", RACE);
    live.write("race.csv", RESULTS);
    ok(live.run("contest apply race.yaml"));
    ok(live.run("cast race.csv"));
    live.wait_for("contest log race -o name", |ran| {
        ran.out.lines().count() == 7
    });
    for edit in ["strike race --ballot 4 --yes", "rename race Nort North"] {
        ok(live.run(&format!("contest {edit}")));
    }

    live.write("race.yaml", [RACE, LATE_TALLIES].concat());
    let applied = live.run("contest apply race.yaml");
    assert!(
        applied.code == 0 && !applied.err.contains("left out"),
        "{}",
        applied.err
    );
    ok(live.run("contest rename race Bp Bo --field runner"));
    live.wait_for("contest standings race --tally fastest", |ran| {
        ran.out.contains("Bo")
    });

    let rankings = live.list_rankings("race", 5);
    let expected = [
        "place,club,count\n1,North,3\n2,South,2\n",
        "place,runner,best\n1,Di,20:00\n2,O'Neil,24:43\n3,Bo,1:07:45\n,Flo,\n",
        "place,club,average,scores\n1,North,39:09.333,3\n,South,20:00,1\n",
    ];
    assert_eq!(rankings, expected);

    for format in ["csv", "ndjson", "json"] {
        let exported = live.run(&format!("contest export race --format {format}"));
        assert_eq!(exported.err, "");
        live.write(&format!("{format}.{format}"), exported.out);
        ok(live.run(&format!("contest copy race {format}")));
        let cast = live.run(&format!("cast {format}.{format}"));
        assert!(
            cast.code == 0 && cast.err.contains("1 over_limit, 1 strike, 1 struck"),
            "{}",
            cast.err
        );
        assert_eq!(live.list_rankings(format, 5), expected, "{format}");
    }
}

#[test]
fn with_corrections_a_late_tally_counts_earlier_texts_but_no_hidden_values() {
    let live = Live::start(&[]);
    let file = |tallies: &str| {
        let fields = "{talk: {type: string}, town: {type: string}, party: {type: string, values: [Left, Right]}}";
        let rules = "voters: {corrections: true}\nhidden: [party]";
        format!(
            "name: poll\ntitle: Poll\nkind: votes\nfields: {fields}\n{rules}\ntallies: {{talks: {{by: [talk]}}{tallies}}}\n"
        )
    };
    live.write("poll.yaml", file(""));
    ok(live.run("contest apply poll.yaml"));
    ok(live.run("vote poll talk=Tides town=Lima party=Left --voter ana"));
    live.wait_for("contest standings poll", |ran| ran.out.contains("Tides"));

    live.write(
        "poll.yaml",
        file(", towns: {by: [town]}, parties: {by: [party, talk]}"),
    );
    assert!(
        live.run("contest apply poll.yaml")
            .out
            .contains("would show the hidden field `party`")
    );

    live.write("poll.yaml", file(", towns: {by: [town]}"));
    ok(live.run("contest apply poll.yaml"));
    ok(live.run("vote poll talk=Waves town=Lima party=Right --voter bo"));
    live.wait_for("contest standings poll --tally towns -o csv", |ran| {
        ran.out == "place,town,count\n1,Lima,2\n"
    });
}

#[test]
fn a_person_is_forgotten_by_the_text_of_a_hidden_field() {
    let live = Live::start(&[]);
    live.write(
        "talk.csv",
        "Mail,Talk\nAna@example.org,Tides\nbo@example.org,Tides\n",
    );
    for command in [
        "contest init talk --from talk.csv",
        "contest apply talk.yaml",
        "cast talk.csv",
        "contest close talk",
    ] {
        ok(live.run(command));
    }

    let forgotten = ok(live.run("contest forget talk --voter ana@example.org"));
    assert_eq!(
        forgotten,
        "found the text in a hidden field of 1 ballot of talk\nerased the hidden fields: mail\n"
    );
    assert!(
        live.run("contest forget talk --voter ana@example.org")
            .err
            .contains("has no ballot of")
    );
    assert!(ok(live.run("contest forget talk --voter bo@example.org")).contains("1 ballot"));
}

#[tokio::test(flavor = "multi_thread")]
async fn apply_and_the_views_say_which_earlier_ballots_are_left_out() {
    let live = Live::start(&[]);
    let file = |more: &str, tallies: &str| {
        let fields = format!("{{talk: {{type: string}}, mail: {{type: string}}{more}}}");
        format!(
            "name: talks\ntitle: Talks\nkind: votes\nfields: {fields}\nhidden: [mail]\ntallies: {{{tallies}}}\n"
        )
    };
    live.write("talks.yaml", file("", "talks: {by: [talk]}"));
    ok(live.run("contest apply talks.yaml"));
    ok(live.run("vote talks talk=Tides mail=Ana@example.org"));
    live.wait_for("contest standings talks", |ran| ran.out.contains("Tides"));
    assert!(
        live.run("contest export talks")
            .err
            .contains("lacks hidden fields that ballots need: `mail`; add --with-hidden")
    );

    live.write(
        "talks.yaml",
        file(", town: {type: string}", "towns: {by: [town]}"),
    );
    let applied = live.run("contest apply talks.yaml");
    assert!(applied.err.contains(
        "earlier ballots are left out of this ranking, because they lack the field `town`"
    ));

    let warning = "1 earlier ballot is left out";
    let table = live.wait_for("contest standings talks", |ran| ran.out.contains(warning));
    assert!(!table.out.contains("example.org"), "{}", table.out);
    assert!(
        live.run("contest standings talks -o csv")
            .err
            .contains(warning)
    );
    for (path, text) in [
        ("/standings/talks", warning),
        ("/standings/talks/tallies/towns", warning),
        ("/contests/talks/standings", warning),
        ("/standings/talks?view=screen", "left out"),
    ] {
        let answer = testkit::http()
            .get(format!("{}{path}", live.up.server))
            .send()
            .await
            .expect("answered");
        let page = answer.text().await.expect("a text");
        assert!(page.contains(text), "{path}: {page}");
    }
}

#[test]
fn a_hidden_field_that_was_dropped_does_not_return_as_a_visible_one() {
    let live = Live::start(&[]);
    let apply = |mail: &str, hidden: &str| {
        let fields = format!("fields: {{talk: {{type: string}}{mail}}}, hidden: [{hidden}]");
        live.write(
            "talks.yaml",
            format!(
                "{{name: talks, title: T, kind: votes, {fields}, tallies: {{t: {{by: [talk]}}}}}}"
            ),
        );
        live.run("contest apply talks.yaml")
    };
    let mail = ", mail: {type: string}";
    ok(apply(mail, "mail"));
    ok(live.run("vote talks talk=Tides mail=ana@example.org"));
    ok(apply("", ""));

    let refused = apply(mail, "");
    assert!(
        refused.code != 0 && refused.out.contains("keep it in `hidden`"),
        "{}",
        refused.err
    );
    ok(apply(mail, "mail"));
}

#[test]
fn a_cut_ranking_is_final_only_after_a_higher_limit_or_a_decision() {
    let live = Live::start(&[]);
    let apply = |rows: u32| {
        let fields = "{player: {type: string}, score: {type: integer, min: 0, max: 99}}";
        let tallies = format!("{{best: {{by: [player], best: score, max_keys: {rows}}}}}");
        let file = format!(
            "{{name: game, title: Game, kind: scores, fields: {fields}, tallies: {tallies}}}"
        );
        live.write("game.yaml", file);
        ok(live.run("contest apply game.yaml"));
    };
    let wait_for = |field: &str| {
        let parse = |out: &str| serde_json::from_str::<Value>(out).unwrap_or_default();
        let ran = live.wait_for("contest standings game -o json", |ran| {
            let standings = parse(&ran.out);
            standings["totals"]["counted"] == 3 && standings[field] == true
        });
        parse(&ran.out)
    };

    apply(1);
    live.write("game.csv", "player,score\nAna,1\nBo,2\nCy,3\n");
    ok(live.run("cast game.csv"));
    ok(live.run("contest close game"));
    let cut = wait_for("settled");
    assert!(cut["final"] == false && cut["cut"][0] == "best", "{cut}");
    assert!(
        live.run("contest standings game")
            .err
            .contains("raise `max_keys`")
    );

    let missing = live.run("contest standings game --key Cy");
    assert!(missing.err.contains("limit of rows"), "{}", missing.err);

    let question = live.run("contest accept-loss game").err;
    for part in ["rows beyond the limit in best", "may change the winner"] {
        assert!(question.contains(part), "{question}");
    }
    ok(live.run("contest accept-loss game --yes"));
    assert_eq!(wait_for("final")["tallies"]["best"]["others"], 2);
    assert!(ok(live.run("contest accept-loss game")).contains("given up already"));

    apply(3);
    live.wait_for("contest standings game -o name", |ran| {
        ran.out == "Cy\nBo\nAna\n"
    });
    let whole = wait_for("final");
    assert!(
        whole["warning"].is_null() && whole["tallies"]["best"]["others"].is_null(),
        "{whole}"
    );
}
