//! Volume claims and their generated passwords outlive their task, until somebody asks for their deletion.

use serde_json::Value;

use super::{Team, assert_says, write_deployment, write_settings};
use crate::program::ok;

const PASSWORD: &str = "apiVersion: v1\nkind: Secret\nmetadata: {name: login, annotations: {marea.dev/generated: password}}\n\
                        stringData: {password: first-one}\n";
const DATABASE: &str = "apiVersion: apps/v1\nkind: StatefulSet\nmetadata: {name: db}\nspec:\n  serviceName: db\n  \
    selector: {matchLabels: {app: db}}\n  template:\n    metadata: {labels: {app: db}}\n    \
    spec: {containers: [{name: db, image: 'db:1'}]}\n  volumeClaimTemplates:\n  - metadata: {name: data}\n    \
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}\n";

pub fn write_claim(name: &str, annotations: &str) -> String {
    format!(
        "apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {{name: {name}, annotations: {{{annotations}}}}}\n\
         spec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Gi}}}}}}\n"
    )
}

/// Returns `Kind/name` of each object in a list, in order.
pub fn list_names(objects: &Value) -> Vec<String> {
    let objects = objects.as_array().expect("a list").iter();
    let mut names: Vec<_> = objects
        .map(|object| format!("{}/{}", object["kind"], object["name"]).replace('"', ""))
        .collect();
    names.sort();
    names
}

fn start_shop() -> Team {
    let team = Team::start(&[]);
    team.write("shop/files.yaml", &write_claim("files", ""));
    team.write("shop/login.yaml", PASSWORD);
    team.write("shop/db.yaml", DATABASE);
    team.write("shop/web.yaml", &write_deployment("shop:1", ""));
    team
}

/// Returns the objects of the files that a new task would have to create.
fn list_missing(team: &Team) -> Vec<String> {
    let mut plan = team.read_json("diff -f shop --name probe --take-over");
    plan["objects"]
        .as_array_mut()
        .expect("a list")
        .retain(|object| object["change"] == "create");
    list_names(&plan["objects"])
}

#[test]
fn a_deleted_task_keeps_its_data_for_the_next_task_of_its_name_only() {
    let team = start_shop();
    ok(team.run("apply -f shop --wait"));
    let data = [
        "PersistentVolumeClaim/data-db-0",
        "PersistentVolumeClaim/files",
        "Secret/login",
    ];

    for round in 0..2 {
        assert_says(
            &ok(team.run("delete shop --wait")),
            &[
                "PersistentVolumeClaim/files",
                "Secret/login",
                "--prune-volumes",
            ],
        );
        assert_eq!(list_names(&team.read_json("status shop")["kept"]), data);
        assert_eq!(list_missing(&team), ["Deployment/web", "StatefulSet/db"]);
        // The mark is on the objects, so it outlives the records.
        if round == 1 {
            ok(team.run("delete shop --purge"));
        }

        let refused = team.run("apply -f shop --name other --wait");
        assert_says(&refused.err, &["no live task has it"]);
        ok(team.run("delete other --wait --prune-volumes"));

        ok(team.run("apply -f shop --wait"));
        assert!(
            list_names(&team.read_json("status shop")["objects"]).contains(&data[1].to_owned())
        );
    }

    // The earlier tasks have no say in the fields any more.
    team.write("shop/files.yaml", &write_claim("files", "team: shop"));
    ok(team.run("apply -f shop --wait"));
}

#[test]
fn the_stateful_set_of_another_task_gets_kept_claims_only_on_request() {
    let team = start_shop();
    ok(team.run("apply -f shop --wait"));
    ok(team.run("delete shop --wait"));

    let apply = "apply -f shop/db.yaml --name other --wait";
    let refused = team.run(apply);
    assert_eq!(refused.code, 1);
    assert_says(
        &refused.err,
        &["PersistentVolumeClaim/data-db-0", "`shop`", "--take-over"],
    );

    ok(team.run(&format!("{apply} --take-over")));
    ok(team.run("delete other --wait"));
    assert_says(&team.run("apply -f shop --wait").err, &["`other`"]);
}

#[test]
fn a_successor_that_has_only_taken_the_password_keeps_it_for_the_old_data() {
    let team = start_shop();
    team.write("rest.yaml", &write_settings("rest", "1"));
    ok(team.run("apply -f shop --wait"));
    ok(team.run("delete shop --wait"));

    for command in [
        "delete shop",
        "apply -f rest.yaml --name shop --confirm-prune",
    ] {
        ok(team.run("apply -f shop/login.yaml --name shop --wait"));
        let status = team.read_json(&format!("{command} --wait"));
        assert_eq!(list_names(&status["kept"]), ["Secret/login"], "{command}");
    }
}

#[test]
fn a_refused_write_does_not_cost_the_successor_its_data() {
    let team = start_shop();
    team.write("shop/login.yaml", &format!("{PASSWORD}type: example/one\n"));
    ok(team.run("apply -f shop --wait"));
    ok(team.run("delete shop --wait"));

    team.write("shop/login.yaml", &format!("{PASSWORD}type: example/two\n"));
    assert_says(&team.run("apply -f shop --wait").err, &["immutable"]);

    team.write("shop/login.yaml", &format!("{PASSWORD}type: example/one\n"));
    ok(team.run("apply -f shop --wait"));
}

