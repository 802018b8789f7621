//! Random commands for one task, and the expected result.

use std::{
    collections::BTreeMap,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use client::{Client, RevisionOptions, Upload};
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use task_model::{Revision, SourceFile, State};
use tokio::time::sleep;

use crate::line::manifests::{config, job, worker};

/// Returns random numbers with the seed in `TESTKIT_SEED`, or a new one, which is printed.
pub fn seeded() -> StdRng {
    let now = || {
        SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .map_or(0, |d| d.as_secs())
    };
    let seed = std::env::var("TESTKIT_SEED")
        .ok()
        .and_then(|s| s.parse().ok())
        .unwrap_or_else(now);
    println!("TESTKIT_SEED={seed}");
    StdRng::seed_from_u64(seed)
}

/// Commands for one task.
pub struct Script {
    name: String,
    with_job: bool,
    with_worker: bool,
    /// Pauses before the PUTs.
    puts: Vec<Duration>,
    delete_after: Option<Duration>,
}

/// Expected final state of a task.
pub struct Wanted {
    pub id: String,
    pub name: String,
    pub revision: Revision,
    pub state: State,
    pub objects: Objects,
}

/// Objects as `Kind/name`, with the value in each ConfigMap of [`config`].
pub type Objects = BTreeMap<String, String>;

impl Wanted {
    /// Returns the parent that owns the task's objects, unless the task is deleted.
    pub fn parent(&self) -> Option<String> {
        (self.state == State::Done).then(|| format!("ConfigMap/marea-{}", self.id))
    }
}

impl Script {
    /// Draws plans for this many tasks. One in four has a `kind: Job`, and one in `worker_of` has a worker.
    pub fn draw_all(tasks: usize, worker_of: usize, random: &mut StdRng) -> Vec<Self> {
        (0..tasks)
            .map(|number| Self::draw(number, worker_of, random))
            .collect()
    }

    fn draw(number: usize, worker_of: usize, random: &mut StdRng) -> Self {
        // Some pauses are zero, so that a command arrives while the previous one is running.
        let mut pause =
            || Duration::from_millis(random.random_range(0..1_500_u64).saturating_sub(300));
        let pauses = [pause(), pause(), pause()];
        let puts = [0, 0, 1, 2][random.random_range(0..4)];
        let delete_after = random.random_bool(0.35).then_some(pauses[2]);
        let (with_job, with_worker) = (number.is_multiple_of(4), number.is_multiple_of(worker_of));
        Self {
            name: format!("t{number}"),
            with_job,
            with_worker,
            puts: pauses[..puts].to_vec(),
            delete_after,
        }
    }

    /// Returns the files of a revision. Each revision has another value, and only the first has a second ConfigMap.
    fn files(&self, revision: usize) -> Vec<SourceFile> {
        let name = &self.name;
        let mut files = vec![config(&format!("{name}-a"), &format!("r{revision}"))];
        files.extend((revision == 1).then(|| config(&format!("{name}-b"), "x")));
        files.extend(self.with_job.then(|| job(&format!("{name}-job"))));
        files.extend(self.with_worker.then(|| worker(&format!("{name}-w"))));
        files
    }

    fn upload(&self, revision: usize) -> Upload {
        let name = (revision == 1).then(|| self.name.parse().expect("a name"));
        // An interrupted first revision may have created only the second ConfigMap, which then is all that the task has.
        // A Job always counts as one more object.
        let options = RevisionOptions {
            confirm_prune: revision > 1 && !self.with_job,
            ..RevisionOptions::default()
        };
        Upload {
            files: self.files(revision),
            name,
            options,
            ..Upload::default()
        }
    }

    /// Sends each command after its pause. Every one must be accepted, even while processes are killed.
    pub async fn run(&self, client: &Client) -> Wanted {
        let taken = client
            .submit_task(&self.upload(1))
            .await
            .expect("the task is taken");
        let id = taken.id.to_string();
        let mut revision = taken.revision;
        for (pause, number) in self.puts.iter().zip(2..) {
            sleep(*pause).await;
            revision = client
                .replace_task(&id, &self.upload(number))
                .await
                .expect("the revision is taken")
                .revision;
        }
        if let Some(pause) = self.delete_after {
            sleep(pause).await;
            revision = client
                .delete_task(&id)
                .await
                .expect("the roll back is taken")
                .revision;
        }
        let commands = 1 + self.puts.len() + usize::from(self.delete_after.is_some());
        assert_eq!(
            usize::try_from(revision),
            Ok(commands),
            "{}: a command was taken twice",
            self.name
        );
        let state = if self.delete_after.is_some() {
            State::RolledBack
        } else {
            State::Done
        };
        Wanted {
            objects: self.objects(),
            id,
            name: self.name.clone(),
            revision,
            state,
        }
    }

    fn objects(&self) -> Objects {
        if self.delete_after.is_some() {
            return Objects::new();
        }
        let (name, last) = (&self.name, 1 + self.puts.len());
        let mut objects = Objects::from([(format!("ConfigMap/{name}-a"), format!("r{last}"))]);
        objects.extend((last == 1).then(|| (format!("ConfigMap/{name}-b"), "x".to_owned())));
        objects.extend(
            self.with_job
                .then(|| (format!("Job/{name}-job"), String::new())),
        );
        if self.with_worker {
            objects.insert(format!("Deployment/{name}-w"), String::new());
            objects.insert(format!("HorizontalPodAutoscaler/{name}-w"), String::new());
        }
        objects
    }
}
