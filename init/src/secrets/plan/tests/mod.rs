//! From the lines and the mounted objects to the content of the volumes.

mod check;
mod empty;
pub(crate) mod lines;
mod parsers;
mod resolve;
mod secrets;

use tempfile::TempDir;

/// A container that mounts all keys of `secret/a`.
const MOUNTED: &str = "secret/a required volume v 420\ncontainer app\nmount v";

/// A value for each path `KIND/NAME/KEY`.
type Contents<'a> = &'a [(&'a str, &'a [u8])];

struct Mounted(TempDir);

impl Mounted {
    fn new(contents: Contents<'_>) -> Self {
        let directory = tempfile::tempdir().unwrap();
        for (path, value) in contents {
            let path = directory.path().join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, value).unwrap();
        }

        Self(directory)
    }

    fn get<'a>(&'a self, variables: &'a [(&str, &str)]) -> impl Fn(&str) -> Option<String> {
        move |name| match name {
            "POD_OBJECTS_PATH" => Some(self.0.path().display().to_string()),
            _ => variables.iter().find(|(other, _)| *other == name).map(|(_, value)| (*value).to_owned()),
        }
    }
}
