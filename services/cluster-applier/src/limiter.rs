//! Limits the rate of requests to the internal interface.

use parking_lot::Mutex;
use tokio::time::Instant;

/// Limits requests with a token bucket.
pub(crate) struct RateLimiter {
    per_second: f64,
    burst: f64,
    bucket: Mutex<Bucket>,
}

struct Bucket {
    tokens: f64,
    refilled_at: Instant,
}

impl RateLimiter {
    pub(crate) fn new(per_second: f64, burst: f64) -> Self {
        Self {
            per_second,
            burst,
            bucket: Mutex::new(Bucket {
                tokens: burst,
                refilled_at: Instant::now(),
            }),
        }
    }

    /// Takes a token. Returns `false` if there is none.
    pub(crate) fn take_token(&self) -> bool {
        let mut bucket = self.bucket.lock();
        let now = Instant::now();
        let refilled =
            bucket.tokens + now.duration_since(bucket.refilled_at).as_secs_f64() * self.per_second;
        *bucket = Bucket {
            tokens: refilled.min(self.burst),
            refilled_at: now,
        };

        let allowed = bucket.tokens >= 1.0;
        if allowed {
            bucket.tokens -= 1.0;
        }
        allowed
    }
}