#[test]
fn a_password_stays_although_its_stateful_set_has_left_long_before() {
    let team = start_shop();
    team.write("rest.yaml", &write_settings("rest", "1"));

    for files in [
        "-f shop/db.yaml -f shop/login.yaml",
        "-f shop/login.yaml",
        "",
    ] {
        let command = format!("apply --name shop --wait --confirm-prune -f rest.yaml {files}");
        ok(team.run(command.trim()));
    }

    let kept = team.read_json("status shop")["kept"].take();
    assert_eq!(list_names(&kept), ["Secret/login"]);
    let refused = team.run("apply -f shop/db.yaml --name other --wait");
    assert_says(&refused.err, &["PersistentVolumeClaim/data-db-0", "`shop`"]);
}

#[test]
fn the_volumes_of_a_task_that_has_kept_all_objects_are_not_deleted() {
    let team = start_shop();
    ok(team.run("apply -f shop --wait"));
    let deleted = ok(team.run("delete shop --wait --keep-objects"));
    assert!(!deleted.contains("--prune-volumes"), "{deleted}");

    let refused = team.run("delete shop --wait --prune-volumes");
    assert_says(&refused.err, &["keep_objects", "use kubectl"]);
}

#[test]
fn prune_volumes_deletes_the_data_also_afterwards_but_not_what_is_marked() {
    let team = start_shop();
    ok(team.run("apply -f shop --wait"));
    ok(team.run("delete shop --wait"));
    let deleted = ok(team.run("delete shop --wait --prune-volumes"));
    assert_says(
        &deleted,
        &[
            "PersistentVolumeClaim/files was deleted",
            "PersistentVolumeClaim/data-db-0 was deleted",
        ],
    );
    assert_eq!(list_missing(&team).len(), 4);
    assert_says(
        &ok(team.run("delete shop --prune-volumes")),
        &["deleted already"],
    );

    team.write(
        "shop/archive.yaml",
        &write_claim("archive", "helm.sh/resource-policy: keep"),
    );
    ok(team.run("apply -f shop --wait"));
    let kept = team.read_json("delete shop --wait --prune-volumes")["kept"].clone();
    assert_eq!(
        list_names(&kept),
        ["PersistentVolumeClaim/archive", "Secret/login"]
    );
}

#[test]
fn an_old_task_cannot_delete_the_data_that_its_successor_has() {
    let team = start_shop();
    let old = team.read_json("apply -f shop --wait")["id"]
        .as_str()
        .expect("an id")
        .to_owned();
    ok(team.run("delete shop --wait"));
    ok(team.run("apply -f shop --wait"));

    ok(team.run(&format!("delete {old} --wait --prune-volumes")));

    let kept = team.read_json("delete shop --wait")["kept"].clone();
    assert_eq!(list_names(&kept).len(), 3, "{kept}");
}

#[test]
fn a_task_with_a_lifetime_deletes_its_data_and_one_without_volumes_its_passwords() {
    let team = start_shop();
    ok(team.run("apply -f shop --wait --delete-after 1h"));
    assert_eq!(
        list_names(&team.read_json("delete shop --wait")["kept"]),
        [""; 0]
    );
    assert_eq!(list_missing(&team).len(), 4);

    ok(team.run("apply -f shop/files.yaml --name shop --wait"));
    ok(team.run("delete shop --wait"));
    ok(team.run("apply -f shop/files.yaml --name shop --wait --delete-after 1h"));
    let kept = team.read_json("delete shop --wait")["kept"].clone();
    assert_eq!(
        list_names(&kept),
        ["PersistentVolumeClaim/files"],
        "it is from an earlier task"
    );

    ok(team.run("apply -f shop/login.yaml --name shop --wait"));
    assert_eq!(
        list_names(&team.read_json("delete shop --wait")["kept"]),
        [""; 0]
    );
}

#[test]
fn a_generated_password_that_leaves_the_files_stays_with_its_volume() {
    let team = start_shop();
    ok(team.run("apply -f shop --wait"));

    for value in ["1", "2"] {
        team.write("rest.yaml", &write_settings("rest", value));
        let status = team.read_json("apply -f rest.yaml --name shop --wait --confirm-prune");
        assert_eq!(
            list_names(&status["kept"]),
            ["PersistentVolumeClaim/files", "Secret/login"]
        );
    }

    let status =
        team.read_json("apply -f rest.yaml --name shop --wait --confirm-prune --prune-volumes");
    assert_eq!(list_names(&status["kept"]), [""; 0]);
    assert_eq!(list_missing(&team).len(), 4);
}

#[tokio::test]
async fn the_page_shows_what_a_deletion_removes_and_keeps_and_refuses_once_that_is_outdated() {
    let team = start_shop();
    let id = team.read_json("apply -f shop --wait")["id"]
        .as_str()
        .expect("an id")
        .to_owned();
    let url = format!("{}/tasks/{id}/delete", team.up.server);
    let browser = testkit::http();
    let read_page = async |query: &str| {
        let response = browser
            .get(format!("{url}{query}"))
            .send()
            .await
            .expect("answered");
        response.text().await.expect("a page")
    };

    let page = read_page("").await;
    let (deleted, kept) = page
        .split_once("Will stay in the cluster: 3 objects")
        .expect(&page);
    assert_says(
        deleted,
        &[
            "Will be deleted: 2 objects",
            "Deployment/web",
            "StatefulSet/db",
        ],
    );
    assert_says(
        kept,
        &[
            "PersistentVolumeClaim/files",
            "PersistentVolumeClaim/data-db-0",
            "Secret/login",
        ],
    );
    assert_says(
        &read_page("?prune_volumes=true").await,
        &["Will be deleted: 5 objects", "will be lost"],
    );

    ok(team.run("restart shop --wait"));
    let outdated = browser
        .post(format!("{url}?revision=1&prune_volumes=true"))
        .header("origin", &team.up.server);
    assert_eq!(outdated.send().await.expect("answered").status(), 412);
    assert_eq!(team.read_json("status shop")["state"], "DONE");
}
