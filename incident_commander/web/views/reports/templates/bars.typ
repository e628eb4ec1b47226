// The bar plots of the executive report, as web/views/trend_plots.py describes them.
#import "theme.typ": *

#let rest = accent.lighten(45%)

#let bar-plot(plot, height: 84pt) = {
  block(below: 11pt, {
    text(size: 9pt, weight: "semibold", fill: ink, plot.title)
    h(1fr)
    for (name, tone) in plot.legend.zip((bad, rest)) [#h(5pt) #box(width: 5pt, height: 5pt, fill: tone) #name]
  })
  pad(left: 28pt, bottom: 14pt, box(width: 100%, height: height, layout(space => {
    for tick in plot.ticks {
      let y = height * (1 - tick.at / 100)
      place(dy: y, line(length: 100%, stroke: 0.4pt + rule))
      place(dx: -64pt, dy: y - 2.5pt, box(width: 60pt, align(right, tick.text)))
    }
    let step = space.width / plot.bars.len()
    let width = calc.min(step * 0.72, 24pt)
    for (number, bar) in plot.bars.enumerate() {
      let whole = height * bar.height / 100
      for (part, tone) in ((whole, rest), (whole * bar.marked / 100, bad)) {
        place(dx: step * (number + 0.5) - width / 2, dy: height - part, rect(width: width, height: part, fill: tone))
      }
    }
    for label in plot.labels {
      place(dx: label.at * 1% - 30pt, dy: height + 5pt, box(width: 60pt, align(center, label.text)))
    }
  })))
}

#let bar-plots(plots) = block(breakable: false, above: 1.6em, {
  set text(size: 8pt, fill: soft, number-width: "tabular")
  grid(columns: (1fr,) * plots.len(), gutter: 22pt, ..plots.map(bar-plot))
})
