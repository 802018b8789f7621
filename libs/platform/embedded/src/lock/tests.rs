use std::os::unix::fs::PermissionsExt as _;

use super::*;

#[test]
fn only_its_owner_can_read_a_created_folder() {
    let dir = tempfile::tempdir().unwrap();
    let folder = dir.path().join("data");
    let _lock = FolderLock::acquire(&folder).unwrap();
    assert_eq!(
        std::fs::metadata(&folder).unwrap().permissions().mode() & 0o777,
        0o700
    );
}
