use std::collections::BTreeMap;

use super::*;

fn settings(url: &str, more: &[(&str, &str)]) -> StorageSettings {
    let keys = [("aws_access_key_id", "key"), ("secret_access_key", "secret")];
    let options: BTreeMap<_, _> = keys.iter().chain(more).map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
    StorageSettings { url: url.to_owned(), options, iam: None }
}

#[test]
fn a_folder_is_below_the_prefix_of_the_bucket() {
    let (location, _) = read_settings(&settings("s3://bucket/all/tasks/", &[("region", "eu-west-1")])).unwrap();
    assert_eq!(location.folder("marea-1"), "all/tasks/marea-1/");
    assert_eq!(location.bucket_url(), "https://s3.eu-west-1.amazonaws.com/bucket");
    let (location, _) = read_settings(&settings("s3://bucket", &[("aws_endpoint", "http://store:7070/")])).unwrap();
    assert_eq!(location.folder("marea-1"), "marea-1/");
    assert_eq!(location.bucket_url(), "http://store:7070/bucket");
}

#[test]
fn settings_without_credentials_are_refused() {
    let settings = StorageSettings { url: "s3://bucket".to_owned(), options: BTreeMap::new(), iam: None };
    let error = read_settings(&settings).err().unwrap().to_string();
    assert_eq!(error, "the setting `task_storage_options` is not valid: the option `aws_access_key_id` is required");
}

#[test]
fn a_prefix_that_would_widen_a_policy_is_refused() {
    assert!(read_settings(&settings("s3://bucket/tasks*", &[])).is_err());
    assert!(read_settings(&settings("gs://bucket/tasks", &[])).is_err());
}
