use version_board::VersionBoard;

use super::BoardChange;
use crate::http::test_board::create_board;

#[test]
fn a_change_has_only_what_differs() {
    let old = create_board();
    let mut new = VersionBoard::clone(&old);
    let payments = new.services.pop().unwrap();
    new.services[0]
        .cells
        .retain(|name, _| name.as_str() == "dev");
    let change = BoardChange::new(&old, &new);
    assert_eq!(
        (change.services, change.removed),
        (vec![&new.services[0]], vec![&payments.name])
    );
    let back = BoardChange::new(&new, &old);
    assert_eq!((back.services.len(), back.removed.len()), (2, 0));
}
