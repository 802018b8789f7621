//! A whole evening in a real browser: rehearse, clear, vote, judge, correct, close, reveal and export.

use serde_json::json;

use super::{
    hall::{LAPTOP, PHONE, PROJECTOR, save_pictures, sign_in},
    organizer::Organizer,
};
use crate::driver::{Browser, Tab};

const BANDS: [&str; 3] = ["Luna", "Sol", "Mar"];
const JURY: &str = "/organize/contests/jury-prize";
const PUBLIC: &str = "/organize/contests/public-prize";

struct Evening {
    browser: Browser,
    organizer: Organizer,
    laptop: Tab,
}

impl Evening {
    async fn await_text(&mut self, text: &str) {
        self.browser
            .await_true(&format!(
                "document.body?.innerText.includes({})",
                json!(text)
            ))
            .await;
    }

    async fn open_on_laptop(&mut self, path: &str) {
        self.browser.switch_to(&self.laptop).await;
        self.browser
            .go(&format!("{}{path}", self.organizer.world.page))
            .await;
    }

    async fn fill_in(&mut self, label: &str, text: &str) {
        self.browser.click(label).await;
        self.browser.value("document.activeElement.select()").await;
        self.browser.type_text(text).await;
    }

    /// Fills in the form for a new contest. `Drums` will cancel.
    async fn begin_contest(&mut self, question: &str) {
        self.open_on_laptop("/organize/new").await;
        self.fill_in("Question", question).await;
        self.fill_in("Choices", "Luna\nSol\nMar\nDrums").await;
        self.browser.click("After the close").await;
    }

    async fn create_contests(&mut self) {
        self.begin_contest("Public prize").await;
        self.browser.click("Create").await;
        self.await_text("Close now").await;
        self.begin_contest("Jury prize").await;
        self.browser.click("Judges' scores").await;
        self.fill_in("Number of judges", "3").await;
        save_pictures(&mut self.browser, LAPTOP, "evening-form").await;
        self.browser.click("Create").await;
        self.await_text("3 judges have not sent any score").await;
        self.browser.click("Edit question and choices").await;
        self.await_text("Add choices").await;
        self.browser
            .value("document.querySelector('#f-remove-3').click()")
            .await;
        save_pictures(&mut self.browser, LAPTOP, "evening-edit").await;
        self.browser.click("Save").await;
        self.await_text("Close now").await;
    }

    async fn open_on_new_phone(&mut self, path: &str) -> Tab {
        self.browser.open_private_tab().await;
        self.browser.resize(PHONE).await;
        self.visit(path).await;
        self.browser.tab()
    }

    /// Opens a public page, which may lead to another one.
    async fn visit(&mut self, path: &str) {
        self.browser.go("about:blank").await;
        self.browser
            .call(
                "Page.navigate",
                json!({ "url": format!("{}{path}", self.organizer.world.api) }),
            )
            .await;
        self.browser
            .await_true("document.readyState === 'complete' && !!document.querySelector('h1')")
            .await;
    }

    async fn vote(&mut self, band: &str) {
        self.browser.click(band).await;
        self.browser.click("Vote").await;
        self.await_text("Your vote counts").await;
    }

    /// Enters scores on the open sheet, saves them, and returns all scores that the sheet then shows.
    async fn score(&mut self, scores: &[(&str, &str)]) -> serde_json::Value {
        for (band, score) in scores {
            self.fill_in(band, score).await;
        }
        self.browser.click("Save scores").await;
        self.await_text("Your scores are saved").await;
        self.read_sheet().await
    }

    async fn read_sheet(&mut self) -> serde_json::Value {
        self.browser.value("[...document.querySelectorAll('.score input:not([type])')].map((one) => one.value)").await
    }

    /// Changes a saved score without saving it, reloads, and has another one refused.
    async fn leave_unsaved(&mut self) {
        self.fill_in("Sol", "9.9").await;
        for _ in 0..2 {
            self.await_text("Not saved; 6.5 counts").await;
            assert!(!self.browser.text().await.contains("Your scores are saved"));
            self.browser
                .value("window.isOld = true; location.reload()")
                .await;
            self.browser
                .await_true("!window.isOld && document.readyState === 'complete'")
                .await;
        }
        assert_eq!(self.read_sheet().await, json!(["8.0", "9.9", ""]));
        save_pictures(&mut self.browser, PHONE, "evening-unsaved").await;
        self.browser.resize_to(PHONE, 320).await;
        self.fill_in("Mar", "11").await;
        self.browser
            .value("document.querySelector('button').click()")
            .await;
        let is_shown = "((box) => box && box.top > 0 && box.bottom < document.querySelector('button').getBoundingClientRect().top)\
            (document.querySelector('[aria-invalid]')?.getBoundingClientRect())";
        self.browser.await_true(is_shown).await;
        self.browser.resize(PHONE).await;
    }

