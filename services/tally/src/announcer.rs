//! Publishes the event that a contest has ended. It says nothing about the standings.

use std::{sync::Arc, time::Duration};

use bootstrap::{
    CoreContext,
    notifications::{SubscribedTenants, publish_step},
};
use contests::{round::strip_round, seal::FinalResult};
use jiff::{SignedDuration, Timestamp};
use task_model::{
    Tenant, TenantName,
    event::{Event, EventData, EventType, NotificationStep},
};
use task_records::ContestEnd;
use tokio::sync::Notify;

use crate::{
    contest_close::ContestClose,
    definitions::DefinitionCache,
    round_state::{NotedEnd, RoundStates},
};

/// Time after a close from which a contest counts as having ended with that close, and not just now.
const MAX_CLOSING_TIME: SignedDuration = SignedDuration::from_hours(1);
/// Pause after a store or the broker has failed.
const RETRY_PAUSE: Duration = Duration::from_secs(5);

/// Announces each end of a contest once, as soon as anybody finds its standings final.
pub(crate) struct EndAnnouncer {
    context: CoreContext,
    definitions: Arc<DefinitionCache>,
    subscribed: SubscribedTenants,
    rounds: Arc<RoundStates>,
    has_news: Notify,
}

impl EndAnnouncer {
    pub(crate) fn new(
        context: &CoreContext,
        definitions: &Arc<DefinitionCache>,
        rounds: &Arc<RoundStates>,
    ) -> Self {
        Self {
            context: context.clone(),
            definitions: definitions.clone(),
            subscribed: SubscribedTenants::new(&context.records),
            rounds: rounds.clone(),
            has_news: Notify::new(),
        }
    }

    /// Notes that the standings of a round are final.
    pub(crate) fn note_end(&self, log_name: &str, close: ContestClose, result: FinalResult) {
        let end = ContestEnd {
            closed: close.at,
            batches: result.version,
        };
        let state = self.rounds.open(log_name);
        let mut known = state.end.lock();
        if known.as_ref().is_none_or(|known| known.end != end) {
            let is_handled = false;
            *known = Some(NotedEnd { end, is_handled });
            self.has_news.notify_one();
        }
    }

    /// Returns true if the end of a round is noted, but not announced yet.
    pub(crate) fn is_pending(&self, log_name: &str) -> bool {
        self.rounds.open(log_name).has_pending_end()
    }

    /// Announces the noted ends. Never returns.
    pub(crate) async fn announce_ends(&self) {
        loop {
            self.has_news.notified().await;

            let mut has_failed = false;
            for (log_name, state) in self.rounds.list() {
                let noted = state.end.lock().filter(|noted| !noted.is_handled);
                let Some(NotedEnd { end, .. }) = noted else {
                    continue;
                };
                let contest = strip_round(&log_name);
                if let Err(error) = self.announce_end(contest, &log_name, end).await {
                    tracing::warn!(%error, contest, "end of a contest not announced; trying again");
                    has_failed = true;
                } else if let Some(noted) = &mut *state.end.lock() {
                    noted.is_handled = noted.end == end;
                }
            }

            if has_failed {
                tokio::time::sleep(RETRY_PAUSE).await;
                self.has_news.notify_one();
            }
        }
    }

    /// Skips earlier rounds, because clearing the votes of an open contest also makes one final.
    async fn announce_end(
        &self,
        contest: &str,
        log_name: &str,
        end: ContestEnd,
    ) -> anyhow::Result<()> {
        let current = self.definitions.read_current(contest).await?;
        let Some(current) = current.filter(|current| current.log_name() == log_name) else {
            return Ok(());
        };
        self.notify_owners(contest, log_name, end).await?;

        // The end of a resting contest was logged before it came to rest.
        let catalog = self.definitions.catalog.log.last();
        if catalog.find_rest(contest).is_none() {
            current.log_state(&catalog, "final", "closed, and the audit has settled", None);
        }
        Ok(())
    }

    async fn notify_owners(
        &self,
        contest: &str,
        log_name: &str,
        end: ContestEnd,
    ) -> anyhow::Result<()> {
        let tenants = self.find_subscribed_owners(contest).await?;
        if tenants.is_empty() {
            return Ok(());
        }

        let records = &self.context.records;
        let known = records.announcements().read_end(log_name).await?;
        if known.is_none_or(|known| is_further_end(known, end)) {
            // Receivers get only events since their creation, which keeps old contests away from new ones.
            let now = Timestamp::now();
            let time = if now.duration_since(end.closed) < MAX_CLOSING_TIME {
                now
            } else {
                end.closed
            };
            for tenant in tenants {
                let data = EventData {
                    name: contest.to_owned(),
                    ..EventData::default()
                };
                let cause = format!("{log_name}/{}", end.batches);
                let event = Event::new(EventType::ContestEnded, tenant, &cause, time, data);
                let step = NotificationStep::Distribute { event };
                publish_step(&*self.context.bus, &step, None).await?;
            }
        }

        if known != Some(end) {
            records.announcements().put_end(log_name, end).await?;
        }
        Ok(())
    }

    /// Returns the organizer's tenant, or for a contest from a file those of administrators, if they have receivers.
    async fn find_subscribed_owners(&self, name: &str) -> Result<Vec<TenantName>, blobs::Error> {
        let catalog = self.definitions.read_owners(&[name]).await?;
        let owners = match catalog.by_name.get(name) {
            Some(organized) if organized.is_orphaned => vec![],
            Some(organized) => vec![organized.tenant.clone()],
            None => vec![Tenant::local().name, bootstrap::name_platform_tenant()],
        };

        let mut subscribed = Vec::new();
        for tenant in owners {
            if self.subscribed.contains(&tenant).await? {
                subscribed.push(tenant);
            }
        }
        Ok(subscribed)
    }
}

/// A command for a closed contest moves only the time, and a correction changes only the batches.
fn is_further_end(known: ContestEnd, end: ContestEnd) -> bool {
    known.closed != end.closed && known.batches != end.batches
}
