//! The broker and the stores of the services.

use anyhow::{Context, Result};
use testkit::{Mongo, RabbitMq, RedisCluster, S3};

/// One RabbitMQ node, a Redis Cluster of six, one member of MongoDB, and S3.
pub struct Stores {
    /// The broker.
    pub rabbit: RabbitMq,
    pub(crate) redis: RedisCluster,
    pub(crate) mongo: Mongo,
    s3: S3,
}

impl Stores {
    pub(crate) async fn start() -> Result<Self> {
        let (rabbit, redis, mongo, s3) = tokio::join!(
            RabbitMq::start(1),
            RedisCluster::start(),
            Mongo::start(),
            S3::start()
        );
        let stores = Self {
            rabbit: rabbit.context("RabbitMQ is not installed")?,
            redis: redis.context("Redis is not installed")?,
            mongo: mongo.context("MongoDB is not installed")?,
            s3: s3.context("versitygw is not installed")?,
        };

        stores.s3.create_bucket("marea");
        Ok(stores)
    }

    /// Returns the setting `blobs_options`.
    pub(crate) fn blobs_options(&self) -> String {
        format!(
            "aws_endpoint={},aws_region={},aws_allow_http=true,aws_access_key_id={},aws_secret_access_key={}",
            self.s3.url(),
            self.s3.region(),
            self.s3.key(),
            self.s3.secret()
        )
    }
}
