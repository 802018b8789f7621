//! Runs the coordinator against storage in memory, a simulated queue and simulated pods, on a paused clock. The pods
//! run no process, but count deaths with the worker's own code.

use std::{collections::HashMap, sync::Arc, time::Duration};

use computation::{CommandRun, FileRole, FileUpload, RunSpec, list_seen_paths};
use object_store::memory::InMemory;
use parking_lot::Mutex;
use piece_store::{Heartbeat, Report, RunStore, StartImage, StoreFolder, UploadStore};
use pieces::{
    BatchPlace, Ending, Extent, Record, RunStatus, Step, hash_value, results::write_output,
};
use serde_json::{Value, json};
use tokio::{task::JoinHandle, time::sleep};

use super::broker::{SimulatedBroker, WaitingMessage};
use crate::{
    coordinator::Coordinator,
    queue::Message,
    task::Task,
    worker::{HEARTBEAT_INTERVAL, Marks},
};

/// What a step does in a pod.
#[derive(Clone, Copy)]
pub enum Behavior {
    /// Prints its value after this time.
    Takes(Duration),
    Fails,
    KillsContainer,
    /// Kills the containers of smaller workers.
    NeedsSize(u8),
}

#[derive(Clone)]
pub struct Simulation {
    pub task: Task,
    pub broker: SimulatedBroker,
    pub behavior: fn(Step) -> Behavior,
    /// Number of times that each step has begun in the current start.
    pub runs: Arc<Mutex<HashMap<Step, u32>>>,
}

/// A pod. Dropping it evicts it.
pub struct Pod(JoinHandle<()>);

impl Drop for Pod {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// A message that goes back to the queue unless it is acknowledged.
struct Delivery(SimulatedBroker, Option<WaitingMessage>);

impl Drop for Delivery {
    fn drop(&mut self) {
        if let Some(waiting) = self.1.take() {
            self.0.0.lock().waiting.push_front(WaitingMessage {
                is_redelivered: true,
                ..waiting
            });
        }
    }
}

impl Simulation {
    /// Prepares a run without files. `fields` replace those of its description.
    pub async fn new(fields: &Value, behavior: fn(Step) -> Behavior) -> Self {
        let bucket = StoreFolder::new(Arc::new(InMemory::new()), "");
        let upload = UploadStore::new(bucket.join("uploads"))
            .announce(&FileUpload::default(), u64::MAX)
            .await;
        let run = json!({"name": "run", "image": "image@sha256:1", "command": ["echo"], "upload": upload.expect("stored").id});
        let run = serde_json::from_value(run).expect("a computation");
        let mut simulation = Self::open(
            &bucket,
            RunSpec {
                run,
                start: 0,
                max_bytes: u64::MAX,
                earlier_task: None,
                larger_memories: vec![],
                has_packages: false,
            },
            behavior,
        );
        simulation.revise(fields);
        simulation
    }

    pub fn open(bucket: &StoreFolder, spec: RunSpec, behavior: fn(Step) -> Behavior) -> Self {
        let task = Task {
            spec,
            pod: "coordinator".to_owned(),
            amqp_url: String::new(),
            amqp_certificates: tls::Certificates::default(),
            store: RunStore::new(&bucket.join("task")),
            uploads: UploadStore::new(bucket.join("uploads")),
            earlier: None,
            size: 0,
        };
        Self {
            task,
            broker: SimulatedBroker::default(),
            behavior,
            runs: Arc::default(),
        }
    }

    /// Prepares the next start, in which these fields differ.
    pub fn revise(&mut self, fields: &Value) {
        let mut run = serde_json::to_value(&self.task.spec.run).expect("JSON");
        fields
            .as_object()
            .into_iter()
            .flatten()
            .for_each(|(name, value)| run[name] = value.clone());
        self.task.spec.run = serde_json::from_value::<CommandRun>(run).expect("a computation");
        self.task.spec.larger_memories =
            self.task.spec.run.list_larger_memories(&Default::default());
        self.task.spec.start += 1;
        self.runs.lock().clear();
    }

    /// Lets the tag of the image stand for a digest, as `cluster-applier` does.
    pub async fn set_digest(&self, digest: &str) {
        let image = StartImage {
            start: self.task.spec.start,
            digest: digest.to_owned(),
            ..StartImage::default()
        };
        self.task.store.write_image(&image).await.expect("stored");
    }

    pub async fn lead(&self) -> RunStatus {
        let lead = Coordinator::new(&self.task, &self.broker, None).lead();
        tokio::time::timeout(Duration::from_hours(1), Box::pin(lead))
            .await
            .expect("the run ends")
            .expect("no error")
    }

    /// Runs a start with two pods and without faults.
    pub async fn complete(&self) -> RunStatus {
        let _pods = [self.start_pod("first"), self.start_pod("second")];
        self.lead().await
    }

    pub async fn read_output(&self) -> String {
        let data = self
            .task
            .store
            .open_data(self.task.store.read_state().await.expect("read"));
        let read = move || {
            let mut output = vec![];
            write_output(&data, &mut output).expect("complete");
            String::from_utf8(output).expect("UTF-8")
        };
        tokio::task::spawn_blocking(read).await.expect("no panic")
    }

