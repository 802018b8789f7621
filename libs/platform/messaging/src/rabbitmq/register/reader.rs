//! Questions to the register, and the queues that its answers have shown.

use std::collections::HashMap;

use futures::StreamExt;
use lapin::options::{
    BasicConsumeOptions, BasicPublishOptions, QueueBindOptions, QueueDeclareOptions,
};
use lapin::types::{AMQPValue, FieldTable, ShortString};
use lapin::{BasicProperties, Channel, Connection};
use uuid::Uuid;

use super::register_key;
use crate::BrokerError;
use crate::rabbitmq::channel::open_channel;
use crate::rabbitmq::{ANSWER_TIMEOUT, await_answer, declare};
use crate::topology::{
    BrokerNames, MAX_GROUP_QUEUES, QueueSet, REGISTER_EXCHANGE, REGISTERED_EXCHANGE, ballot_groups,
};

/// Name of the question for the next queue of all groups.
const ANY_NEW: &str = "any-new";
/// Name of the question for a known queue. It has no answer if somebody has deleted one of the two exchanges.
const KNOWN: &str = "known";
/// Name of the message that follows the questions.
const END: &str = "end";
/// Time after which the broker deletes a queue for answers that has no consumer.
const UNREAD_QUEUE_LIFETIME_MS: i32 = 60_000;

/// One message, which comes back if at least one of its keys is registered.
struct Question {
    name: &'static str,
    keys: Vec<String>,
}

/// A channel with a temporary queue for the answers.
pub(super) struct RegisterReader {
    channel: Channel,
    register: ShortString,
    queue: ShortString,
    responses: lapin::Consumer,
    /// Number of queues found, by the name of their group.
    counts: HashMap<&'static str, usize>,
}

impl RegisterReader {
    pub(super) async fn open(connection: &Connection, names: &BrokerNames) -> lapin::Result<Self> {
        let channel = open_channel(connection).await?;
        let register = names.add_prefix(REGISTER_EXCHANGE);
        let queue = ShortString::from(format!("{register}.{}", Uuid::now_v7()));
        let options = QueueDeclareOptions {
            exclusive: true,
            auto_delete: true,
            ..QueueDeclareOptions::default()
        };
        let mut arguments = declare::classic_queue_arguments();
        arguments.insert(
            "x-expires".into(),
            AMQPValue::LongInt(UNREAD_QUEUE_LIFETIME_MS),
        );
        channel
            .queue_declare(queue.clone(), options, arguments)
            .await?;

        // Consume before binding, because the caller may stop at any step. The broker deletes the queue with its
        // channel only if it has had a consumer; otherwise it would keep collecting the answers for all processes.
        let consume = BasicConsumeOptions {
            no_ack: true,
            ..BasicConsumeOptions::default()
        };
        let responses = channel
            .basic_consume(queue.clone(), "".into(), consume, FieldTable::default())
            .await?;

        let from = names.add_prefix(REGISTERED_EXCHANGE);
        let bind = QueueBindOptions::default();
        channel
            .queue_bind(
                queue.clone(),
                from.into(),
                "".into(),
                bind,
                FieldTable::default(),
            )
            .await?;
        Ok(Self {
            channel,
            register: register.into(),
            queue,
            responses,
            counts: HashMap::new(),
        })
    }

    pub(super) fn is_connected(&self) -> bool {
        self.channel.status().connected()
    }

    /// Returns the number of a group's queues that were found.
    pub(super) fn count(&self, group: &QueueSet) -> usize {
        self.counts.get(group.name).copied().unwrap_or_default()
    }

    /// Finds the queues that were registered since the last call. With `verifies`, fails if answers no longer arrive.
    /// The reader must not be used after a failure.
    pub(super) async fn find_new_queues(&mut self, verifies: bool) -> Result<(), BrokerError> {
        let keys = self
            .list_next_queues()
            .into_iter()
            .flat_map(|question| question.keys)
            .collect();
        let mut questions = vec![Question {
            name: ANY_NEW,
            keys,
        }];
        let known_group = ballot_groups().find(|group| verifies && self.count(group) > 0);
        if let Some(group) = known_group {
            questions.push(Question {
                name: KNOWN,
                keys: vec![register_key(group, 0)],
            });
        }

        let answered = self.ask(&questions).await?;
        if known_group.is_some() && !answered.contains(&KNOWN) {
            return Err(BrokerError(
                "a known queue is missing from the register".to_owned(),
            ));
        }

        let mut may_have_more = answered.contains(&ANY_NEW);
        while may_have_more {
            let questions = self.list_next_queues();
            let grown_groups = self.ask(&questions).await?;
            may_have_more = !grown_groups.is_empty();
            for group in grown_groups {
                *self.counts.entry(group).or_default() += 1;
            }
        }
        Ok(())
    }

    /// Returns a question for each group that can grow, under the name of the group.
    fn list_next_queues(&self) -> Vec<Question> {
        let groups = ballot_groups().filter(|group| self.count(group) < MAX_GROUP_QUEUES);
        groups
            .map(|group| Question {
                name: group.name,
                keys: vec![register_key(group, self.count(group))],
            })
            .collect()
    }

    /// Returns the names of the questions that came back.
    async fn ask(&mut self, questions: &[Question]) -> Result<Vec<&'static str>, BrokerError> {
        let answered = await_answer(ANSWER_TIMEOUT, self.exchange_messages(questions)).await?;
        answered
            .ok_or_else(|| BrokerError("it cancelled the subscription to the register".to_owned()))
    }

    async fn exchange_messages(
        &mut self,
        questions: &[Question],
    ) -> lapin::Result<Option<Vec<&'static str>>> {
        let request = format!("{}/", Uuid::now_v7());
        for Question { name, keys } in questions {
            self.send(self.register.clone(), keys, format!("{request}{name}"))
                .await?;
        }
        // Arrives after all answers, because messages on a channel keep their order.
        self.send(
            "".into(),
            &[self.queue.to_string()],
            format!("{request}{END}"),
        )
        .await?;

        let mut answers: Vec<String> = Vec::new();
        while let Some(response) = self.responses.next().await.transpose()? {
            match response
                .properties
                .correlation_id()
                .as_ref()
                .and_then(|id| id.as_str().strip_prefix(&request))
            {
                Some(END) => {
                    let names = questions.iter().map(|question| question.name);
                    return Ok(Some(
                        names
                            .filter(|name| answers.iter().any(|answer| answer == name))
                            .collect(),
                    ));
                }
                Some(name) => answers.push(name.to_owned()),
                None => {}
            }
        }
        Ok(None)
    }

    /// Publishes one message under all keys. RabbitMQ also routes by those in the header `CC`.
    async fn send(&self, exchange: ShortString, keys: &[String], id: String) -> lapin::Result<()> {
        let Some((key, further_keys)) = keys.split_first() else {
            return Ok(());
        };
        let mut headers = FieldTable::default();
        if !further_keys.is_empty() {
            let copies: Vec<_> = further_keys
                .iter()
                .map(|key| AMQPValue::LongString(key.as_str().into()))
                .collect();
            headers.insert("CC".into(), AMQPValue::FieldArray(copies.into()));
        }

        let properties = BasicProperties::default()
            .with_correlation_id(id.into())
            .with_headers(headers);
        let options = BasicPublishOptions::default();
        self.channel
            .basic_publish(exchange, key.as_str().into(), options, b"", properties)
            .await
            .map(drop)
    }
}
