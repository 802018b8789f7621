//! Judges with score sheets.

use super::*;

/// A browser with the cookies of a judge's sheet.
struct JudgePhone {
    cookies: String,
}

impl JudgePhone {
    async fn enter_code(hall: &Hall, code: &str) -> Self {
        let client = reqwest::Client::builder()
            .no_proxy()
            .tls_certs_only([])
            .redirect(reqwest::redirect::Policy::none())
            .build()
            .expect("a client");
        let get = client.get(format!("{}/vote/songs?code={code}", hall.shared));
        let response = get.send().await.expect("a response");

        let cookies = response.headers().get_all("set-cookie").iter();
        let cookies: Vec<&str> = cookies
            .filter_map(|cookie| cookie.to_str().ok()?.split(';').next())
            .collect();
        Self {
            cookies: cookies.join("; "),
        }
    }

    async fn await_page(
        &self,
        hall: &Hall,
        path: &str,
        is_wanted: impl Fn(&str) -> bool,
    ) -> String {
        let probe = async || {
            let get = http().get(format!("{}{path}", hall.shared));
            let response = get.header("cookie", &self.cookies).send().await;
            let page = response.expect("a response").text().await.expect("a page");
            if is_wanted(&page) {
                Ok(page)
            } else {
                Err(page)
            }
        };
        until(path, TIMEOUT, probe).await.expect("in time")
    }

    /// Saves a score for Luna, and returns the sheet that follows.
    async fn score(&self, hall: &Hall, score: u8) -> String {
        let sheet = self.await_page(hall, "/voted/songs", is_sheet).await;
        let voter = find_between(&sheet, "name=\"_v\" value=\"", "\"");
        let post = http().post(format!("{}/vote/songs", hall.shared));
        let post = post.header("cookie", &self.cookies);
        let response = send_in_time(post.body(format!("_v={voter}&score:Luna={score}"))).await;

        let page = response.text().await.expect("a page");
        let receipt = find_between(&page, "data-next=\"", "\"").replace("&amp;", "&");
        self.await_page(hall, &receipt, is_sheet).await
    }
}

fn is_sheet(page: &str) -> bool {
    page.contains("name=\"_v\"")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_judge_with_a_spare_code_learns_that_the_seats_are_taken_and_gets_a_freed_one() {
    let folder = Folder::new("seats");
    let hall = Hall::start(&folder);
    let answers = json!({"template": "judges", "title": "Best?", "choices": ["Luna"], "judges": 1});
    let put = http().put(format!("{}/contests/songs", hall.up.server));
    assert_eq!(
        put.json(&answers)
            .send()
            .await
            .expect("a response")
            .status(),
        200
    );

    let run = |command: &str| ok(hall.up.run(&command.split(' ').collect::<Vec<_>>()));
    let codes = run("contest codes songs --count 2 -o name");
    let (first, spare) = codes.trim().split_once('\n').expect("two codes");
    let first = JudgePhone::enter_code(&hall, first).await;
    let spare = JudgePhone::enter_code(&hall, spare).await;

    assert!(
        first
            .score(&hall, 2)
            .await
            .contains("Your scores are saved")
    );
    let sheet = spare.score(&hall, 9).await;
    assert!(
        sheet.contains("All seats") && sheet.contains("value=\"9.0\""),
        "{sheet}"
    );
    assert!(run("contest jury songs").contains("1 of 1, no seat"));
    assert!(run("contest standings songs -o csv").contains("\n1,Luna,2.00,1\n"));

    run("contest strike songs 1");
    let has_seat = |page: &str| is_sheet(page) && !page.contains("All seats");
    spare.await_page(&hall, "/voted/songs", has_seat).await;
    let recount = async || {
        let table = run("contest standings songs -o csv");
        if table.contains("\n1,Luna,9.00,1\n") {
            Ok(())
        } else {
            Err(table)
        }
    };
    until("the spare judge counts", TIMEOUT, recount)
        .await
        .expect("in time");
}