    pub fn start_pod(&self, name: &str) -> Pod {
        self.start_sized_pod(name, 0)
    }

    pub fn start_sized_pod(&self, name: &str, size: u8) -> Pod {
        let mut pod = self.clone();
        pod.task.size = size;
        name.clone_into(&mut pod.task.pod);
        Pod(tokio::spawn(async move {
            let volume = tempfile::tempdir().expect("a folder");
            loop {
                let marks =
                    Marks::open(&pod.task, volume.path(), &volume.path().join("missing")).await;
                pod.run_container(&marks.expect("opened")).await;
                sleep(Duration::from_secs(10)).await;
            }
        }))
    }

    /// Works until a step kills the container.
    async fn run_container(&self, marks: &Marks) {
        let upload = self.task.read_upload().await.expect("stored");
        loop {
            let Some(waiting) = self.take_message() else {
                self.send_heartbeat(vec![]).await;
                sleep(Duration::from_millis(500)).await;
                continue;
            };
            let mut delivery = Delivery(self.broker.clone(), Some(waiting.clone()));
            let message = waiting.message;
            if waiting.is_redelivered {
                let report = Report {
                    start: message.start,
                    returned: vec![message.list_steps().collect()],
                    ..Report::default()
                };
                self.task.store.write_report(&report).await.expect("stored");
                delivery.1 = None;
                continue;
            }
            marks
                .set(message.step, message.pieces.len())
                .expect("marked");
            let Some(record) = self.run_step(&message).await else {
                return;
            };
            marks.clear().expect("cleared");
            let worker_memory = if self.task.size > 0 {
                self.task.spec.find_memory(self.task.size)
            } else {
                None
            };
            let record = Record {
                worker_memory: worker_memory.map(str::to_owned),
                ..record
            };
            let size = message.pieces.len() as u32;
            let key = hash_value(&message.list_steps().collect::<Vec<_>>());
            let identify = |(position, step): (u32, Step)| {
                let listed = message
                    .pieces
                    .get(position as usize)
                    .cloned()
                    .unwrap_or_default();
                let file = upload
                    .select(FileRole::Each)
                    .find(|file| file.path == *listed.piece.value());
                let batch = (size > 1).then_some(BatchPlace {
                    key,
                    size,
                    position,
                });
                let stdout = Extent {
                    bytes: if position == 0 {
                        record.stdout.bytes
                    } else {
                        0
                    },
                    ..record.stdout
                };
                (
                    step,
                    Record {
                        id: listed.id,
                        start: message.start,
                        seen: list_seen_paths(file),
                        batch,
                        stdout,
                        ..record.clone()
                    },
                )
            };
            let records = (0..).zip(message.list_steps()).map(identify).collect();
            let report = Report {
                start: message.start,
                records,
                ..Report::default()
            };
            self.task.store.write_report(&report).await.expect("stored");
            delivery.1 = None;
        }
    }

    fn take_message(&self) -> Option<WaitingMessage> {
        let waiting = &mut self.broker.0.lock().waiting;
        waiting.remove(
            waiting
                .iter()
                .position(|waiting| waiting.size == self.task.size)?,
        )
    }

    async fn run_step(&self, message: &Message) -> Option<Record> {
        *self.runs.lock().entry(message.step).or_default() += 1;
        let mut time_left = match (self.behavior)(message.step) {
            Behavior::Takes(time) => time,
            Behavior::Fails => {
                return Some(Record {
                    ending: Ending::Exit(1),
                    ..Record::default()
                });
            }
            Behavior::NeedsSize(size) if size <= self.task.size => Duration::from_secs(1),
            Behavior::KillsContainer | Behavior::NeedsSize(_) => return None,
        };
        while !time_left.is_zero() {
            self.send_heartbeat(message.list_steps().collect()).await;
            sleep(time_left.min(HEARTBEAT_INTERVAL)).await;
            time_left = time_left.saturating_sub(HEARTBEAT_INTERVAL);
        }
        let output = match message.step {
            Step::Image => String::new(),
            Step::Split => "x\ny\n".to_owned(),
            Step::Piece(_) => message
                .pieces
                .iter()
                .map(|listed| listed.piece.label() + "\n")
                .collect(),
            Step::Packages => "six==1.17.0\n".to_owned(),
            Step::Join => "joined\n".to_owned(),
        };
        let stdout = Extent {
            bundle: RunStore::choose_bundle_number(),
            offset: 0,
            bytes: output.len() as u64,
        };
        self.task
            .store
            .write_bundle(stdout.bundle, output.into())
            .await
            .expect("stored");
        Some(Record {
            stdout,
            ..Record::default()
        })
    }

    async fn send_heartbeat(&self, held: Vec<Step>) {
        let heartbeat = Heartbeat {
            start: self.task.spec.start,
            held,
            ..Heartbeat::default()
        };
        self.task
            .store
            .write_heartbeat(&self.task.pod, &heartbeat)
            .await
            .expect("stored");
    }
}
