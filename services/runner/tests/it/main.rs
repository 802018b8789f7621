//! Tests of the runner without Kubernetes. Those with a real node are in the package `marea`.

mod memory_limit;
