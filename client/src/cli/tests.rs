//! Tests of the command line.

use domain::ids::NodeId;
use util::output::EXIT_USAGE;

use super::*;

fn read(args: &[&str]) -> Result<Cli, clap::Error> {
    Cli::read(std::iter::once("kubernetes-vault").chain(args.iter().copied()).map(OsString::from))
}

#[test]
fn definition_is_sound() {
    Cli::command().debug_assert();
}

#[test]
fn lint_has_its_own_help() {
    let help = read(&["lint", "--help"]).unwrap_err().to_string();
    assert!(["Examples:", "--namespace", "1  there is an error"].iter().all(|words| help.contains(words)), "{help}");
    assert!(!["controller", "--config", "--log-"].iter().any(|word| help.contains(word)), "{help}");

    for args in
        [["lint", "-n=a", "--config=b", "--log-level=info"], ["-n=a", "--config=b", "lint", "--log-format=json"]]
    {
        assert_eq!(read(&args).unwrap().namespace.as_deref(), Some("a"));
    }
}

#[test]
fn no_argument_runs_with_defaults() {
    let cli = read(&[]).unwrap();
    assert_eq!(cli.source(None).to_string(), "kubernetes-vault.yml");
    assert_eq!((cli.log_level, cli.log_format, cli.command), (None, None, None));
}

#[test]
fn one_dash_and_two_mean_the_same() {
    for args in [
        ["--config", "/a.yml", "--log-level", "error"].as_slice(),
        &["-config", "/a.yml", "-log-level", "error"],
        &["--config=/a.yml", "--log-level=error"],
        &["-config=/a.yml", "-log-level=error"],
    ] {
        let cli = read(args).unwrap();
        assert_eq!(cli.config, Some("/a.yml".into()), "{args:?}");
        assert_eq!(cli.log_level, Some(Level::Error), "{args:?}");
    }

    assert_eq!(read(&["--config=-config"]).unwrap().config, Some("-config".into()));
    assert_eq!(read(&["-log-format=json"]).unwrap().log_format, Some(Format::Json));
}

/// Arguments of the Go version's entry point.
#[test]
fn entry_point_accepts_the_go_versions_arguments() {
    let entered = |args: &[&str]| {
        let all = std::iter::once("/usr/local/bin/docker-entrypoint.sh").chain(args.iter().copied());
        Cli::read(all.map(OsString::from))
    };

    for args in [[].as_slice(), &["kubernetes-vault"], &["--log-level=error"], &["/bin/kubernetes-vault", "run"]] {
        let cli = entered(args).unwrap();
        assert_eq!(cli.source(None).to_string(), "/kubernetes-vault/kubernetes-vault.yml", "{args:?}");
        assert_eq!(cli.source(Some("vault: {}".into())).to_string(), "$KUBERNETES_VAULT_LOCAL_CONFIG");
    }

    for args in [["-config=/a.yml"].as_slice(), &["kubernetes-vault", "--config", "/a.yml"]] {
        assert_eq!(entered(args).unwrap().source(Some("vault: {}".into())).to_string(), "/a.yml", "{args:?}");
    }

    let version = entered(&["kubernetes-vault", "version"]).unwrap().command;
    assert_eq!(version, Some(Command::Version { output: Output::Text }));
    // There is no shell in the image.
    assert_eq!(entered(&["sh"]).unwrap_err().exit_code(), i32::from(EXIT_USAGE));
    assert!(entered(&["--help"]).unwrap_err().to_string().contains("Usage: kubernetes-vault"));
}

#[test]
fn invalid_names_are_rejected_with_a_list() {
    for (name, level) in Level::ALL {
        assert_eq!(read(&["--log-level", name]).unwrap().log_level, Some(level));
    }

    for args in [
        ["--log-level=ERROR", "--log-format=Json", "version", "--output=JSON"].as_slice(),
        &["explain", "POD", "a/b"],
        &["manifests", "Quick-Start"],
    ] {
        assert!(read(args).is_ok(), "any letter case: {args:?}");
    }

    let error = read(&["--log-level", "loud"]).unwrap_err();
    assert_eq!(error.exit_code(), i32::from(EXIT_USAGE));

    for (name, _) in Level::ALL {
        assert!(error.to_string().contains(name), "{error}");
    }

    let error = read(&["--log-format", "xml"]).unwrap_err().to_string();
    assert!(error.contains("text") && error.contains("json"), "{error}");
}

