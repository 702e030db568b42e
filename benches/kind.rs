//! Sizes of the shipped images, and measurements on a real kubelet from `make e2e-kind` and `make kind-smoke`.

use anyhow::{Context as _, Result};
use serde_json::Value;
use support::paths::target_directory;

use crate::helpers::report::{Report, Target};

const ROWS: [&str; 2] = ["kind_pod_start_p50_ms", "kind_init_p50_ms"];
/// Row, image, and its limit in MiB, as in nix/checks.nix.
const IMAGES: [(&str, &str, f64); 2] =
    [("image_init_mib", "init.tar", 6.0), ("image_controller_mib", "controller.tar", 40.0)];

/// Adds the image sizes after `make images`; otherwise a note.
pub(crate) fn images(report: &mut Report) {
    for (name, file, most) in IMAGES {
        match std::fs::metadata(target_directory().join("images").join(file)) {
            Ok(image) => report.row(name, image.len() as f64 / f64::from(1 << 20), "MiB", Target::AtMost(most), ""),
            Err(_) => report.note(format!("no {name}: `make images` makes {file}")),
        }
    }
}

/// Adds the results of the last run on kind, or a note if there was none.
pub(crate) fn take_over(report: &mut Report) -> Result<()> {
    let path = target_directory().join("bench-kind.json");
    let Ok(text) = std::fs::read_to_string(&path) else {
        report
            .note("no rows of kind: `make kind-smoke` measures them, on a machine with a container engine".to_owned());
        return Ok(());
    };

    let rows: Vec<Value> = serde_json::from_str(&text).with_context(|| format!("cannot read {}", path.display()))?;
    for name in ROWS {
        let row = rows.iter().find(|row| row["name"] == name).with_context(|| format!("no {name}"))?;
        let number = |key: &str| row[key].as_f64().with_context(|| format!("{name} without {key}"));
        report.row(name, number("value")?, "ms", Target::AtMost(number("target")?), "");
    }

    report.note("the rows of kind are those of its last run".to_owned());
    Ok(())
}
