//! The fuzz target for the table of running pods.

use super::*;

/// A pod is skipped only if its own cell says that all containers are ready.
#[test]
fn table() {
    let seeds = [r#"{"metadata":{"continue":""},"columnDefinitions":[{"name":"Node"},{"name":"READY"}],
        "rows":[{"cells":["node-1","2/2",0]},{"cells":["<none>","0/1"]},{"cells":[]}]}"#];
    fuzzing::bytes(&seeds, |json| {
        let (table, reference) = (parse::<Table>(json).ok()?, parse::<Value>(json).ok()?);
        let ready = table.column("Ready")?;
        assert_eq!(reference["columnDefinitions"][ready]["name"].as_str()?.to_ascii_lowercase(), "ready");

        for (index, row) in table.rows?.iter().enumerate().filter(|(_, row)| row.text(ready).is_some_and(is_all_ready))
        {
            let cell = reference["rows"][index]["cells"][ready].as_str()?;
            let count = &cell[..cell.len() / 2];
            assert_eq!(row.text(ready), Some(format!("{count}/{count}").as_str()));
        }

        Some(())
    });
}
