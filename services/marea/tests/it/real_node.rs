//! Tasks and computations in real containers. A node takes long to start, so each test runs several scenarios on one.

mod commands;
mod edits;
mod full_cluster;
mod health;
mod heavy_work;
mod images;
mod kills;
mod kueue;
mod limits;
mod nodes;
mod own_files;
mod pushes;
mod python_and_tables;
mod real_programs;
mod rollouts;

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::{Child, Command},
    time::Duration,
};

use serde_json::Value;
use testkit::{Folder, InstallationOptions, NodeInstallation, in_own_network, until};

use crate::program::{Ran, command};

/// Longest wait for anything. Other tests share the two cores.
const PATIENCE: Duration = Duration::from_secs(300);

#[test]
#[ignore = "long"]
fn plain_commands_run_in_stock_images() {
    in_own_network(async || {
        let installation = NodeInstallation::start().await?;
        commands::pieces_are_split_run_and_joined_without_credentials(&User::new(&installation))
            .await;
        commands::loaded_files_are_sent_and_followed_and_earlier_results_stay(&User::new(
            &installation,
        ))
        .await;
        own_files::files_outside_out_and_files_that_were_not_sent_are_named(&User::new(
            &installation,
        ))
        .await;
        own_files::files_that_pieces_name_travel_with_them_and_repeat_only_them(&User::new(
            &installation,
        ))
        .await;
        commands::a_late_line_of_a_persistent_command_fails_the_run(&User::new(&installation))
            .await;
        images::a_push_changes_no_running_start_and_repeats_the_next(&User::new(&installation))
            .await;
        commands::the_form_on_the_page_starts_a_run(&User::new(&installation)).await;
        commands::a_missing_program_is_reported_once(&User::new(&installation)).await;
        commands::files_of_any_size_and_name_travel_once_and_end_with_their_task(&User::new(
            &installation,
        ))
        .await;
        full_cluster::a_run_waits_for_room_until_its_time_limit(&User::new(&installation)).await;
        full_cluster::idle_workers_make_room_for_the_joiner(&User::new(&installation)).await;
        full_cluster::a_failure_stops_all_pods_and_keeps_their_logs(&User::new(&installation))
            .await;
        Some(())
    });
}

#[test]
#[ignore = "servers"]
fn each_piece_counts_once_whatever_is_killed() {
    in_own_network(async || {
        let installation = NodeInstallation::start().await?;
        installation.node.load_python();
        kills::results_equal_the_local_ones_despite_killed_workers(&User::new(&installation)).await;
        kills::a_piece_fails_with_the_third_death_of_its_container(&User::new(&installation)).await;
        kills::a_long_piece_keeps_its_worker_when_the_broker_restarts(&User::new(&installation))
            .await;
        kills::a_run_outlives_its_servers_its_coordinator_and_its_joiner(&User::new(&installation))
            .await;
        Some(())
    });
}

#[test]
#[ignore = "long"]
fn heavy_work_gives_the_local_bytes_despite_killed_workers() {
    in_own_network(async || {
        let installation = NodeInstallation::start().await?;
        installation.node.load_python();
        heavy_work::a_pipeline_of_all_forms_equals_the_local_one(&User::new(&installation)).await;
        heavy_work::a_piece_is_followed_and_outputs_are_streamed_at_a_rate(&User::new(
            &installation,
        ))
        .await;
        Some(())
    });
}

#[test]
#[ignore = "servers"]
fn failing_containers_are_never_healthy_and_name_their_cause() {
    in_own_network(async || {
        let installation = NodeInstallation::start().await?;
        health::check_everyday_failures(&User::new(&installation)).await;
        Some(())
    });
}

#[test]
#[ignore = "long"]
fn one_run_has_a_bucket_packages_a_secret_a_private_image_large_pieces_and_a_stop() {
    in_own_network(async || {
        let index = real_programs::PackageIndex::start().await;
        let variables = vec![("MAREA_TASK_PYTHON_INDEX", index.url.clone())];
        let installation = NodeInstallation::start_with(InstallationOptions {
            variables,
            ..Default::default()
        })
        .await?;
        real_programs::everything_works_together(&mut User::new(&installation), &index).await;
        real_programs::a_failed_installation_is_reported_once_and_keeps_the_result(&User::new(
            &installation,
        ))
        .await;
        real_programs::a_claim_is_mounted(&User::new(&installation)).await;
        real_programs::a_new_volume_is_writable(&User::new(&installation)).await;
        real_programs::the_packages_of_an_image_and_the_driver_of_a_gpu_are_found(&User::new(
            &installation,
        ))
        .await;
        Some(())
    });
}

