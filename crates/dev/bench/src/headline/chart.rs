//! Draws some rows of the headline table as an SVG bar chart. Each row has its own linear scale,
//! which starts at zero.

use super::table::{Figures, ROWS, Row, rounded};

/// In all of them, less is better.
const DRAWN: [Row; 6] =
    [Row::Start, Row::PeakMemory, Row::JsonCpu, Row::ProduceCpu, Row::ColdCpu, Row::DistantLatency];
const COLORS: [&str; 4] = ["#0b7285", "#3bc9db", "#868e96", "#ced4da"];
const COLUMNS: usize = 2;
const PANEL_WIDTH: usize = 420;
const PANEL_HEIGHT: usize = 127;
const MARGIN: usize = 15;
const HEAD_HEIGHT: usize = 55;
const NAME_WIDTH: usize = 125;
const BAR_WIDTH_MAX: f64 = 210.0;
const BAR_STEP: usize = 22;

pub(super) fn draw(figures: &Figures) -> String {
    let width = COLUMNS * PANEL_WIDTH + MARGIN;
    let height = HEAD_HEIGHT + DRAWN.len().div_ceil(COLUMNS) * PANEL_HEIGHT - MARGIN;
    let mut lines = vec![
        format!(r#"<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}""#),
        r#" font-family="sans-serif" font-size="12">"#.to_owned(),
        r#"<rect width="100%" height="100%" fill="white"/>"#.to_owned(),
        format!(r#"<text x="{MARGIN}" y="25">Medians of all runs. Shorter is better.</text>"#),
    ];
    let rows = ROWS.into_iter().filter(|(row, ..)| DRAWN.contains(row));
    for (at, (row, label, unit)) in rows.enumerate() {
        let (x, y) =
            (MARGIN + at % COLUMNS * PANEL_WIDTH, HEAD_HEIGHT + at / COLUMNS * PANEL_HEIGHT);
        lines.push(format!(r#"<text x="{x}" y="{y}" font-weight="bold">{label}</text>"#));
        let medians = figures.systems.iter().map(|system| Some(figures.range(system, row)?[1]));
        let largest = medians.clone().flatten().fold(f64::MIN_POSITIVE, f64::max);
        for (number, (system, median)) in figures.systems.iter().zip(medians).enumerate() {
            let Some(median) = median else { continue };
            let (left, top) = (x + NAME_WIDTH, y + 8 + number * BAR_STEP);
            let (bar, color) = ((median / largest * BAR_WIDTH_MAX).ceil() as usize, COLORS[number]);
            let (after, base) = (left + bar + 5, top + 12);
            lines.extend([
                format!(r#"<text x="{x}" y="{base}">{system}</text>"#),
                format!(r#"<rect x="{left}" y="{top}" width="{bar}" height="16" fill="{color}"/>"#),
                format!(r#"<text x="{after}" y="{base}">{} {unit}</text>"#, rounded(median)),
            ]);
        }
    }
    lines.join("\n") + "\n</svg>\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bars_are_proportional_and_what_was_not_measured_has_none() {
        let mut figures = Figures::new(vec!["one", "other", "absent"]);
        figures.add("one", Row::Start, 10.0);
        figures.add("other", Row::Start, 20.0);
        let chart = draw(&figures);
        assert!(chart.contains(r#"width="105""#) && chart.contains(r#"width="210""#), "{chart}");
        assert!(chart.contains(">10.0 ms<") && !chart.contains("absent"), "{chart}");
    }
}
