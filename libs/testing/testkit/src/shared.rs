//! Servers that many tests share.
//!
//! [`RabbitMq::shared`](crate::RabbitMq::shared) and the like start one server per process. If the variables below
//! are set, they use the running servers that these name, so that a whole test run starts each server once. `testkit
//! COMMAND…` starts all of them, sets the variables and runs the command.

/// AMQP URLs of a broker's nodes, separated by commas.
pub const AMQP: &str = "TESTKIT_AMQP";
/// URLs of the nodes' management API, separated by commas, in the same order.
pub const AMQP_MANAGEMENT: &str = "TESTKIT_AMQP_MANAGEMENT";
/// URLs of a Redis Cluster's nodes, separated by commas.
pub const REDIS: &str = "TESTKIT_REDIS";
/// Folder that a running S3 server serves, and its endpoint, separated by a comma.
pub const S3: &str = "TESTKIT_S3";
/// Port of a running MongoDB.
pub const MONGO: &str = "TESTKIT_MONGO";
/// Folder of a running Kubernetes cluster.
pub const KUBERNETES: &str = "TESTKIT_KUBERNETES_FOLDER";

/// Returns the parts of a variable's value; `None` if it is not set.
pub(crate) fn read_list(variable: &str) -> Option<Vec<String>> {
    // Starting a server does this too, and the clients of the tests rely on it.
    tls::install_tls();
    let value = std::env::var(variable)
        .ok()
        .filter(|value| !value.is_empty())?;
    Some(value.split(',').map(str::to_owned).collect())
}

/// Starts all shared servers in parallel, and returns the variables that name them. They end with this process.
pub async fn start_all() -> Vec<(&'static str, String)> {
    let (broker, redis, s3, mongo, kubernetes) = tokio::join!(
        crate::RabbitMq::shared(),
        crate::RedisCluster::shared(),
        crate::S3::shared(),
        crate::Mongo::shared(),
        crate::Kubernetes::shared()
    );

    let mut variables = Vec::new();
    if let Some(broker) = broker {
        tokio::spawn(broker.sweep_vhosts());
        variables.push((AMQP, broker.authorities().join(",")));
        variables.push((AMQP_MANAGEMENT, broker.managements().join(",")));
    }
    variables.extend(redis.map(|cluster| (REDIS, cluster.urls().join(","))));
    variables.extend(s3.map(|s3| (S3, format!("{},{}", s3.data().display(), s3.url()))));
    variables.extend(mongo.map(|mongo| (MONGO, mongo.port().to_string())));
    variables
        .extend(kubernetes.map(|cluster| (KUBERNETES, cluster.folder().display().to_string())));
    variables
}