#[test]
#[ignore = "long"]
fn notebooks_concurrent_calls_and_groups_work_with_an_image() {
    in_own_network(async || {
        let index = real_programs::PackageIndex::start().await;
        let variables = vec![("MAREA_TASK_PYTHON_INDEX", index.url.clone())];
        let installation = NodeInstallation::start_with(InstallationOptions {
            variables,
            ..Default::default()
        })
        .await?;
        installation.node.load_python();
        let create_user = || User::new(&installation);
        python_and_tables::the_first_example_of_the_guide_runs_with_an_image(&create_user()).await;
        python_and_tables::calls_in_batches_and_at_once_fail_and_are_reused_per_piece(
            &create_user(),
        )
        .await;
        python_and_tables::only_the_sample_of_a_changed_or_dropped_lane_is_merged_again(
            &create_user(),
        )
        .await;
        python_and_tables::a_notebook_gives_the_results_of_a_loop(&mut create_user()).await;
        Some(())
    });
}

#[test]
#[ignore = "long"]
fn pieces_beyond_a_limit_fail_soon_with_their_cause() {
    in_own_network(async || {
        let options = InstallationOptions {
            has_default_times: true,
            storage_size: Some("64m"),
            ..Default::default()
        };
        let installation = NodeInstallation::start_with(options).await?;
        limits::idle_workers_end_within_seconds(&User::new(&installation)).await;
        limits::a_revert_never_passes_off_the_result_of_another_command(&User::new(&installation))
            .await;
        limits::a_run_whose_first_pieces_kill_whole_containers_ends_soon(&User::new(&installation))
            .await;
        limits::a_piece_that_exceeds_its_disk_fails(&User::new(&installation)).await;
        limits::the_limits_of_the_namespace_are_kept_and_a_waiting_run_can_be_stopped(&User::new(
            &installation,
        ))
        .await;
        limits::a_full_storage_is_named(&User::new(&installation)).await;
        Some(())
    });
}

/// Short enough for the emulated machine of `make test-vm`, which has cgroups v2.
#[test]
#[ignore = "long"]
fn a_piece_that_exceeds_its_memory_fails_alone() {
    in_own_network(async || {
        let installation = NodeInstallation::start().await?;
        let words = format!(
            "run greedy --range 1..3 --image {} --workers 1 --memory 128Mi",
            testkit::BUSYBOX_IMAGE
        );
        let ran = User::new(&installation)
            .run(&words, &["--shell", "[ {} != 2 ] || tail /dev/zero"])
            .await;
        assert_says(
            &ran.err,
            "failed: 2: out of memory: it exceeded 128Mi; raise --memory",
        );
        assert_says(&ran.err, "2 of 3 pieces done");
        Some(())
    });
}

#[test]
#[ignore = "long"]
fn a_run_outlives_the_loss_of_a_node() {
    in_own_network(async || {
        let options = InstallationOptions {
            has_default_times: true,
            ..Default::default()
        };
        let installation = NodeInstallation::start_with(options).await?;
        nodes::each_piece_counts_once_if_a_node_is_cut_off_and_returns(&User::new(&installation))
            .await
    });
}

#[test]
#[ignore = "long"]
fn evictions_from_a_small_node_count() {
    in_own_network(async || {
        let installation = NodeInstallation::start().await?;
        nodes::pieces_that_exhaust_a_node_get_more_memory_or_fail(&User::new(&installation)).await
    });
}

/// Somebody with a working folder of their own.
struct User<'i> {
    installation: &'i NodeInstallation,
    folder: Folder,
    /// Further variables of the user's shell.
    variables: Vec<(&'static str, String)>,
}

/// A command of `marea` that has not ended yet. It is killed when this value is dropped.
struct Started {
    child: Child,
    outputs: Folder,
}

impl<'i> User<'i> {
    fn new(installation: &'i NodeInstallation) -> Self {
        let folder = Folder::new("user");
        fs::create_dir(folder.path().join("work")).expect("a folder of the test's");
        Self {
            installation,
            folder,
            variables: vec![],
        }
    }

    fn path(&self, name: impl AsRef<Path>) -> PathBuf {
        self.folder.path().join("work").join(name)
    }

    fn write(&self, name: impl AsRef<Path>, content: impl AsRef<[u8]>) {
        let path = self.path(name);
        fs::create_dir_all(path.parent().expect("inside the folder")).expect("made");
        fs::write(path, content).expect("written");
    }

    fn read(&self, name: impl AsRef<Path>) -> Vec<u8> {
        let path = self.path(name);
        fs::read(&path).unwrap_or_else(|e| panic!("{}: {e}", path.display()))
    }

