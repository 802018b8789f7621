//! Has no code. `make test PACKAGE=name` selects this package next to the named one.
//!
//! Cargo enables the features that the selected packages ask for, so each selection would compile its own variants of
//! tokio, serde and all that depends on them. This package asks for the features of the whole workspace. It has no
//! tests, so cargo builds nothing for it. A test in `services/marea/tests/it/layers.rs` keeps it complete.

use marea as _;
use rqrr as _;
use testkit as _;
use testkit_grpc as _;
use tonic as _;