#[test]
fn usage_errors_exit_2_and_help_exits_0() {
    for args in [["--nope"].as_slice(), &["nope"], &["--config"], &["-c", "x"]] {
        assert_eq!(read(args).unwrap_err().exit_code(), i32::from(EXIT_USAGE), "{args:?}");
    }
    assert_eq!(read(&["--help"]).unwrap_err().exit_code(), 0);
}

#[test]
fn status_and_recover() {
    let command = |args: &[&str]| match read(args).unwrap().command {
        Some(Command::InPod(command)) => command,
        other => panic!("{other:?}"),
    };
    assert_eq!(command(&["status"]), InPod::Status { output: Output::Text });
    assert_eq!(command(&["status", "--output", "json"]), InPod::Status { output: Output::Json });
    assert_eq!(command(&["recover"]), InPod::Recover { yes: false, lost: vec![], output: Output::Text });
    assert_eq!(
        command(&["recover", "--yes", "--output=json"]),
        InPod::Recover { yes: true, lost: vec![], output: Output::Json }
    );

    let (one, other) = (NodeId(0xa1b2_c3d4_e5f6_0718), NodeId(5));
    assert_eq!(
        command(&["recover", "--yes", "--lost", &one.to_string(), "--lost", &other.to_string()]),
        InPod::Recover { yes: true, lost: vec![one, other], output: Output::Text }
    );
    assert!(read(&["recover", "--lost=a1b2c3d4"]).unwrap_err().to_string().contains("16 hexadecimal digits"));

    let cli = read(&["status", "-config=/a.yml"]).unwrap();
    assert_eq!(cli.config, Some("/a.yml".into()));

    for args in [["status", "--yes"], ["status", "--output=xml"], ["recover", "now"], ["recover", "--yes=maybe"]] {
        assert_eq!(read(&args).unwrap_err().exit_code(), i32::from(EXIT_USAGE), "{args:?}");
    }
}

#[test]
fn explain_accepts_the_forms_of_kubectl() {
    let pod = |line: &str| {
        let cli = read(&line.split(' ').collect::<Vec<_>>()).unwrap();
        let Some(Command::InPod(InPod::Explain { pod, .. })) = cli.command else { panic!("{line}") };
        pod.resolve(cli.namespace.as_deref()).map(|pod| pod.to_string())
    };

    for line in [
        "explain pod team-a/web-0",
        "explain POD team-a/web-0 -n team-a",
        "explain pod web-0 -n team-a -o json",
        "explain pod/web-0 --namespace=team-a -ojson",
        "-n team-a explain po web-0",
        "explain -nteam-a pods web-0 -o=json",
    ] {
        assert_eq!(pod(line).as_deref(), Ok("team-a/web-0"), "{line}");
    }

    for line in ["explain pod web-0", "explain node a/b", "explain pod", "explain a/b", "explain pod/a b -n c"] {
        assert_eq!(pod(line), Err(PodArgumentError::Usage), "{line}");
    }

    assert_eq!(pod("explain pod a/b -n c"), Err(PodArgumentError::TwoNamespaces));
    assert!(matches!(pod("explain pod a/b,c"), Err(PodArgumentError::Name(_))));
    assert!(read(&["explain"]).is_err() && read(&["explain", "pod", "b", "-n", "../a"]).is_err());
}

#[test]
fn short_flags_of_kubectl_work() {
    for command in ["version", "check", "status", "recover"] {
        let (short, long) = (read(&[command, "-o", "json"]), read(&[command, "--output=json"]));
        assert_eq!(short.unwrap(), long.unwrap());
    }

    for flag in ["--version", "-V"] {
        assert_eq!(read(&[flag]).unwrap().command, read(&["version"]).unwrap().command);
    }

    let Some(Command::Manifests(flags)) = read(&["-n", "a", "manifests"]).unwrap().command else { panic!() };
    assert_eq!(flags.namespace.as_deref(), Some("a"));
    assert!(read(&["-n", "a"]).is_err() && read(&["run", "-n", "a"]).is_err());
}

#[test]
fn run_and_check_reject_other_flags() {
    assert_eq!(read(&["run", "--config=/a.yml"]).unwrap().command, Some(Command::Run));

    let flags = Box::<check::Flags>::default();
    assert_eq!(read(&["check"]).unwrap().command, Some(Command::Check { flags: flags.clone(), output: Output::Text }));

    let all = read(&["check", "--all-pods", "--output=json"]).unwrap().command;
    assert_eq!(
        all,
        Some(Command::Check { flags: Box::new(check::Flags { all_pods: true, ..*flags }), output: Output::Json })
    );

    for flags in [
        ["--approle=../x", "-A"],
        ["--service-account=a", "-A"],
        ["--bindings=a", "-A"],
        ["--injection", "-A"],
        ["--context=a", "-A"],
    ] {
        assert!(read(&["check", flags[0], flags[1]]).is_err(), "{flags:?}");
    }

    assert!(read(&["check", "--fix"]).is_err() && read(&["run", "--output=json"]).is_err());
}

