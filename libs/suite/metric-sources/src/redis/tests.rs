use std::{io, time::Duration};

use parking_lot::Mutex;
use redis_client::{Address, Connector, Login, Socket};
use scaling::SourceDefinition;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, duplex},
    net::TcpListener,
    time::Instant,
};
use url::Url;

use super::{
    client::parse_seeds,
    connector::{SourceConnector, parse_database},
    stream::read_group,
    *,
};
use crate::{Connections, SourceOwner};

fn text(text: &str) -> Value {
    Value::BulkString(text.as_bytes().to_vec())
}

/// Answer to `XINFO GROUPS` as Redis 7 gives it.
fn groups(lag: Value) -> Vec<stream::Entry> {
    let group = vec![
        text("name"),
        text("workers"),
        text("pending"),
        Value::Int(4),
        text("lag"),
        lag,
    ];
    parse(Value::Array(vec![Value::Array(group)])).unwrap()
}

#[test]
fn a_group_has_unread_and_pending_entries() {
    assert_eq!(
        read_group(groups(Value::Int(7)), "workers", "stream_lag"),
        Ok(7.0)
    );
    assert_eq!(
        read_group(groups(Value::Int(7)), "workers", "stream_pending"),
        Ok(4.0)
    );
}

#[test]
fn an_unknown_lag_is_an_error_that_no_rule_can_turn_into_zero() {
    let error = read_group(groups(Value::Nil), "workers", "stream_lag").unwrap_err();
    assert_ne!(MissingReason::from(error), MissingReason::Empty);
    assert!(read_group(groups(Value::Int(0)), "others", "stream_lag").is_err());
}

#[test]
fn a_url_names_one_or_more_servers() {
    let url = Url::parse("redis-cluster://a:7000?node=b:7001&node=[::1]:7002").unwrap();
    let expected = [("a", 7000), ("b", 7001), ("::1", 7002)];
    assert_eq!(
        parse_seeds(&url).unwrap(),
        expected.map(|(host, port)| Address {
            host: host.to_owned(),
            port
        })
    );
    let url = Url::parse("rediss://[fd00::2]/3").unwrap();
    assert_eq!(
        parse_seeds(&url).unwrap(),
        [Address {
            host: "fd00::2".to_owned(),
            port: 6379
        }]
    );
    assert_eq!(parse_database(&url), Ok(3));
    assert!(parse_seeds(&Url::parse("redis://a?node=b").unwrap()).is_err());
}

/// Time limit for each server of a test.
const SERVER_TIMEOUT: Duration = Duration::from_secs(10);

/// Connector to servers of the test, each with its answer to every command. A server with an empty answer is silent.
/// Refuses all other addresses.
#[derive(Clone)]
struct TestConnector(Arc<Mutex<BTreeMap<&'static str, &'static str>>>);

impl TestConnector {
    fn new<const COUNT: usize>(answers: [(&'static str, &'static str); COUNT]) -> Self {
        Self(Arc::new(Mutex::new(BTreeMap::from(answers))))
    }

    fn set_answer(&self, server: &'static str, answer: &'static str) {
        self.0.lock().insert(server, answer);
    }

    /// Creates a client whose URL names these servers.
    fn create_client(&self, seeds: &[&str]) -> RedisClient {
        let seeds = seeds
            .iter()
            .map(|seed| Address::parse(seed).unwrap())
            .collect();
        RedisClient::with_connector(seeds, Arc::new(self.clone()), SERVER_TIMEOUT)
    }
}

#[async_trait]
impl Connector for TestConnector {
    async fn open_socket(&self, address: &Address) -> io::Result<Box<dyn Socket>> {
        let (name, answers) = (address.to_string(), self.0.clone());
        if !answers.lock().contains_key(name.as_str()) {
            return Err(io::Error::other("not allowed"));
        }
        let (client, mut server) = duplex(1024);
        tokio::spawn(async move {
            while let Ok(1..) = server.read(&mut [0; 1024]).await {
                let answer = answers.lock()[name.as_str()];
                server.write_all(answer.as_bytes()).await.unwrap();
            }
        });
        Ok(Box::new(client))
    }

    async fn read_login(&self) -> Result<Login, String> {
        Ok(Login::default())
    }
}

async fn read_length(client: &RedisClient) -> Result<Value, SourceError> {
    client.run("key", &command("LLEN", "key")).await
}

