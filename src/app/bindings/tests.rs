use std::fs;
use std::path::Path;

use super::*;
use crate::metrics::Sample;
use delivery::clock::SystemClock;

const GOOD: &str = "bindings:\n  - {name: teams, approles: ['{namespace}.*'], namespaces: ['team-*']}\n";

/// The controller's bindings, their directory, and its log.
struct Running {
    directory: tempfile::TempDir,
    rules: RulesReceiver,
    metrics: Arc<Metrics>,
    log: tempfile::NamedTempFile,
    _logs: tracing::subscriber::DefaultGuard,
}

impl Running {
    fn start() -> Self {
        let log = tempfile::NamedTempFile::new().unwrap();
        let writer = log.reopen().unwrap();
        let subscriber = tracing_subscriber::fmt().with_writer(writer).with_ansi(false).finish();
        let logs = tracing::subscriber::set_default(subscriber);

        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join("teams.yaml"), GOOD).unwrap();

        let files = BindingFiles { path: directory.path().to_owned(), enforce: true };
        let metrics = Arc::new(Metrics::new(Arc::new(SystemClock)).unwrap());
        let ttl = WrappingTtl::default();
        let rules = start(&files, &ttl, &metrics, &Tasks::default()).unwrap();
        Self { directory, rules, metrics, log, _logs: logs }
    }

    /// Changes the files, and returns what the controller logs once it has read them.
    async fn change(&self, change: impl FnOnce(&Path)) -> String {
        let before = self.log().len();
        change(self.directory.path());
        tokio::time::sleep(2 * POLL_INTERVAL).await;
        self.log().split_off(before)
    }

    fn log(&self) -> String {
        fs::read_to_string(self.log.path()).unwrap()
    }

    fn is_failing(&self) -> bool {
        let body = String::from_utf8(self.metrics.encode(&Sample::default())).unwrap();
        body.lines().any(|line| line == "kubernetesvault_bindings_reload_failing 1")
    }
}

#[tokio::test(start_paused = true)]
async fn invalid_files_keep_the_old_bindings() {
    let mut running = Running::start();
    let second = GOOD.replace("teams", "more");
    for (content, cause) in [
        ("bindings:\n\t- name: a\n".to_owned(), "teams.yaml:2: is indented with a tab"),
        // Two files that a Windows editor saved, joined with `cat`.
        (format!("{GOOD}\u{feff}{second}"), "teams.yaml:3: has a hidden character (U+FEFF)"),
        (GOOD.replace("name: teams", "name: teams, name: more"), "teams.yaml:2: name is set twice"),
        (format!("{GOOD}{second}"), "teams.yaml:3: bindings is set twice"),
        (GOOD.replace("team-*", "~^team-"), "there are no regular expressions"),
        (GOOD.replace("team-*", "team-.*"), "there are no regular expressions"),
        (String::new(), "teams.yaml: has no key \"bindings\""),
        ("#".repeat(10 * 1024 * 1024), "teams.yaml: larger than 1048576 bytes"),
    ] {
        let log = running.change(|directory| fs::write(directory.join("teams.yaml"), &content).unwrap()).await;
        let shown = &content[..content.floor_char_boundary(200)];
        assert!(log.contains("WARN") && log.contains(cause), "{shown}\n{log}");
        assert!(log.contains("The previous bindings stay in use"), "{log}");
        assert!(!running.rules.has_changed().unwrap() && running.is_failing(), "{shown}");
    }

    let log = running.change(|directory| fs::write(directory.join("teams.yaml"), &second).unwrap()).await;
    assert!(log.contains("changed bindings are now in use"), "{log}");
    assert!(running.rules.has_changed().unwrap() && !running.is_failing());

    let Rules::Enforced(bindings) = &**running.rules.borrow_and_update() else { panic!("not enforced") };
    assert_eq!(bindings.names().collect::<Vec<_>>(), ["more"]);
}

#[tokio::test(start_paused = true)]
async fn warnings_are_logged_once_for_each_change() {
    let running = Running::start();
    let unlimited = GOOD.replace("}\n", ", secretID: {}}\n");
    let log = running.change(|directory| fs::write(directory.join("teams.yaml"), unlimited).unwrap()).await;
    assert!(log.contains("WARN") && log.contains("teams.yaml: the binding \"teams\" has an empty secretID"), "{log}");
    assert_eq!(running.change(|_| {}).await, "");
}

#[test]
fn invalid_files_are_parsed_only_after_a_change() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let files = BindingFiles { path: file.path().to_owned(), enforce: true };
    let mut loader = Loader { seen: files.read(), files, wrapping_ttl: WrappingTtl::default() };
    fs::write(file.path(), "[").unwrap();
    assert!(matches!(loader.load_changes(), Some(Err(_))));
    assert!(loader.load_changes().is_none());
}

#[tokio::test(start_paused = true)]
async fn deleted_files_keep_the_old_bindings() {
    let running = Running::start();
    let twice = running.change(|directory| fs::write(directory.join("more.yaml"), GOOD).unwrap()).await;
    assert!(twice.contains("teams.yaml:2: a binding has the name \"teams\", which more.yaml already uses"), "{twice}");

    let empty = running.change(|directory| {
        fs::remove_file(directory.join("more.yaml")).unwrap();
        fs::remove_file(directory.join("teams.yaml")).unwrap();
    });
    assert!(empty.await.contains("no bindings. Add a"));

    let gone = running.change(|directory| fs::remove_dir(directory).unwrap()).await;
    assert!(gone.contains("No such file") && gone.contains(&running.directory.path().display().to_string()), "{gone}");
    assert!(!running.rules.has_changed().unwrap() && running.is_failing());
}
