//! Reads the variables and files of a pod's container from ConfigMaps and Secrets, as a kubelet does.

use std::{collections::BTreeMap, fmt::Display, net::Ipv4Addr, path::Path};

use k8s_openapi::api::core::v1::{ConfigMap, Container, EnvFromSource, EnvVar, Pod, Secret};
use kube::{Api, Client, ResourceExt as _};

/// A container, and the folder that replaces its file system.
#[derive(Debug, Clone, Copy)]
pub(super) struct ContainerFiles<'a> {
    /// The container's pod.
    pub pod: &'a Pod,
    /// The container.
    pub container: &'a Container,
    /// Folder that contains the mounted folders.
    pub folder: &'a Path,
}

impl ContainerFiles<'_> {
    /// Creates the mounted folders, with the files of ConfigMaps.
    ///
    /// # Errors
    /// If the API server does not answer, or the folder cannot be written.
    pub async fn write(&self, client: &Client) -> Result<(), String> {
        for mount in self.container.volume_mounts.iter().flatten() {
            let here = self.folder.join(mount.mount_path.trim_start_matches('/'));
            std::fs::create_dir_all(&here).map_err(to_text)?;
            for (name, content) in self.read_volume(client, &mount.name).await? {
                std::fs::write(here.join(name), content).map_err(to_text)?;
            }
        }
        Ok(())
    }

    /// Returns the files of a ConfigMap's volume; none for other volumes and missing ConfigMaps.
    async fn read_volume(
        &self,
        client: &Client,
        name: &str,
    ) -> Result<BTreeMap<String, Vec<u8>>, String> {
        let mut volumes = self
            .pod
            .spec
            .iter()
            .flat_map(|spec| spec.volumes.iter().flatten());
        let Some(source) = volumes
            .find(|volume| volume.name == name)
            .and_then(|volume| volume.config_map.as_ref())
        else {
            return Ok(BTreeMap::new());
        };

        let maps: Api<ConfigMap> = Api::namespaced(client.clone(), &self.namespace());
        let map = maps
            .get_opt(&source.name)
            .await
            .map_err(to_text)?
            .unwrap_or_default();

        let texts = map
            .data
            .unwrap_or_default()
            .into_iter()
            .map(|(name, text)| (name, text.into_bytes()));
        Ok(texts
            .chain(
                map.binary_data
                    .unwrap_or_default()
                    .into_iter()
                    .map(|(name, bytes)| (name, bytes.0)),
            )
            .collect())
    }

    /// Returns the container's variables; a later one replaces an earlier one of the same name. Paths of mounted
    /// folders are replaced by paths in the folder. `address` is the address of the pod.
    ///
    /// # Errors
    /// If a ConfigMap, Secret or key is missing that is not optional, or the API server does not answer.
    pub async fn read_variables(
        &self,
        client: &Client,
        address: Ipv4Addr,
    ) -> Result<Vec<(String, String)>, String> {
        let mut variables = vec![];
        for source in self.container.env_from.iter().flatten() {
            variables.extend(self.read_source(client, source).await?);
        }
        for variable in self.container.env.iter().flatten() {
            if let Some(value) = self.read_value(client, variable, address).await? {
                let value = expand(value, &variables);
                variables.push((variable.name.clone(), value));
            }
        }
        for (_, value) in &mut variables {
            *value = self.replace_mount(value);
        }
        Ok(variables)
    }

    /// Replaces the path of a mounted folder at the start of a text.
    pub fn replace_mount(&self, text: &str) -> String {
        let mounts = self.container.volume_mounts.iter().flatten();
        let mount = mounts
            .map(|mount| &*mount.mount_path)
            .find(|path| text.starts_with(path));
        let Some(path) = mount else {
            return text.to_owned();
        };
        let local_path = self.folder.join(path.trim_start_matches('/'));
        text.replacen(path, &local_path.to_string_lossy(), 1)
    }

    /// Returns the variables of an item of `envFrom`.
    async fn read_source(
        &self,
        client: &Client,
        source: &EnvFromSource,
    ) -> Result<BTreeMap<String, String>, String> {
        if let Some(reference) = &source.config_map_ref {
            let maps: Api<ConfigMap> = Api::namespaced(client.clone(), &self.namespace());
            let map = maps.get_opt(&reference.name).await.map_err(to_text)?;
            check(map.is_some() || reference.optional == Some(true), || {
                format!("no ConfigMap {}", reference.name)
            })?;
            return Ok(map.and_then(|map| map.data).unwrap_or_default());
        }

        let Some(reference) = &source.secret_ref else {
            return Ok(BTreeMap::new());
        };

        let data = self.read_secret(client, &reference.name).await?;
        check(data.is_some() || reference.optional == Some(true), || {
            format!("no Secret {}", reference.name)
        })?;
        Ok(data.unwrap_or_default())
    }

    async fn read_value(
        &self,
        client: &Client,
        variable: &EnvVar,
        address: Ipv4Addr,
    ) -> Result<Option<String>, String> {
        let source = variable.value_from.as_ref();
        match source
            .and_then(|from| from.field_ref.as_ref())
            .map(|field| &*field.field_path)
        {
            Some("status.podIP") => return Ok(Some(address.to_string())),
            Some("metadata.name") => return Ok(Some(self.pod.name_any())),
            _ => {}
        }

        let Some(reference) = source.and_then(|from| from.secret_key_ref.as_ref()) else {
            return Ok(variable.value.clone());
        };

        let data = self.read_secret(client, &reference.name).await?;
        let value = data.and_then(|mut data| data.remove(&reference.key));
        check(value.is_some() || reference.optional == Some(true), || {
            format!("no {} in {}", reference.key, reference.name)
        })?;
        Ok(value)
    }

    async fn read_secret(
        &self,
        client: &Client,
        name: &str,
    ) -> Result<Option<BTreeMap<String, String>>, String> {
        let secrets: Api<Secret> = Api::namespaced(client.clone(), &self.namespace());
        let Some(secret) = secrets.get_opt(name).await.map_err(to_text)? else {
            return Ok(None);
        };
        let values = secret.data.unwrap_or_default().into_iter();
        Ok(Some(
            values
                .map(|(key, value)| (key, String::from_utf8_lossy(&value.0).into_owned()))
                .collect(),
        ))
    }

    fn namespace(&self) -> String {
        self.pod.namespace().unwrap_or_default()
    }
}

/// Replaces `$(NAME)` by the values of earlier variables.
pub(super) fn expand(text: String, variables: &[(String, String)]) -> String {
    variables.iter().fold(text, |text, (name, value)| {
        text.replace(&format!("$({name})"), value)
    })
}

fn check(condition: bool, message: impl FnOnce() -> String) -> Result<(), String> {
    if condition { Ok(()) } else { Err(message()) }
}

fn to_text(error: impl Display) -> String {
    error.to_string()
}