    /// Starts `marea` with the `words`, which spaces separate, and then the `texts`.
    fn start(&self, words: &str, texts: &[&str]) -> Started {
        let mut command = command(&self.installation.url);
        command.args(words.split(' ')).args(texts);
        self.spawn(command)
    }

    /// Starts a program in the user's folder, with the user's variables.
    fn spawn(&self, mut command: Command) -> Started {
        let outputs = Folder::new("outputs");
        let create =
            |name| File::create(outputs.path().join(name)).expect("a folder of the test's");
        command.current_dir(self.path(""));
        command
            .env("XDG_STATE_HOME", self.folder.path())
            .env("OF_THE_USER", "private")
            .envs(self.variables.clone());
        Started {
            child: command
                .stdout(create("out"))
                .stderr(create("err"))
                .spawn()
                .expect("started"),
            outputs,
        }
    }

    async fn run(&self, words: &str, texts: &[&str]) -> Ran {
        self.start(words, texts).finish().await
    }

    async fn read_page(&self, path: &str) -> String {
        let response = testkit::http()
            .get(format!("{}{path}", self.installation.url))
            .send()
            .await
            .expect("it runs");
        response.text().await.expect("text")
    }

    fn kubectl(&self, words: &str) -> String {
        let mut kubectl: Command = self
            .installation
            .cluster
            .kubectl()
            .expect("installed with the cluster");
        crate::program::ok(
            kubectl
                .args(words.split(' '))
                .output()
                .expect("started")
                .into(),
        )
    }

    fn apply(&self, objects: &[Value]) {
        let text: Vec<String> = objects.iter().map(Value::to_string).collect();
        self.kubectl(&format!(
            "apply --filename {}",
            self.folder
                .write("objects.json", &text.join("\n"))
                .display()
        ));
    }

    /// Returns the names of the pods of a task that have not ended.
    fn list_live_pods(&self, task: &str) -> Vec<String> {
        let pods: Value =
            serde_json::from_str(&self.kubectl("get pods --output json")).expect("JSON");
        let pods = pods["items"].as_array().expect("a list").iter();
        let live = pods.filter(|pod| {
            pod["status"]["phase"] == "Running" || pod["status"]["phase"] == "Pending"
        });
        let names = live.filter_map(|pod| pod["metadata"]["name"].as_str());
        names
            .filter(|name| name.starts_with(&format!("{task}-")))
            .map(str::to_owned)
            .collect()
    }

    async fn await_no_live_pods(&self, task: &str) {
        await_some("all pods have ended", || {
            self.list_live_pods(task).is_empty().then_some(())
        })
        .await;
    }

    /// Waits until a number of pieces is done, and returns the number.
    async fn await_done_pieces(&self, task: &str, number: u64) -> u64 {
        let url = format!("{}/swj/{task}/progress", self.installation.url);
        let probe = || async {
            let answer = testkit::http()
                .get(&url)
                .send()
                .await
                .map_err(|e| e.to_string())?;
            let progress: Value = answer.json().await.map_err(|e| e.to_string())?;
            progress["done"]
                .as_u64()
                .filter(|done| *done >= number)
                .ok_or(progress.to_string())
        };
        until("pieces are done", PATIENCE, probe)
            .await
            .expect("in time")
    }

    /// Deletes a task, so that its pods leave room.
    async fn delete(&self, task: &str) {
        crate::program::ok(self.run("delete --wait", &[task]).await);
    }
}

impl Started {
    fn read(&self, name: &str) -> String {
        String::from_utf8_lossy(&fs::read(self.outputs.path().join(name)).expect("created"))
            .into_owned()
    }

    async fn finish(mut self) -> Ran {
        let probe =
            || std::future::ready(self.child.try_wait().expect("asked").ok_or("it still runs"));
        let ended = until("marea has ended", PATIENCE, probe).await;
        let status = ended.unwrap_or_else(|why| panic!("{why}\n{}", self.read("err")));
        Ran {
            code: status.code().unwrap_or(-1),
            out: self.read("out"),
            err: self.read("err"),
        }
    }
}

impl Drop for Started {
    fn drop(&mut self) {
        self.child.kill().ok();
        self.child.wait().ok();
    }
}

/// Waits for a value. Pauses between the probes, which may start a program.
async fn await_some<T>(condition: &str, mut probe: impl FnMut() -> Option<T>) -> T {
    let slow_probe = || {
        let found = probe();
        async {
            if found.is_none() {
                tokio::time::sleep(Duration::from_millis(250)).await;
            }
            found.ok_or("not yet")
        }
    };
    until(condition, PATIENCE, slow_probe)
        .await
        .expect("in time")
}

#[track_caller]
fn assert_says(text: &str, part: &str) {
    assert!(text.contains(part), "no `{part}` in:\n{text}");
}