#[test]
fn manifests_take_a_case_and_flags() {
    let read_flags = |args: &[&str]| match read(args).unwrap().command {
        Some(Command::Manifests(flags)) => *flags,
        other => panic!("{args:?}: {other:?}"),
    };
    assert_eq!(read_flags(&["manifests"]), manifests::Flags::default());

    let flags =
        read_flags(&["manifests", "production", "--image", "controller=a:1", "--image=init=b:1", "--replicas=5"]);
    assert_eq!((flags.profile, flags.replicas), (Some(manifests::Profile::Production), Some(5)));
    assert_eq!(flags.images, ["controller=a:1", "init=b:1"]);

    for args in [["manifests", "nope"], ["manifests", "--replicas=x"], ["manifests", "--mode=nope"]] {
        assert_eq!(read(&args).unwrap_err().exit_code(), i32::from(EXIT_USAGE), "{args:?}");
    }
}

#[test]
fn each_help_wraps_and_has_an_example_that_parses() {
    let mut program = Cli::command().term_width(80);
    program.build();

    for command in program.get_subcommands().filter(|one| one.get_name() != "help") {
        let name = command.get_name();
        let help = command.clone().render_long_help().to_string();
        assert!(help.contains("Exit codes:\n  0  "), "{help}");
        assert!(help.lines().all(|line| line.chars().count() <= 80), "{help}");

        let examples = help.split_once("\nExample").unwrap_or_else(|| panic!("{help}")).1.replace("\\\n", "");
        let examples: Vec<&str> = examples.split(&format!("{NAME} {name}")).skip(1).collect();
        assert!(!examples.is_empty(), "{help}");

        for example in examples {
            let words = example.split(['\n', '|', '>', '<', ')']).next().unwrap().split_whitespace();
            assert!(read(&Vec::from_iter([name].into_iter().chain(words))).is_ok(), "{name}{example}");
        }
    }
}

#[test]
fn link_for_kubectl_runs_secrets() {
    let linked = |args: &[&str]| Cli::read(["/bin/kubectl-vault_secrets"].iter().chain(args).map(OsString::from));

    assert_eq!(
        linked(&["-n", "a", "kv/b", "--prove"]).unwrap(),
        read(&["secrets", "-n", "a", "kv/b", "--prove"]).unwrap()
    );
    assert_eq!(linked(&[]).unwrap(), read(&["secrets"]).unwrap());
    assert_eq!(linked(&["--version"]).unwrap(), read(&["--version"]).unwrap());
}

#[test]
fn version() {
    let text = Some(Command::Version { output: Output::Text });
    assert_eq!(read(&["version"]).unwrap().command, text);
    assert_eq!(read(&["-log-level=error", "version"]).unwrap().command, text);
}

#[test]
fn commands_without_a_configuration_hide_its_options() {
    for command in ["version", "manifests"] {
        let help = Cli::try_parse_from([NAME, command, "--help"]).unwrap_err().to_string();
        assert!(
            !help.contains("--config <") && !help.contains("--log-level") && !help.contains("controller: it"),
            "{help}"
        );
    }

    let cli = Cli::try_parse_from([NAME, "version", "--config", "a", "--log-level", "info", "-n", "shop"]).unwrap();
    assert_eq!(cli.command, Some(Command::Version { output: Output::Text }));
}

#[test]
fn watch_takes_only_names_of_namespaces() {
    let parse = |more: &[&str]| Cli::try_parse_from([&[NAME, "watch", "--listen=:0"], more].concat()).map(drop);

    for valid in [&["-n", "shop, blog"][..], &["--namespaces=shop", "-n", "blog"], &["-n", "shop", "-A"]] {
        assert!(parse(valid).is_ok(), "{valid:?}");
    }
    for invalid in ["Shop", "shop,", "shop/pods"] {
        assert!(parse(&["-n", invalid]).unwrap_err().to_string().contains("lower-case letters"), "{invalid}");
    }
}

#[test]
fn watch_takes_the_namespace_from_before_the_command() {
    let command = |args: [&str; 5]| Cli::try_parse_from(args).unwrap().command;

    assert_eq!(
        command([NAME, "-n", "shop", "watch", "--listen=:0"]),
        command([NAME, "watch", "--listen=:0", "-n", "shop"])
    );
}