    /// Strikes the judge with a spare code, and one score by mistake.
    async fn strike_spectator(&mut self) {
        self.browser
            .value("document.querySelector('[aria-label=\"Strike Code 4\"]').click()")
            .await;
        self.await_text("Strike scores of Code 4").await;
        save_pictures(&mut self.browser, LAPTOP, "evening-strike").await;
        self.browser.click("Strike the score for Luna").await;
        self.await_text("Struck: the score of Code 4 for Luna")
            .await;
        self.browser.click("Restore").await;
        self.await_text("Code 4 (no seat) has not scored Sol").await;
        self.browser
            .value("document.querySelector('[aria-label=\"Strike Code 4\"]').click()")
            .await;
        self.browser.click("Strike this judge").await;
        self.await_text("Struck: all scores of Code 4").await;
    }

    async fn clear_votes(&mut self, manage: &str) {
        self.open_on_laptop(manage).await;
        self.browser.click("Clear votes").await;
        self.await_text("everybody can vote again").await;
        save_pictures(&mut self.browser, LAPTOP, "evening-clear").await;
        self.browser.click("Clear votes").await;
        self.browser
            .await_true("document.querySelector('#round')?.textContent === '2'")
            .await;
        assert_eq!(
            self.browser
                .value("document.querySelector('#counted').textContent")
                .await,
            "0"
        );
    }

