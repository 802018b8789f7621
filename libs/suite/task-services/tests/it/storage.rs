use std::{
    collections::BTreeMap,
    fs::File,
    path::{Path as FilePath, PathBuf},
    time::SystemTime,
};

use futures::{StreamExt, TryStreamExt, stream};
use object_store::{
    MultipartUpload, ObjectStore, ObjectStoreExt,
    aws::{AmazonS3, AmazonS3Builder},
    path::Path,
};
use task_model::TaskServer;
use task_services::{Settings, TaskServers};
use testkit::S3;

use crate::world::{BUCKET, Task, connect, provide, storage_settings};

async fn start() -> Option<(S3, TaskServers)> {
    let s3 = S3::start_with_iam().await?;
    let settings = storage_settings(&s3, Some(s3.iam_url()));
    Some((
        s3,
        connect(Settings {
            storage: Some(settings),
            ..Settings::default()
        }),
    ))
}

/// Opens the storage with the variables of a task, as its program does.
pub fn open_as(variables: &BTreeMap<String, String>) -> AmazonS3 {
    let builder = AmazonS3Builder::new()
        .with_endpoint(&variables["AWS_ENDPOINT_URL"])
        .with_region(&variables["AWS_REGION"])
        .with_access_key_id(&variables["AWS_ACCESS_KEY_ID"])
        .with_secret_access_key(&variables["AWS_SECRET_ACCESS_KEY"])
        .with_bucket_name(&variables["STORAGE_BUCKET"]);
    builder.with_allow_http(true).build().unwrap()
}

pub fn path_in(task: &Task, name: &str) -> Path {
    Path::from(format!("{}{name}", task.get("STORAGE_PREFIX")))
}

/// Returns all files in a folder and its subfolders.
pub fn find_files(folder: &FilePath) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(folder)
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path());
    entries
        .flat_map(|path| {
            if path.is_dir() {
                find_files(&path)
            } else {
                vec![path]
            }
        })
        .collect()
}

#[tokio::test]
#[ignore = "servers"]
async fn a_task_uses_its_own_files_and_no_others() {
    let Some((_s3, services)) = start().await else {
        return;
    };
    let own = Task::create(&services, TaskServer::Storage).await;
    let other = Task::create(&services, TaskServer::Storage).await;
    let store = open_as(&own.variables);
    store
        .put(&path_in(&own, "a/b"), "text".into())
        .await
        .unwrap();
    assert_eq!(
        store
            .get(&path_in(&own, "a/b"))
            .await
            .unwrap()
            .bytes()
            .await
            .unwrap(),
        "text"
    );
    let listed: Vec<_> = store
        .list(Some(&path_in(&own, "")))
        .try_collect()
        .await
        .unwrap();
    assert_eq!(listed.len(), 1);

    open_as(&other.variables)
        .put(&path_in(&other, "a"), "secret".into())
        .await
        .unwrap();
    assert!(store.get(&path_in(&other, "a")).await.is_err());
    assert!(
        store
            .put(&path_in(&other, "a"), "changed".into())
            .await
            .is_err()
    );
    assert!(store.delete(&path_in(&other, "a")).await.is_err());
    assert!(
        store
            .list(Some(&path_in(&other, "")))
            .try_collect::<Vec<_>>()
            .await
            .is_err()
    );
    assert!(store.list(None).try_collect::<Vec<_>>().await.is_err());
}

#[tokio::test]
#[ignore = "servers"]
async fn a_known_key_stays_valid_and_a_new_one_replaces_it() {
    let Some((_s3, services)) = start().await else {
        return;
    };
    let task = Task::create(&services, TaskServer::Storage).await;
    let again = provide(&services, task.id, TaskServer::Storage, 1, &task.variables)
        .await
        .variables;
    assert_eq!(again, task.variables);

    let renewed = provide(&services, task.id, TaskServer::Storage, 2, &BTreeMap::new())
        .await
        .variables;
    assert_ne!(
        renewed["AWS_ACCESS_KEY_ID"],
        task.variables["AWS_ACCESS_KEY_ID"]
    );
    open_as(&renewed)
        .put(&path_in(&task, "a"), "text".into())
        .await
        .unwrap();
    assert!(
        open_as(&task.variables)
            .get(&path_in(&task, "a"))
            .await
            .is_err()
    );
}