#[tokio::test]
async fn a_redirect_leads_only_to_addresses_that_the_source_may_use() {
    let servers = [
        ("a:1", "-MOVED 7 b:2\r\n"),
        ("b:2", ":42\r\n"),
        ("c:3", "-MOVED 7 d:4\r\n"),
    ];
    let connector = TestConnector::new(servers);
    assert_eq!(
        read_length(&connector.create_client(&["a:1"])).await,
        Ok(Value::Int(42))
    );
    let error = read_length(&connector.create_client(&["c:3"]))
        .await
        .unwrap_err();
    assert_eq!(error.to_string(), "d:4 cannot be reached: not allowed");
}

#[tokio::test]
async fn redirects_without_end_are_an_error_of_the_last_server() {
    let connector = TestConnector::new([("a:1", "-MOVED 7 b:2\r\n"), ("b:2", "-MOVED 7 a:1\r\n")]);
    let error = read_length(&connector.create_client(&["a:1"]))
        .await
        .unwrap_err();
    assert_eq!(
        error.to_string(),
        "a:1 answered: the cluster redirects without end"
    );
}

#[tokio::test(start_paused = true)]
async fn another_server_is_asked_if_one_is_silent_or_cannot_serve_its_keys() {
    for answer in [
        "",
        "-CLUSTERDOWN The cluster is down\r\n",
        "-LOADING Redis is loading the dataset in memory\r\n",
        "-MASTERDOWN Link with MASTER is down\r\n",
    ] {
        let connector = TestConnector::new([("a:1", answer), ("b:2", ":42\r\n")]);
        let client = connector.create_client(&["a:1", "b:2"]);
        assert_eq!(read_length(&client).await, Ok(Value::Int(42)), "{answer}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_server_that_failed_is_not_asked_first_again() {
    let connector = TestConnector::new([
        ("a:1", "-MOVED 7 b:2\r\n"),
        ("b:2", ":42\r\n"),
        ("c:3", ":43\r\n"),
    ]);
    let client = connector.create_client(&["a:1"]);
    assert_eq!(read_length(&client).await, Ok(Value::Int(42)));
    connector.set_answer("b:2", "");
    assert!(read_length(&client).await.is_err());
    connector.set_answer("a:1", "-MOVED 7 c:3\r\n");
    let began = Instant::now();
    assert_eq!(read_length(&client).await, Ok(Value::Int(43)));
    assert!(
        began.elapsed() < SERVER_TIMEOUT,
        "the silent server was asked again"
    );
}

/// Creates the connector of a source with this URL and the setting `username`.
fn create_connector(url: &str, username: Option<&str>, owner: SourceOwner) -> SourceConnector {
    let settings = username
        .map(|name| ("username".to_owned(), name.to_owned()))
        .into_iter()
        .collect();
    let (name, credentials, shared_with) = Default::default();
    let definition = SourceDefinition {
        name,
        source_type: "redis",
        settings,
        credentials,
        shared_with,
    };
    let settings = SourceSettings::new(definition, owner, &Connections::new(None, "marea"));
    SourceConnector::new(settings, &Url::parse(url).unwrap(), SERVER_TIMEOUT).unwrap()
}

#[tokio::test]
async fn the_url_may_name_the_user() {
    for (url, username, expected) in [
        ("redis://r%40der@a", None, Some("r@der")),
        ("redis://reader@a", Some("writer"), Some("writer")),
        ("redis://a", None, None),
    ] {
        let login = create_connector(url, username, SourceOwner::Administrator)
            .read_login()
            .await
            .unwrap();
        assert_eq!(login.username.as_deref(), expected, "{url}");
    }
}

#[tokio::test]
async fn a_tenants_source_refuses_a_connection_to_loopback() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = Address::parse(&listener.local_addr().unwrap().to_string()).unwrap();
    let connect = async |owner: SourceOwner| {
        let connector = create_connector("redis://a", None, owner);
        connector
            .open_socket(&address)
            .await
            .map(drop)
            .map_err(|error| error.to_string())
    };
    let error = connect(SourceOwner::Tenant {
        namespace: "shop".to_owned(),
    })
    .await
    .unwrap_err();
    assert!(error.starts_with("`127.0.0.1` is a loopback"), "{error}");
    assert_eq!(connect(SourceOwner::Administrator).await, Ok(()));
}
