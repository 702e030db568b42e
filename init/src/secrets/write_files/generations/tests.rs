use std::fs::{self, Permissions};
use std::mem::MaybeUninit;
use std::os::fd::OwnedFd;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};

use rustix::fs::inotify::{self, CreateFlags, WatchFlags};

use super::*;

/// The modes of an `emptyDir` on disk, and in memory.
const MODES: [u32; 2] = [0o777, 0o1777];

struct Volume(tempfile::TempDir, fs::File);

impl Volume {
    fn new(mode: u32) -> Self {
        let directory = tempfile::tempdir().unwrap();
        fs::set_permissions(directory.path(), Permissions::from_mode(mode)).unwrap();
        let file = fs::File::open(directory.path()).unwrap();
        Self(directory, file)
    }

    fn generations(&self) -> Generations<'_> {
        Generations(self.1.as_fd())
    }

    fn prepare(&self, paths: &[&str], content: &str) -> String {
        let file = || File { mode: 0o440, content: content.as_bytes().to_vec().into() };
        let tree = paths.iter().map(|path| ((*path).to_owned(), file())).collect();
        self.generations().prepare(&tree, &self.generations().read().unwrap()).unwrap()
    }

    fn write(&self, paths: &[&str], content: &str) {
        self.generations().activate(&self.prepare(paths, content)).unwrap();
    }

    fn path(&self, path: &str) -> PathBuf {
        self.0.path().join(path)
    }

    fn read(&self, path: &str) -> String {
        fs::read_to_string(self.path(path)).unwrap()
    }

    fn open(&self, path: &str) -> fs::File {
        fs::File::open(self.path(path)).unwrap()
    }

    /// An update of `tls/` up to the moment when its files have changed.
    fn switch_tls(&self, generation: &str) {
        let directory = self.open("tls");
        let links = Links { volume: self.1.as_fd(), directory: directory.as_fd() };
        links.switch_together(self.open(&format!("{generation}/tls")).as_fd(), &["crt", "key"]).unwrap();
    }

    /// Without the random part of a generation.
    fn list(&self, path: &str) -> Vec<String> {
        let names = fs::read_dir(self.path(path)).unwrap().map(|entry| entry.unwrap().file_name());
        let mut names: Vec<_> =
            names.map(|name| name.to_str().unwrap().split('-').next().unwrap().to_owned()).collect();
        names.sort();
        names
    }
}

const PAIR: [&str; 2] = ["tls/crt", "tls/key"];

struct Watcher(OwnedFd);

impl Watcher {
    fn new(path: &Path, events: WatchFlags) -> Self {
        let watcher = inotify::init(CreateFlags::NONBLOCK).unwrap();
        inotify::add_watch(&watcher, path, events).unwrap();
        Self(watcher)
    }

    /// The file names of the events since the last call.
    fn names(&self) -> Vec<String> {
        let mut buffer = [MaybeUninit::uninit(); 4096];
        let mut events = inotify::Reader::new(&self.0, &mut buffer);
        let mut names = Vec::new();
        while let Ok(event) = events.next() {
            names.push(event.file_name().unwrap_or_default().to_str().unwrap().to_owned());
        }

        names
    }
}

#[test]
fn watcher_of_a_directory_notices_every_update() {
    for volume in MODES.map(Volume::new) {
        let paths = ["top", "tls/crt", "tls/key"];
        volume.write(&paths, "1");

        let [top, tls] = ["", "tls"].map(|path| Watcher::new(&volume.path(path), WatchFlags::MOVED_TO));
        for content in ["2", "3"] {
            volume.write(&paths, content);
            assert!(top.names().contains(&"top".to_owned()));
            // The files change in one step, and an event for each of them follows.
            assert_eq!(tls.names(), ["..data", "crt", "key", "..data", "crt", "key"]);
            assert_eq!(PAIR.map(|path| volume.read(path)), [content; 2]);
        }
    }
}