    /// Checks that no page that may be on the projector names a band, other than in the order of the form.
    async fn assert_no_leader(&self) {
        for path in [
            "/",
            "/standings",
            "/standings/jury-prize",
            "/standings/public-prize",
            PUBLIC,
        ] {
            let (_, page) = self.organizer.read(path).await;
            let mut words = page.split(|letter: char| !letter.is_alphabetic());
            assert!(!words.any(|word| BANDS.contains(&word)), "{path}: {page}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn an_evening_goes_from_the_rehearsal_to_the_export() {
    let Some(mut browser) = Browser::start().await else {
        return;
    };
    let organizer = Organizer::new().await;
    sign_in(&mut browser, &organizer).await;
    let mut evening = Evening {
        laptop: browser.tab(),
        browser,
        organizer,
    };
    evening.create_contests().await;
    let (_, table) = evening
        .organizer
        .read(&format!("{JURY}/codes.csv?from=1&count=4"))
        .await;
    let slips = table
        .lines()
        .skip(1)
        .filter_map(|line| Some(format!("/vote/jury-prize?code={}", line.split(',').nth(1)?)));
    let slips: Vec<String> = slips.collect();

    // The rehearsal.
    let phone = evening.open_on_new_phone("/vote/public-prize").await;
    evening.vote("Mar").await;
    let forgotten = evening.open_on_new_phone("/vote/public-prize").await;
    evening.open_on_new_phone(&slips[0]).await;
    evening.score(&[("Mar", "10")]).await;
    evening.clear_votes(PUBLIC).await;
    evening.clear_votes(JURY).await;

    // The audience, with the phone of the rehearsal, and one whose form is still open.
    evening.browser.switch_to(&phone).await;
    evening.visit("/vote/public-prize").await;
    evening.vote("Sol").await;
    evening.browser.switch_to(&forgotten).await;
    evening.browser.click("Sol").await;
    evening.browser.click("Vote").await;
    evening.await_text("The earlier votes were cleared").await;
    evening.vote("Sol").await;

    // The first judge mistypes, and corrects that on another phone. The third one skips a band.
    evening.open_on_new_phone(&slips[0]).await;
    assert_eq!(evening.read_sheet().await, json!(["", "", ""]));
    assert_eq!(
        evening
            .score(&[("Luna", "0.9"), ("Sol", "7"), ("Mar", "7,5")])
            .await,
        json!(["0.9", "7.0", "7.5"])
    );
    evening.open_on_new_phone(&slips[0]).await;
    assert_eq!(
        evening.score(&[("Luna", "9")]).await,
        json!(["9.0", "7.0", "7.5"])
    );
    evening.open_on_new_phone(&slips[1]).await;
    evening
        .score(&[("Luna", "8.5"), ("Sol", "6"), ("Mar", "8")])
        .await;
    let forgetful = evening.browser.tab();
    evening.fill_in("Mar", "9").await;
    let late = evening.open_on_new_phone(&slips[2]).await;
    evening
        .score(&[("Your name", "Carla"), ("Luna", "8"), ("Sol", "6.5")])
        .await;
    evening.browser.assert_fits().await;
    save_pictures(&mut evening.browser, PHONE, "evening-sheet").await;
    evening.leave_unsaved().await;

    // A spectator has found the spare code.
    let spectator = evening.open_on_new_phone(&slips[3]).await;
    evening.await_text("All seats of this jury are taken").await;
    evening.fill_in("Luna", "0").await;
    evening.browser.click("Save scores").await;
    evening.await_text("Still to score: 2").await;
    evening.assert_no_leader().await;

    evening.open_on_laptop(JURY).await;
    evening
        .await_text("Carla (code 3) has not scored Mar")
        .await;
    evening
        .await_text("the scores of Code 4 do not count")
        .await;
    evening.strike_spectator().await;
    save_pictures(&mut evening.browser, LAPTOP, "evening-jury").await;
    evening.browser.switch_to(&spectator).await;
    evening.visit("/vote/jury-prize").await;
    evening
        .await_text("The organizer has struck your scores")
        .await;
    assert!(!evening.browser.text().await.contains("Save scores"));
    evening.browser.resize(PROJECTOR).await;
    evening.visit("/screen/jury-prize").await;
    assert!(!evening.browser.text().await.contains("/vote/"));
    save_pictures(&mut evening.browser, PROJECTOR, "evening-screen").await;
    evening.browser.switch_to(&evening.laptop).await;
    evening.browser.click("Close now").await;
    evening.await_text("Scores are missing").await;
    save_pictures(&mut evening.browser, LAPTOP, "evening-warning").await;
    evening.browser.click("Close anyway").await;
    evening.await_text("Reveal place 3").await;
    save_pictures(&mut evening.browser, LAPTOP, "evening-closed").await;
    evening.assert_no_leader().await;

    evening.browser.switch_to(&forgetful).await;
    evening.browser.value("location.reload()").await;
    evening.await_text("Mar: 9").await;
    save_pictures(&mut evening.browser, PHONE, "evening-forgotten").await;
    evening.browser.switch_to(&late).await;
    evening.browser.click("Save scores").await;
    evening.await_text("so it was not counted").await;
    save_pictures(&mut evening.browser, PHONE, "evening-late").await;
    evening.visit("/vote/jury-prize").await;
    evening.await_text("Sol: 9.9").await;
    evening.await_text("so they do not count").await;

    evening.browser.open_private_tab().await;
    evening.browser.resize(PROJECTOR).await;
    evening.visit("/screen/jury-prize").await;
    let screen = evening.browser.tab();
    let list = "[...document.querySelectorAll('li')].map((row) => row.textContent).join('|')";
    let (third, second) = ("3. Sol 6.50 3 scores", "2. Mar 7.75 2 scores");
    assert_eq!(evening.browser.value(list).await, "Luna|Sol|Mar");
    for (button, rows) in [
        ("Reveal place 3", format!("?|?|{third}")),
        ("Reveal place 2", format!("?|{second}|{third}")),
        (
            "Reveal the winner",
            format!("1. Luna 8.50 3 scores|{second}|{third}"),
        ),
    ] {
        evening.browser.switch_to(&evening.laptop).await;
        evening.browser.click(button).await;
        evening.browser.switch_to(&screen).await;
        evening
            .browser
            .await_true(&format!("{list} === '{rows}'"))
            .await;
        save_pictures(
            &mut evening.browser,
            PROJECTOR,
            &format!("evening-{}", button.replace(' ', "-")),
        )
        .await;
    }
    evening.await_text("Winner Luna").await;

    let organizer = &evening.organizer;
    let read = async |path: String| organizer.read(&path).await.1.replace('\u{feff}', "");
    let ranking = "place,choice,average,scores\n1,Luna,8.50,3\n2,Mar,7.75,2\n3,Sol,6.50,3\n";
    assert_eq!(read(format!("{JURY}/ranking.csv")).await, ranking);
    let votes = "place,choice,count\n1,Sol,2\n2,Luna,0\n2,Mar,0\n2,Drums,0\n";
    assert_eq!(read(format!("{PUBLIC}/ranking.csv")).await, votes);
    assert_eq!(
        read(format!("{PUBLIC}/ballots.csv?round=1")).await,
        "verdict,choice\ncounted,Mar\n"
    );
    let ballots = read(format!("{JURY}/ballots.csv")).await;
    let replaced: Vec<&str> = ballots
        .lines()
        .filter(|line| line.contains(",replaced,"))
        .collect();
    assert!(
        ballots.lines().count() == 14 && replaced.len() == 1 && replaced[0].ends_with(",Luna,0.9,"),
        "{ballots}"
    );
    organizer
        .wait_for(
            "/standings/jury-prize/audit",
            "+ replaced 1 + struck 1 + rulings 3",
        )
        .await;
    // The browser reports the status with which a refused form came back.
    evening.browser.complaints.retain(|complaint| {
        !complaint.contains("status of 409") && !complaint.contains("status of 422")
    });
    assert_eq!(evening.browser.complaints, Vec::<String>::new());
}
