use std::collections::BTreeMap;

use super::*;
use crate::StorageSettings;

fn read(url: &str, more: &[(&str, &str)]) -> Result<Location, SettingsError> {
    let keys = [
        ("aws_access_key_id", "key"),
        ("secret_access_key", "secret"),
    ];
    let options: BTreeMap<_, _> = keys
        .iter()
        .chain(more)
        .map(|(k, v)| ((*k).to_owned(), (*v).to_owned()))
        .collect();
    read_location(
        url,
        &StorageOptions::new(&StorageSettings {
            options,
            ..StorageSettings::default()
        }),
    )
}

#[test]
fn a_folder_is_below_the_prefix_of_the_bucket() {
    let location = read("s3://bucket/all/tasks/", &[("region", "eu-west-1")]).unwrap();
    assert_eq!(location.folder("marea-1"), "all/tasks/marea-1/");
    assert_eq!(
        location.bucket_url(),
        "https://s3.eu-west-1.amazonaws.com/bucket"
    );
    let location = read("s3://bucket", &[("aws_endpoint", "http://store:7070/")]).unwrap();
    assert_eq!(location.folder("marea-1"), "marea-1/");
    assert_eq!(location.bucket_url(), "http://store:7070/bucket");
}

#[test]
fn a_prefix_that_would_widen_a_policy_is_refused() {
    assert!(read("s3://bucket/tasks*", &[]).is_err());
    assert!(read("gs://bucket/tasks", &[]).is_err());
}