#[test]
fn watcher_of_a_file_notices_an_update() {
    for volume in MODES.map(Volume::new) {
        volume.write(&["top", "tls/crt"], "1");
        let watchers = ["top", "tls/crt"].map(|path| Watcher::new(&volume.path(path), WatchFlags::DELETE_SELF));
        volume.write(&["top", "tls/crt"], "2");
        assert!(watchers.iter().all(|watcher| !watcher.names().is_empty()));
    }
}

#[test]
fn unchanged_file_stays_the_same_file() {
    for volume in MODES.map(Volume::new) {
        volume.write(&["top", "tls/crt"], "1");
        let identity = |path| volume.path(path).metadata().map(|file| (file.ino(), file.modified().unwrap())).unwrap();
        let before = ["top", "tls/crt"].map(identity);
        let tls = Watcher::new(&volume.path("tls"), WatchFlags::MOVED_TO | WatchFlags::CREATE | WatchFlags::DELETE);
        volume.write(&["top", "tls/crt", "new"], "1");
        assert_eq!(["top", "tls/crt"].map(identity), before);
        assert_eq!(tls.names(), [""; 0]);
    }
}

/// A renamed directory has another parent, like one that is mounted with `subPath`.
#[test]
fn directory_needs_nothing_outside_of_it() {
    for volume in MODES.map(Volume::new) {
        let elsewhere = tempfile::tempdir().unwrap();
        let read_elsewhere = || {
            let mounted = elsewhere.path().join("tls");
            fs::rename(volume.path("tls"), &mounted).unwrap();
            let contents = ["crt", "key"].map(|name| fs::read_to_string(mounted.join(name)).unwrap());
            fs::rename(&mounted, volume.path("tls")).unwrap();
            contents
        };

        volume.write(&PAIR, "1");
        assert_eq!(read_elsewhere(), ["1"; 2]);

        volume.switch_tls(&volume.prepare(&PAIR, "2"));
        assert_eq!(read_elsewhere(), ["2"; 2]);
    }
}

#[test]
fn kill_during_the_update_of_a_directory_leaves_nothing() {
    for volume in MODES.map(Volume::new) {
        volume.write(&PAIR, "1");
        volume.switch_tls(&volume.prepare(&PAIR, "2"));
        volume.generations().repair().unwrap();
        assert_eq!(PAIR.map(|path| volume.read(path)), ["1"; 2]);
        assert_eq!(volume.list("tls"), ["crt", "key"]);

        volume.switch_tls(&volume.prepare(&PAIR, "2"));
        volume.generations().clear().unwrap();
        assert_eq!(volume.list(""), [""; 0]);
    }
}

#[test]
fn directories_of_43b6d7f_are_taken_over() {
    for (mode, link, target) in [(0o777, "tls", "..data/tls"), (0o1777, "tls/crt", "../..data/tls/crt")] {
        let volume = Volume::new(mode);
        symlink(volume.prepare(&["tls/crt"], "1"), volume.path(DATA)).unwrap();
        fs::create_dir_all(volume.path(link).parent().unwrap()).unwrap();
        symlink(target, volume.path(link)).unwrap();
        volume.generations().repair().unwrap();
        assert_eq!(volume.read("tls/crt"), "1");
        assert!(!volume.path(link).is_symlink());
    }
}

#[test]
fn new_generation_replaces_all_files() {
    for volume in MODES.map(Volume::new) {
        volume.write(&["a", "gone", "d/old", "d/e/f"], "1");
        let next = volume.prepare(&["a", "d/new", "d/e/f"], "2");
        assert_eq!([volume.read("a"), volume.read("d/e/f")], ["1", "1"]);

        volume.generations().activate(&next).unwrap();
        assert_eq!(["a", "d/new", "d/e/f", "..data/a"].map(|path| volume.read(path)), ["2"; 4]);
        assert_eq!(volume.list(""), ["..data", "..generation", "a", "d"]);
        assert_eq!(volume.list("d"), ["e", "new"]);
        assert_eq!(fs::read_link(volume.path("..data")).unwrap(), Path::new(&next));
        assert_eq!(volume.generations().read().unwrap().keys().collect::<Vec<_>>(), ["a", "d/e/f", "d/new"]);
    }
}

