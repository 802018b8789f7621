//! Real brokers, stores and API servers for tests, on loopback, on free ports, in temporary folders.
//!
//! Each `start` returns a server for one test, which may kill and pause it. Each `shared` returns the server of the
//! whole test run (or of this process, see [`shared`]): use your own vhost, prefix, bucket or namespace there. Both
//! return `None` if the server's programs are not installed, and report it on stderr. With `CI=true` they panic
//! instead. They always panic if a server does not start.
//!
//! `TESTKIT_SERVERS=newer` selects RabbitMQ 4.1 and Valkey 8.1. By default tests use the installed versions.
//!
//! A server's whole process group is killed when its handle is dropped, and when the test process dies for any reason
//! ([`Process`]). [`Service`] does the same for Marea's services, and [`Otlp`] receives their traces. [`PodRunner`]
//! runs the programs of pods as plain processes, and a [`Node`] runs real containers.
//!
//! This crate contains no assertions, and does not know Marea's queues, keys or records.

mod cgroups;
mod cpu_limit;
mod folder;
mod gateway;
mod http;
mod kafka;
mod keycloak;
mod kubernetes;
pub mod manual;
mod mongo;
mod moto;
mod node;
mod opensearch;
mod otlp;
mod pod_runner;
mod ports;
mod process;
mod rabbitmq;
mod reaper;
mod redis;
mod released_names;
mod s3;
mod service;
pub mod shared;
mod tls_files;

pub use cpu_limit::CpuLimit;
pub use folder::Folder;
pub use gateway::Gateway;
pub use http::http;
pub use kafka::Kafka;
pub use keycloak::Keycloak;
pub use kubernetes::{Kubernetes, KubernetesOptions};
pub use mongo::{Mongo, MongoReplicaSet, ShardedMongo};
pub use moto::Moto;
pub use node::{
    BUSYBOX_IMAGE, ContainerProcess, FullCluster, InstallationOptions, LOOPBACK_ADDRESS, Node,
    NodeInstallation, PYTHON_IMAGE, Registry, SecondNode, in_own_network,
};
pub use opensearch::OpenSearch;
pub use otlp::{Otlp, Span};
pub use pod_runner::{PodProcess, PodRunner};
pub use ports::free_port;
pub use process::Process;
pub use programs::{
    SERVERS, assert_level_has_servers, cache_folder, find_programs, find_programs_of, is_ci,
    kubernetes_version, report_skipped, report_unsuitable,
};
pub use rabbitmq::{BrokerOperator, QueueDepth, RabbitMq, TlsListener};
pub use redis::{RedisCluster, RedisServer, SlotMove};
pub use released_names::check_released_names;
pub use s3::S3;
pub use service::{Service, binary};
pub use testkit_base::{compare_speed, corpus, processes, require_linux, workspace};
use testkit_base::{programs, wait};
pub use tls_files::TlsFiles;
pub use wait::{HANG_TIMEOUT, TIMED_OUT, assert_in_time, await_within, until};
