//! Turns a chart of a report into a picture for the guide.

/// The height of the legend, in the units of the chart.
const LEGEND_HEIGHT: usize = 240;

/// Joins the first chart of a report and its legend into one picture. The white background keeps it
/// readable on a dark page.
pub fn first_chart(report: &str) -> Option<String> {
    let chart = between(report, "<div class=\"chart\">", "</svg>")?;
    let (size, drawing) = chart.split_once("viewBox=\"0 0 ")?.1.split_once("\">")?;
    let (width, height) = size.split_once(' ')?;
    let height = height.parse::<usize>().ok()? + LEGEND_HEIGHT;
    let mut picture = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"-40 -40 {} {}\">\n\
         <rect x=\"-40\" y=\"-40\" width=\"100%\" height=\"100%\" rx=\"40\" fill=\"#fff\"/>\n",
        width.parse::<usize>().ok()? + 80,
        height + 80,
    );
    let legend = between(report, "<ul class=\"legend\">", "</ul>")?;
    for (index, entry) in legend.split("<li>").skip(1).enumerate() {
        let swatch = between(entry, ">", "</svg>")?;
        let name = between(entry, "</svg>", "</li>")?;
        let x = 130 + index / 2 * 1100;
        let y = 20 + index % 2 * 80;
        picture.push_str(&format!(
            "<g transform=\"translate({x} {y})\">{swatch}<text x=\"140\" y=\"48\" \
             font-family=\"sans-serif\" font-size=\"52\" fill=\"#1C1F24\">{name}</text></g>\n"
        ));
    }
    Some(format!("{picture}<g transform=\"translate(0 {LEGEND_HEIGHT})\">{drawing}</g>\n</svg>\n"))
}

fn between<'a>(text: &'a str, start: &str, end: &str) -> Option<&'a str> {
    Some(text.split_once(start)?.1.split_once(end)?.0)
}
