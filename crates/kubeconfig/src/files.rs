//! Finds, reads and merges the files of a kubeconfig.

use std::ffi::OsStr;
use std::path::Path;

use kube::config::{Kubeconfig, KubeconfigError};

use crate::Error;

pub(crate) fn find(file: Option<&Path>) -> Result<Kubeconfig, Error> {
    if let Some(file) = file {
        return read(file, "the file of --kubeconfig");
    }

    match std::env::var_os("KUBECONFIG") {
        Some(list) if !list.is_empty() => merged(&list),
        _ => read(&std::env::home_dir().ok_or(Error::NoFile)?.join(".kube/config"), "~/.kube/config"),
    }
}

/// kubectl skips a file of the list that does not exist, and kube would fail.
pub(crate) fn merged(list: &OsStr) -> Result<Kubeconfig, Error> {
    let paths: Vec<_> = std::env::split_paths(list).filter(|path| path.try_exists().unwrap_or(true)).collect();
    if paths.is_empty() {
        return Err(Error::NoFile);
    }

    let mut all = Kubeconfig::default();
    for path in paths {
        all = all.merge(read(&path, "a file of KUBECONFIG")?)?;
    }
    Ok(all)
}

fn read(path: &Path, setting: &str) -> Result<Kubeconfig, Error> {
    // A pipeline may pass the content of a kubeconfig as its path.
    let file = if path.exists() { path.display().to_string() } else { setting.to_owned() };

    let mut kubeconfig = Kubeconfig::read_from(path).map_err(|error| match error {
        KubeconfigError::ReadConfig(cause, _) => Error::Read(file, cause),
        KubeconfigError::Parse(cause) => match cause.location() {
            Some(location) => Error::Invalid(format!("line {} of {file}", location.line())),
            None => Error::Invalid(file),
        },
        other => other.into(),
    })?;

    // kubectl writes an empty string for "none", which must not hide the context of a later file.
    kubeconfig.current_context.take_if(|name| name.is_empty());

    // kube has turned an empty path into the directory of the kubeconfig.
    for user in kubeconfig.auth_infos.iter_mut().filter_map(|user| user.auth_info.as_mut()) {
        for field in [&mut user.token_file, &mut user.client_certificate, &mut user.client_key] {
            field.take_if(|file| Some(Path::new(file)) == path.parent());
        }
    }
    for cluster in kubeconfig.clusters.iter_mut().filter_map(|cluster| cluster.cluster.as_mut()) {
        cluster.certificate_authority.take_if(|file| Some(Path::new(file)) == path.parent());
    }

    Ok(kubeconfig)
}
