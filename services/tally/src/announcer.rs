//! Publishes the event that a contest has ended. It says nothing about the standings.

use std::{collections::HashMap, sync::Arc};

use bootstrap::{
    CoreContext,
    notifications::{SubscribedTenants, publish_step},
};
use domain::{
    Tenant, TenantName,
    event::{Event, EventData, EventType, NotificationStep},
};
use jiff::{SignedDuration, Timestamp};
use parking_lot::Mutex;

use crate::{
    contest_close::ContestClose,
    definitions::{CurrentContest, DefinitionCache},
};

/// Time after a close from which a contest counts as having ended with that close, and not just now.
const MAX_CLOSING_TIME: SignedDuration = SignedDuration::from_hours(1);

/// Announces each close of a contest once, after its standings have become final.
pub(crate) struct EndAnnouncer {
    context: CoreContext,
    definitions: Arc<DefinitionCache>,
    subscribed: SubscribedTenants,
    /// Time of the close that is known to be announced, by log name.
    announced: Mutex<HashMap<String, Timestamp>>,
}

impl EndAnnouncer {
    pub(crate) fn new(context: &CoreContext, definitions: &Arc<DefinitionCache>) -> Self {
        Self {
            context: context.clone(),
            definitions: definitions.clone(),
            subscribed: SubscribedTenants::new(&context.records),
            announced: Mutex::default(),
        }
    }

    /// Announces the end of a final round, unless a later round has begun.
    pub(crate) async fn announce_end(&self, contest: &CurrentContest) -> anyhow::Result<()> {
        let CurrentContest { definition, gate } = contest;
        let log_name = contest.log_name();
        let current = self.definitions.read_current(&definition.name).await?;
        if current.is_none_or(|current| current.log_name() != log_name) {
            return Ok(());
        }
        let Some(close) = ContestClose::find(&self.definitions, definition, gate, Timestamp::now()).await else {
            return Ok(());
        };
        if self.announced.lock().get(&log_name) == Some(&close.at) {
            return Ok(());
        }
        let records = &self.context.records;
        let tenants = self.find_subscribed_owners(&definition.name).await?;
        if !tenants.is_empty() && records.read_announced_close(&log_name).await? != Some(close.at) {
            // Receivers get only events since their creation, which keeps old contests away from new ones.
            let now = Timestamp::now();
            let time = if now.duration_since(close.at) < MAX_CLOSING_TIME { now } else { close.at };
            for tenant in tenants {
                let data = EventData { name: definition.name.clone(), ..EventData::default() };
                let event =
                    Event::new(EventType::ContestEnded, tenant, &format!("{log_name}/{}", close.at), time, data);
                publish_step(&*self.context.bus, &NotificationStep::Distribute { event }, None).await?;
            }
            records.put_announced_close(&log_name, close.at).await?;
        }
        self.announced.lock().insert(log_name, close.at);
        Ok(())
    }

    /// Returns the organizer's tenant, or for a contest from a file those of administrators, if they have receivers.
    async fn find_subscribed_owners(&self, name: &String) -> Result<Vec<TenantName>, blobs::Error> {
        let owners = match self.definitions.read_owners(&[name]).await?.by_name.get(name) {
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
