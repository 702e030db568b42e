//! Aligns the columns of a table for a terminal. The command `secrets` uses it too.

pub use crate::finding::printable;

/// A longer cell is printed whole, and does not widen the other rows.
const WIDTH_MAX: usize = 1_000;

/// All rows must have the same number of cells.
pub fn aligned(rows: &[Vec<String>]) -> String {
    let width =
        |column: usize| rows.iter().map(|row| row[column].chars().count().min(WIDTH_MAX)).max().unwrap_or_default();
    let widths: Vec<usize> = (0..rows.first().map_or(0, Vec::len)).map(width).collect();
    let mut text = String::new();
    for row in rows {
        let cells: Vec<String> = row.iter().zip(&widths).map(|(cell, width)| format!("{cell:width$}")).collect();
        text += printable(&cells.join("  ")).trim_end();
        text.push('\n');
    }

    text
}
