//! Records the metrics that an endpoint exposes for the compatibility surface.

use super::Surface;

impl Surface {
    /// Adds every metric with its type, and every label.
    pub fn metrics(&mut self, page: &str) {
        for line in page.lines() {
            if let Some((name, kind)) =
                line.strip_prefix("# TYPE ").and_then(|rest| rest.split_once(' '))
            {
                self.fixed(name, kind);
            }
            // The values of labels may contain anything, but the text before `="` is always the name of a
            // label.
            let Some((name, labels)) = line.split_once('{').filter(|_| !line.starts_with('#'))
            else {
                continue;
            };
            let labels = labels.split("=\"").filter_map(|part| part.rsplit([',', '"']).next());
            for label in labels.filter(|label| !label.contains(['}', ' '])) {
                self.fixed(format!("{name}{{{label}}}"), "label");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metrics_have_types_and_labels() {
        let mut surface = Surface::default();
        surface.metrics("# TYPE a counter\na_total 1\n# TYPE b gauge\nb{x=\"1\",y=\"two {\"} 5\n");
        assert_eq!(surface.text(), "a = counter\nb = gauge\nb{x} = label\nb{y} = label\n");
    }
}
