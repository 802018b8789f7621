//! Lists the objects of a bucket.

use object_store::{
    list::{PaginatedListOptions, PaginatedListResult, PaginatedListStore as _},
    path::Path,
};
use piece_engine::sources::ObjectLister;
use pieces::{PieceList, Result, sources::BucketAddress};

use crate::{
    Bucket,
    attempts::Attempts,
    errors::{Reach, explain_error},
    read_version,
};

/// Marks a request whose response is a page of a listing.
#[derive(Clone)]
pub(crate) struct ListRequest;

/// The keys of a page that cannot be the names of files.
#[derive(Clone, Default)]
pub(crate) struct OddKeys(Vec<String>);

/// Removes the marks of folders from a page, and the keys that `object_store` would change, or refuse with the whole
/// page.
pub(crate) fn take_odd_keys(page: &str) -> (String, OddKeys) {
    let mut parts = page.split("<Contents>");
    let mut kept = parts.next().unwrap_or_default().to_owned();
    let mut odd = OddKeys::default();

    for part in parts {
        let (entry, rest) = part.split_once("</Contents>").unwrap_or((part, ""));
        let escaped = entry
            .split_once("<Key>")
            .and_then(|(_, key)| key.split_once("</Key>"))
            .unwrap_or_default()
            .0;
        let key = quick_xml::escape::unescape(escaped).ok();

        match key.as_deref() {
            Some(key) if Path::parse(key).is_ok_and(|path| path.as_ref() == key) => {
                kept.extend(["<Contents>", entry, "</Contents>"])
            }
            Some(key) if key.ends_with('/') && entry.contains("<Size>0</Size>") => {}
            key => odd.0.push(key.unwrap_or(escaped).to_owned()),
        }
        kept.push_str(rest);
    }

    (kept, odd)
}

impl Bucket {
    /// Lists one piece per object, in the order of their keys. Objects below `save` are left out.
    pub fn list_pieces(&self, save: Option<&BucketAddress>) -> Result<PieceList> {
        let mut lister = ObjectLister::new(&self.address, save)?;
        for prefix in self.address.list_prefixes() {
            if lister.is_empty() {
                self.list_prefix(&prefix, &mut lister)?;
            }
        }
        lister.finish()
    }

    /// Fails if no file can be saved here, as far as that shows without a write.
    pub fn check_saving(&self) -> Result<()> {
        let fault = self.runtime.block_on(self.find_fault());
        fault.map_or(Ok(()), |error| Err(self.refuse("save in", &error)))
    }

    /// Returns an error that all requests for this bucket would get. A key need not have the permission to list.
    pub(crate) async fn find_fault(&self) -> Option<object_store::Error> {
        let options = PaginatedListOptions {
            max_keys: Some(1),
            ..PaginatedListOptions::default()
        };
        let error = self
            .read_page(&self.address.to_folder(), options)
            .await
            .err()?;
        (explain_error(&error, self).reach != Reach::Request).then_some(error)
    }

    fn list_prefix(&self, prefix: &str, lister: &mut ObjectLister<'_>) -> Result<()> {
        let mut page_token = None;
        loop {
            let options = PaginatedListOptions {
                page_token,
                ..PaginatedListOptions::default()
            };
            let page = self.runtime.block_on(self.read_page(prefix, options));
            let page = page.map_err(|error| self.refuse("list", &error))?;

            page.result
                .extensions
                .get()
                .into_iter()
                .flat_map(|OddKeys(keys)| keys)
                .for_each(|key| lister.add_odd(key));
            for object in &page.result.objects {
                if !lister.add(object.location.as_ref(), read_version(object))? {
                    return Ok(());
                }
            }

            page_token = page.page_token;
            if page_token.is_none() {
                return Ok(());
            }
        }
    }

    async fn read_page(
        &self,
        prefix: &str,
        mut options: PaginatedListOptions,
    ) -> object_store::Result<PaginatedListResult> {
        options.extensions.insert(ListRequest);
        Attempts::new()
            .repeat(self, || {
                self.store.list_paginated(Some(prefix), options.clone())
            })
            .await
    }
}

#[cfg(test)]
mod tests;
