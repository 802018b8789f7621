//! Tests of `make stack`.

mod logs;
mod readme;
mod running;
mod start;