/// `fs.protected_symlinks` would keep other users from following them.
#[test]
fn sticky_directory_has_no_links_at_the_top() {
    let [plain, sticky] = MODES.map(Volume::new).map(|volume| {
        volume.write(&["a", "d/b"], "1");
        ["a", "d", "d/b"].map(|path| fs::read_link(volume.path(path)).ok())
    });
    assert_eq!(plain, [Some("..data/a".into()), None, None]);
    assert_eq!(sticky, [None, None, None]);
}

#[test]
fn directories_keep_the_setgid_bit_of_fs_group() {
    let volume = Volume::new(0o3777);
    volume.write(&["d/a"], "1");
    let modes = ["..data", "..data/d", "d", "d/a"].map(|path| volume.path(path).metadata().unwrap().mode() & 0o7777);
    assert_eq!(modes, [0o2755, 0o2755, 0o2755, 0o440]);
}

#[test]
fn repair_undoes_a_kill_between_two_renames() {
    let volume = Volume::new(0o1777);
    volume.write(&["crt", "key"], "1");

    let next = volume.prepare(&["crt", "key"], "2");
    volume.generations().top().hard_link(volume.open(&next).as_fd(), "crt").unwrap();
    assert_eq!([volume.read("crt"), volume.read("key")], ["2", "1"]);

    volume.generations().repair().unwrap();
    assert_eq!([volume.read("crt"), volume.read("key")], ["1", "1"]);
    assert_eq!(volume.list(""), ["..data", "..generation", "crt", "key"]);
}

#[test]
fn repair_finishes_after_the_switch() {
    for volume in MODES.map(Volume::new) {
        volume.write(&["d/old"], "1");
        let next = volume.prepare(&["d/new", "e"], "2");
        volume.generations().top().symlink(DATA, &next).unwrap();
        volume.generations().repair().unwrap();
        assert_eq!((volume.list("d"), volume.read("e")), (vec!["new".to_owned()], "2".to_owned()));

        let changed = || volume.0.path().metadata().map(|root| (root.mtime(), root.mtime_nsec())).unwrap();
        volume.1.set_modified(std::time::UNIX_EPOCH).unwrap();
        volume.generations().repair().unwrap();
        assert_eq!(changed(), (0, 0), "a second repair touches nothing");
    }
}

#[test]
fn clear_leaves_only_the_files_of_others() {
    for volume in MODES.map(Volume::new) {
        fs::create_dir_all(volume.path("theirs/x")).unwrap();
        volume.write(&["a", "d/e/f"], "1");
        assert!(volume.generations().activate(&volume.prepare(&["b", "theirs"], "2")).is_err());
        volume.generations().clear().unwrap();
        assert_eq!((volume.list(""), volume.list("theirs")), (vec!["theirs".to_owned()], vec!["x".to_owned()]));
    }
}

#[test]
fn links_of_another_container_are_not_followed() {
    let (volume, private) = (Volume::new(0o777), Volume::new(0o777));
    fs::write(private.path("token"), "private").unwrap();
    symlink(private.path(""), volume.path(DATA)).unwrap();
    assert!(volume.generations().read().unwrap().is_empty());

    volume.write(&["a"], "1");
    symlink(private.path(""), volume.path("..data/d")).unwrap();
    symlink(private.path(""), volume.path("..generation-link")).unwrap();
    assert!(volume.generations().read().is_err());
    volume.generations().clear().unwrap();
    assert_eq!((volume.list(""), private.read("token")), (vec![], "private".to_owned()));
}
