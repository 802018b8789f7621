//! Extends the tokens of people whom the provider still confirms, and deletes the others.

use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

use bootstrap::{HttpError, Periodic, Turn};
use futures::{StreamExt as _, stream};
use jiff::Timestamp;
use task_model::access::Token;
use task_records::Login;
use task_states::ServiceLease;
use tokio_util::sync::CancellationToken;

use super::{
    Sessions,
    provider::{Confirmation, Connection},
    rules::collect_scopes,
};

/// Number of logins that are confirmed at the same time.
const CONCURRENT_LOGINS: usize = 8;
/// Maximum number of logins of a person. Older ones end.
const MAX_LOGINS: usize = 20;
/// Time that a round may need for the logins that it has begun to confirm.
const FINISH_TIME: Duration = Duration::from_secs(15);

/// Renews logins until `shutdown`, in one replica at a time.
pub async fn renew_regularly(sessions: Option<Sessions>, shutdown: CancellationToken) {
    let Some(sessions) = sessions else { return };
    let pause = (sessions.check_time / 10).min(Duration::from_mins(1));
    let turn = Turn::new(&sessions.context, ServiceLease::LoginRounds);

    // A round is not interrupted, because a new refresh token would be lost.
    let round = tokio::sync::Mutex::new(());
    let stop = CancellationToken::new();
    let stopping = async {
        shutdown.cancelled().await;
        let _between_rounds = round.lock().await;
        stop.cancel();
    };

    let renewing = Periodic::every("logins", pause)
        .retry_within(pause)
        .run_in_turn(turn, &stop, || async {
            let _running = round.lock().await;
            sessions.run_round(pause, &shutdown).await
        });
    tokio::join!(stopping, renewing);
}

impl Sessions {
    /// Renews logins under a lease of the round. Turns may overlap, and a provider may accept a refresh token only once.
    async fn run_round(
        &self,
        time: Duration,
        shutdown: &CancellationToken,
    ) -> Result<(), HttpError> {
        let states = &self.context.states;
        let lease = states
            .acquire_lease(
                &ServiceLease::Logins.key(),
                self.context.service,
                time + FINISH_TIME,
            )
            .await;
        // Without the state store, replicas may renew a login twice, which is better than not at all.
        if matches!(lease, Ok(None)) {
            return Ok(());
        }

        let renewed = self.renew_logins(Instant::now() + time, shutdown).await;
        if let Ok(Some(lease)) = lease {
            // If this fails, the lease expires.
            let _ = states.release_lease(&lease).await;
        }
        renewed
    }

    async fn renew_logins(
        &self,
        deadline: Instant,
        shutdown: &CancellationToken,
    ) -> Result<(), HttpError> {
        let due = self.list_due_logins().await?;
        if due.is_empty() {
            return Ok(());
        }

        let Some(connection) = shutdown.run_until_cancelled(self.provider.connect()).await else {
            return Ok(());
        };
        let connection = connection?;

        // The first ones are always confirmed, however slow the provider is.
        let in_time = due.into_iter().enumerate().take_while(|(place, _)| {
            *place < CONCURRENT_LOGINS || (Instant::now() < deadline && !shutdown.is_cancelled())
        });
        let due: Box<dyn Iterator<Item = (usize, Login)> + Send> = Box::new(in_time);
        let renewals = stream::iter(due).map(|(_, login)| self.renew_login(&connection, login));
        let results: Vec<_> = renewals.buffer_unordered(CONCURRENT_LOGINS).collect().await;

        self.context.access.refresh();
        results.into_iter().collect()
    }

    /// Deletes the logins that have ended, and returns those whose confirmation is getting old, the oldest first.
    async fn list_due_logins(&self) -> Result<Vec<Login>, HttpError> {
        let now = Timestamp::now();
        let mut logins = self.context.records.access().list_logins().await?;
        logins.sort_by_key(|login| std::cmp::Reverse(login.ends));

        let mut counts = HashMap::<String, usize>::new();
        let mut due = vec![];
        for login in logins {
            let count = counts.entry(login.subject.clone()).or_default();
            *count += 1;
            if login.ends <= now || *count > MAX_LOGINS {
                self.end_login(&login, "it is too old").await?;
            } else if login.sealed_refresh.is_some() && login.confirmed + self.check_time / 3 <= now
            {
                due.push(login);
            }
        }

        due.sort_by_key(|login| login.confirmed);
        Ok(due)
    }

    async fn renew_login(
        &self,
        connection: &Connection<'_>,
        login: Login,
    ) -> Result<(), HttpError> {
        let records = &self.context.records;
        let keys = self.derive_keys(&login.token);
        let unsealed = login
            .sealed_refresh
            .as_deref()
            .and_then(|sealed| keys.iter().find_map(|key| key.unseal(sealed)));
        let Some(refresh) = unsealed.and_then(|bytes| String::from_utf8(bytes).ok()) else {
            return self
                .end_login(&login, "the administrator's token has changed")
                .await;
        };

        let confirmed = Timestamp::now();
        let Confirmation {
            membership,
            refresh: next,
        } = match connection.confirm_person(&login, refresh.clone()).await {
            Err(error) if error.code() == "login-refused" => {
                return self.end_login(&login, error.detail()).await;
            }
            answer => answer?,
        };

        // Also without a new one, so that a rotation of the key reaches every login.
        let sealed_refresh = Some(keys[0].seal(next.unwrap_or(refresh).into_bytes()));
        let login = Login {
            sealed_refresh,
            ..login
        };
        let login = match membership {
            Ok(Some(membership)) => Login {
                confirmed,
                membership,
                ..login
            },
            Ok(None) => return self.end_login(&login, "the person has changed").await,
            // The keys may have rotated during this round, so an invalid ID token only fails this attempt.
            Err(error) => {
                records.access().put_login(&login).await?;
                return Err(error);
            }
        };
        records.access().put_login(&login).await?;

        // Read last, so that a token stays revoked.
        let Some(token) = records.access().read_token(&login.token).await? else {
            return self.end_login(&login, "it is revoked").await;
        };

        let scopes = collect_scopes(&self.rules, &login.membership, &token.tenant);
        if scopes.is_empty() {
            return self
                .end_login(&login, "no rule admits the person to the tenant any more")
                .await;
        }

        let expires = Some(login.ends.min(confirmed + self.check_time));
        records
            .access()
            .put_token(&Token {
                scopes,
                expires,
                ..token
            })
            .await?;
        if !records.access().has_login(&login.token).await? {
            return self.end_login(&login, "it was revoked meanwhile").await;
        }
        Ok(())
    }

    async fn end_login(&self, login: &Login, reason: &str) -> Result<(), HttpError> {
        self.context
            .records
            .access()
            .revoke_token(&login.token)
            .await?;
        tracing::info!(token = login.token, reason, "login ended");
        Ok(())
    }
}
