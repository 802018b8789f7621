//! Board for tests: `checkout` drifted in `pro`, `payments` is ready in `dev`.

use std::sync::Arc;

use serde_json::json;
use version_board::VersionBoard;

/// Creates the board.
pub fn create_board() -> Arc<VersionBoard> {
    let board = json!({
        "environments": [{"name": "dev", "watched": true}, {"name": "pro", "watched": true}],
        "services": [
            {"name": "checkout", "cells": {
                "dev": {"state": "ready", "version": "1.4.2", "letter": "A", "by": "Zoë, Ada"},
                "pro": {"state": "drifted", "text": "runs 1.4.1 instead of 1.4.2", "version": "1.4.1", "wanted": "1.4.2", "letter": "B",
                    "image": "ghcr.io/shop/web:1.4.1", "at": "2026-12-01T09:30:00Z",
                    "behind": {"environment": "dev", "releases": 1, "days": 3, "since": "2026-12-02T09:00:00Z"}},
            }},
            {"name": "payments", "cells": {"dev": {"state": "ready", "version": "7", "letter": "A", "by": "=1+1"}}},
        ],
    });
    serde_json::from_value(board).expect("a valid board")
}
