//! A vote in a hall, in a real browser and with tokens required.

use std::{io::Cursor, path::PathBuf};

use super::organizer::{MANAGE, Organizer};
use crate::driver::Browser;

/// Widths of windows in pixels.
pub(super) const LAPTOP: u32 = 1_280;
pub(super) const PROJECTOR: u32 = 1_600;
pub(super) const PHONE: u32 = 390;
/// Most clicks from the overview to the QR code.
const MAX_CLICKS: u32 = 6;

/// Saves a dark and a light screenshot if `MAREA_SCREENSHOTS` names a folder.
pub(super) async fn save_pictures(browser: &mut Browser, width: u32, name: &str) {
    let Some(folder) = std::env::var_os("MAREA_SCREENSHOTS").map(PathBuf::from) else {
        return;
    };
    std::fs::create_dir_all(&folder).expect("made");
    for (is_dark, scheme) in [(true, "dark"), (false, "light")] {
        browser
            .picture(width, is_dark, &folder.join(format!("{name}-{scheme}.png")))
            .await;
    }
}

/// Returns the text of a QR code in a screenshot.
fn scan_code(picture: &[u8]) -> String {
    let mut reader = png::Decoder::new(Cursor::new(picture))
        .read_info()
        .expect("a PNG");
    let mut pixels = vec![0; reader.output_buffer_size().expect("a size")];
    let frame = reader.next_frame(&mut pixels).expect("a frame");
    let is_black =
        |x: usize, y: usize| pixels[y * frame.line_size + x * frame.color_type.samples()] < 128;
    let mut image = rqrr::PreparedImage::prepare_from_bitmap(
        frame.width as usize,
        frame.height as usize,
        is_black,
    );
    let grids = image.detect_grids();
    let decoded = grids.iter().find_map(|grid| grid.decode().ok());
    decoded.expect("a QR code").1
}

pub(super) async fn sign_in(browser: &mut Browser, organizer: &Organizer) {
    browser.resize(LAPTOP).await;
    browser.go(&format!("{}/login", organizer.world.page)).await;
    browser.click("Token").await;
    browser.type_text(&organizer.token).await;
    browser.click("Sign in").await;
    browser
        .await_true("location.pathname === '/standings' && document.readyState === 'complete'")
        .await;
}

async fn create_contest(browser: &mut Browser) {
    browser.click("New contest").await;
    browser.click("Question").await;
    browser.type_text("Best song?").await;
    browser.click("Choices").await;
    browser
        .type_text("Luna de Xelajú\nEl Norte\nMil palabras")
        .await;
    browser.click("After the close").await;
    save_pictures(browser, LAPTOP, "form").await;
    browser.click("Create").await;
    browser
        .await_true(&format!(
            "location.pathname === '{MANAGE}' && document.readyState === 'complete'"
        ))
        .await;
    save_pictures(browser, LAPTOP, "manage").await;
}

/// Votes in the current tab, and waits for the confirmation.
async fn vote(browser: &mut Browser, address: &str, choice: &str) {
    browser.resize(PHONE).await;
    browser.go(address).await;
    browser.click(choice).await;
    browser.assert_fits().await;
    save_pictures(browser, PHONE, "phone-form").await;
    browser.click("Vote").await;
    browser
        .await_true("document.querySelector('h1')?.textContent === 'Counted'")
        .await;
    assert_eq!(
        browser
            .value("document.querySelector('.answer').textContent")
            .await,
        choice
    );
    save_pictures(browser, PHONE, "phone-counted").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn an_organizer_holds_a_vote_in_which_each_phone_counts_once() {
    let Some(mut browser) = Browser::start().await else {
        return;
    };
    let organizer = Organizer::new().await;
    sign_in(&mut browser, &organizer).await;
    browser.go(&format!("{}/", organizer.world.page)).await;
    browser.clicks = 0;
    create_contest(&mut browser).await;
    let laptop = browser.tab();
    browser.click("Big screen").await;
    assert!(browser.clicks <= MAX_CLICKS, "{} clicks", browser.clicks);
    browser.follow_new_tab("/screen/").await;
    let screen = browser.tab();
    browser
        .await_true("document.readyState === 'complete' && !!document.querySelector('.qr')")
        .await;
    let address = scan_code(&browser.capture(PROJECTOR, false).await);
    assert_eq!(address, format!("{}/vote/best-song", organizer.world.api));

    for choice in ["El Norte", "El Norte", "Luna de Xelajú"] {
        browser.open_private_tab().await;
        vote(&mut browser, &address, choice).await;
    }
    browser.go(&address).await;
    browser.await_true("document.querySelector('h1').textContent === 'Already voted' && !document.forms.length").await;
    save_pictures(&mut browser, PHONE, "phone-already-voted").await;

    browser.switch_to(&screen).await;
    browser
        .await_true("document.querySelector('footer b')?.textContent === '3'")
        .await;
    assert_eq!(
        browser.value("!!document.querySelector('.first')").await,
        false,
        "no leader before the close"
    );
    save_pictures(&mut browser, PROJECTOR, "screen-open").await;
    browser.switch_to(&laptop).await;
    browser.click("Close now").await;
    for step in ["Reveal place 3", "Reveal place 2", "Reveal the winner"] {
        browser.click(step).await;
    }
    browser.switch_to(&screen).await;
    browser
        .await_true("document.querySelector('.winner')?.textContent === 'Winner El Norte'")
        .await;
    assert_eq!(
        browser
            .value("document.querySelector('footer b').textContent")
            .await,
        "3"
    );
    save_pictures(&mut browser, PROJECTOR, "screen-winner").await;
    assert_eq!(browser.complaints, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_phone_votes_with_the_qr_code_of_a_slip() {
    let Some(mut browser) = Browser::start().await else {
        return;
    };
    let organizer = Organizer::new().await;
    let page = &organizer.world.page;
    organizer.create(&[("voters", "code")]).await;
    sign_in(&mut browser, &organizer).await;
    for (path, name) in [("/organize/new", "form-narrow"), (MANAGE, "manage-narrow")] {
        browser.resize(PHONE).await;
        browser.go(&format!("{page}{path}")).await;
        browser.assert_fits().await;
        save_pictures(&mut browser, PHONE, name).await;
    }
    browser.resize(LAPTOP).await;
    browser.click("Print codes").await;
    browser
        .await_true("document.querySelectorAll('.slips .qr').length === 60")
        .await;
    assert_eq!(browser.text().await.matches("Scan to vote").count(), 60);
    browser
        .go(&format!("{page}{MANAGE}/codes?from=1&count=12"))
        .await;
    save_pictures(&mut browser, LAPTOP, "codes").await;
    browser
        .go(&format!("{page}{MANAGE}/codes?from=7&count=1"))
        .await;
    // A camera sees a slip with many more pixels than a screen has.
    let enlarge = "(code => { code.style.cssText = 'width: 490px; height: 490px'; document.body.replaceChildren(code); \
                   return true; })(document.querySelector('.qr'))";
    browser.await_true(enlarge).await;
    let address = scan_code(&browser.capture(LAPTOP, false).await);
    // Only this test serves the page and the API at two addresses.
    let address = address.replace(page, &organizer.world.api);
    browser.open_private_tab().await;
    vote(&mut browser, &address, "Luna").await;
    browser.open_private_tab().await;
    browser.go(&address).await;
    browser
        .await_true("document.querySelector('h1').textContent === 'Already voted'")
        .await;
}
