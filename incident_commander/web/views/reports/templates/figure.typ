// The figure of a postmortem, as figure.py describes it. Paths are 1000 by 400 units, as in web/views/charts.py.
#import "theme.typ": *

#let time-axis(ticks, height) = for tick in ticks {
  place(dx: tick.at * 1%, line(angle: 90deg, length: height + 2pt, stroke: 0.4pt + rule))
  place(dx: tick.at * 1% - 30pt, dy: height + 5pt, box(width: 60pt, align(center, tick.text)))
}

#let metric(chart, height: 100pt) = pad(left: 42pt, right: 8pt, top: 4pt, box(width: 100%, height: height, {
  for band in chart.bands {
    let (low, high) = band.area.match(regex("M0 (\S+)H\S+V(\S+)H")).captures.map(y => float(y) / 400 * height)
    place(dy: high, rect(width: 100%, height: low - high, fill: good.transparentize(85%)))
  }
  for tick in chart.value_ticks {
    let y = height * (1 - tick.at / 100)
    place(dy: y, line(length: 100%, stroke: 0.4pt + rule))
    place(dx: -64pt, dy: y - 2.5pt, box(width: 60pt, align(right, tick.text)))
  }
  time-axis(chart.time_ticks, height)
  for stretch in chart.curves.first().path.split("M").slice(1) {
    let points = stretch.split("L").map(point => point.split(" ").map(float))
    place(polyline(
      stroke: (paint: accent, thickness: 1.3pt, join: "round"),
      ..points.map(((x, y)) => (x / 10 * 1%, y / 400 * height)),
    ))
  }
  for mark in chart.marks {
    place(dx: mark.at * 1%, line(angle: 90deg, length: height, stroke: (paint: ink, thickness: 0.5pt, dash: "dashed")))
    let label = box(fill: white, inset: 1.5pt, text(fill: ink, mark.text))
    place(right, dx: mark.at * 1% - 100% - 1pt, dy: 2pt + mark.row * 10pt, label)
  }
}))

#let alerts(lanes, ticks, step: 13pt) = grid(
  columns: (auto, 1fr), column-gutter: 8pt,
  grid(rows: step, align: horizon, ..lanes.map(lane => text(fill: ink, lane.name))),
  pad(right: 8pt, box(width: 100%, height: step * lanes.len(), {
    time-axis(ticks, step * lanes.len())
    for (row, lane) in lanes.enumerate() {
      for bar in lane.bars {
        place(dx: bar.left * 1%, dy: row * step + 3pt, rect(width: bar.width * 1%, height: 7pt, radius: 1.5pt, fill: bad.lighten(25%)))
      }
    }
  })),
)

#let drawn(figure) = block(breakable: false, above: 1.2em, inset: (bottom: 12pt), {
  set text(size: 8pt, fill: soft, number-width: "tabular")
  block(below: 7pt, {
    text(size: 9pt, weight: "semibold", fill: ink, figure.title)
    h(1fr)
    for band in figure.chart.bands [#box(width: 7pt, height: 5pt, fill: good.transparentize(80%)) #band.name]
  })
  if figure.lanes == () { metric(figure.chart) } else { alerts(figure.lanes, figure.ticks) }
})
