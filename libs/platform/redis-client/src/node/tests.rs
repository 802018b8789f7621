use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};

use super::*;

/// Connector to a server of the test, which answers `OK` to each command.
struct TestConnector {
    /// Passwords of the next connections; the last comes first.
    passwords: Mutex<Vec<&'static str>>,
    received: Arc<Mutex<String>>,
}

#[async_trait::async_trait]
impl Connector for TestConnector {
    async fn open_socket(&self, _address: &Address) -> std::io::Result<Box<dyn Socket>> {
        let (client, mut server) = duplex(1024);
        let received = self.received.clone();
        tokio::spawn(async move {
            let mut bytes = [0; 1024];
            while let Ok(length @ 1..) = server.read(&mut bytes).await {
                received
                    .lock()
                    .push_str(&String::from_utf8_lossy(&bytes[..length]));
                server
                    .write_all(b"+OK\r\n")
                    .await
                    .expect("the client waits for the answer");
            }
        });
        Ok(Box::new(client))
    }

    async fn read_login(&self) -> Result<Login, String> {
        let password = self.passwords.lock().pop().ok_or("the file is empty")?;
        Ok(Login {
            password: Some(password.to_owned()),
            ..Login::default()
        })
    }
}

#[tokio::test]
async fn each_connection_logs_in_with_the_current_password() {
    let received = Arc::<Mutex<String>>::default();
    let passwords = Mutex::new(vec!["second", "first"]);
    let connector: Arc<dyn Connector> = Arc::new(TestConnector {
        passwords,
        received: received.clone(),
    });
    let connect = || {
        let address = Address {
            host: "redis".to_owned(),
            port: 6379,
        };
        Node::new(address, connector.clone(), Duration::from_secs(60))
    };
    for password in ["first", "second"] {
        let answer = connect()
            .send(&redis::cmd("PING"), false)
            .await
            .expect("an answer");
        assert_eq!(answer, Value::Okay);
        let commands = std::mem::take(&mut *received.lock());
        assert_eq!(
            commands,
            format!(
                "*2\r\n$4\r\nAUTH\r\n${}\r\n{password}\r\n*1\r\n$4\r\nPING\r\n",
                password.len()
            )
        );
    }
    let error = connect()
        .send(&redis::cmd("PING"), false)
        .await
        .expect_err("no password");
    assert_eq!(
        error.to_string(),
        "cannot log in to redis:6379: the file is empty"
    );
    assert_eq!(*received.lock(), "");
}