#[tokio::test]
#[ignore = "servers"]
async fn nothing_of_a_removed_task_is_left_in_the_storage() {
    let Some((s3, services)) = start().await else {
        return;
    };
    let task = Task::create(&services, TaskServer::Storage).await;
    let store = open_as(&task.variables);
    for name in ["plain", "a folder/with spaces & <signs>", "result.txt"] {
        store
            .put(&path_in(&task, name), "text".into())
            .await
            .unwrap();
    }
    let mut upload = store
        .put_multipart(&path_in(&task, "unfinished upload"))
        .await
        .unwrap();
    upload.put_part("first part".into()).await.unwrap();
    let bucket = s3.data().join(BUCKET);
    assert!(find_files(&bucket).len() > 3, "{:?}", find_files(&bucket));

    for _ in 0..2 {
        services
            .remove(task.id)
            .await
            .expect("also if nothing is left");
    }
    assert_eq!(find_files(&bucket), Vec::<PathBuf>::new());
    assert!(store.get(&path_in(&task, "plain")).await.is_err());
}

#[tokio::test]
#[ignore = "servers"]
async fn the_result_is_the_file_whose_name_begins_with_result() {
    let Some((_s3, services)) = start().await else {
        return;
    };
    let task = Task::create(&services, TaskServer::Storage).await;
    let store = open_as(&task.variables);
    for name in ["chunks/1", "result-parts/1", "results/1"] {
        store
            .put(&path_in(&task, name), "part".into())
            .await
            .unwrap();
    }
    assert!(services.open_result(task.id).await.unwrap().is_none());

    store
        .put(&path_in(&task, "result.png"), "picture".into())
        .await
        .unwrap();
    let result = services.open_result(task.id).await.unwrap().unwrap();
    assert_eq!(
        (
            result.name.as_str(),
            result.bytes,
            result.content_type.as_str()
        ),
        ("result.png", Some(7), "image/png")
    );
    let parts: Vec<_> = result.content.try_collect().await.unwrap();
    assert_eq!(parts.concat(), b"picture");
}

#[tokio::test]
#[ignore = "servers"]
async fn the_result_is_the_newest_one_although_its_name_changed() {
    let Some((s3, services)) = start().await else {
        return;
    };
    let task = Task::create(&services, TaskServer::Storage).await;
    let store = open_as(&task.variables);
    store
        .put(&path_in(&task, "result.png"), "picture".into())
        .await
        .unwrap();
    let files = find_files(&s3.data().join(BUCKET));
    let picture = files
        .iter()
        .find(|path| path.ends_with("result.png"))
        .unwrap();
    File::options()
        .write(true)
        .open(picture)
        .unwrap()
        .set_modified(SystemTime::UNIX_EPOCH)
        .unwrap();

    store
        .put(&path_in(&task, "result.txt"), "text".into())
        .await
        .unwrap();
    assert_eq!(
        services.open_result(task.id).await.unwrap().unwrap().name,
        "result.txt"
    );
}

#[tokio::test]
#[ignore = "servers"]
async fn the_result_is_found_although_a_subfolder_has_more_files_than_a_list() {
    let Some((_s3, services)) = start().await else {
        return;
    };
    let task = Task::create(&services, TaskServer::Storage).await;
    let store = open_as(&task.variables);
    let names = (0..=1_000)
        .map(|part| format!("result-parts/{part}"))
        .chain(["result.txt".to_owned()]);
    let paths: Vec<_> = names.map(|name| path_in(&task, &name)).collect();
    let uploads = stream::iter(paths).map(|path| {
        let store = &store;
        async move { store.put(&path, "text".into()).await }
    });
    uploads
        .buffer_unordered(16)
        .try_collect::<Vec<_>>()
        .await
        .unwrap();
    assert_eq!(
        services.open_result(task.id).await.unwrap().unwrap().name,
        "result.txt"
    );
}

#[tokio::test]
#[ignore = "servers"]
async fn a_warning_says_that_tasks_share_credentials_without_an_iam_service() {
    let Some(s3) = S3::start().await else { return };
    let storage = Some(storage_settings(&s3, None));
    let services = connect(Settings {
        storage,
        ..Settings::default()
    });
    let provided = provide(
        &services,
        task_model::TaskId::new(),
        TaskServer::Storage,
        1,
        &BTreeMap::new(),
    )
    .await;
    assert_eq!(provided.warnings[0].code, "shared_storage_credentials");
    assert_eq!(provided.variables["AWS_ACCESS_KEY_ID"], s3.key());
}
