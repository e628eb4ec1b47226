// The slides and video frames of a demo, as web/ui/demo/slides.py describes them.
#import "theme.typ": *

#set document(title: data.name, date: none)
#set page(width: 960pt, height: 540pt, margin: 0pt, fill: white)
#set text(font: body-font, size: 19pt, fill: ink, number-width: "tabular", ligatures: false)
#set par(leading: 0.45em, spacing: 0.8em)

#let night = rgb("#10182b")
#let tones = (ours: accent, human: rgb("#b45309"), nobody: rgb("#6b7684"))
#let moods = (good: good, warn: warn, bad: bad, mark: ink, plain: ink, quiet: soft)

// Shrinks the text until it fits the space that it is given.
#let fitted(size, body) = layout(space => {
  let at(size) = block(width: space.width, text(size: size, body))
  let fitting = size
  while fitting > 8pt and measure(at(fitting)).height > space.height { fitting -= 1pt }
  at(fitting)
})

#let sheet(slide, body) = page({
  place(rect(width: 100%, height: 6pt, fill: accent))
  pad(x: 48pt, top: 30pt, bottom: 18pt, grid(
    columns: 100%, rows: (54pt, 1fr, auto), row-gutter: 14pt,
    align(horizon, fitted(31pt, text(weight: "semibold", slide.title))),
    body,
    text(size: 13pt, fill: soft, grid(columns: (1fr, auto), gutter: 20pt, slide.basis, data.name)),
  ))
})

#let listing(columns, head, rows, size: 20pt, ..options) = fitted(size, {
  show table.cell.where(y: 0): set text(weight: "semibold", fill: soft, size: 0.85em)
  table(
    columns: columns, inset: (x: 0.5em, y: 0.62em), stroke: (_, _) => (bottom: 0.7pt + rule),
    ..options, ..head, ..rows.flatten(),
  )
})

#let events(name, tone, sentences) = {
  block(below: 0.7em, text(weight: "bold", fill: tones.at(tone), size: 1.1em, name))
  grid(columns: (5.2em, 1fr), column-gutter: 0.6em, row-gutter: 0.68em, ..sentences.map(each => (
    align(right, text(fill: soft, each.time)), text(fill: moods.at(each.tone), each.text),
  )).flatten())
}

#let chart(at, width, height) = box(width: width, height: height, {
  set text(size: 13pt, fill: soft)
  for tick in data.chart.value_ticks {
    let y = height * (1 - tick.at / 100)
    place(dy: y, line(length: width, stroke: 0.7pt + rule))
    place(dx: -78pt, dy: y - 4pt, box(width: 70pt, align(right, tick.text)))
  }
  for tick in data.chart.time_ticks {
    place(dx: width * tick.at / 100 - 35pt, dy: height + 8pt, box(width: 70pt, align(center, tick.text)))
  }
  place(dy: -3pt, box(width: width * at, height: height + 6pt, clip: true, for each in data.chart.curves {
    let points = each.points.map(((x, y)) => (x * width, y * height + 3pt))
    let dash = if each.tone == "nobody" { "dotted" } else { "solid" }
    place(polyline(stroke: (paint: tones.at(each.tone), thickness: 3pt, join: "round", dash: dash), ..points))
  }))
  if at < 1 { place(dx: width * at, line(angle: 90deg, length: height, stroke: 0.7pt + soft)) }
})

#let layouts = (
  title: slide => page(fill: night, {
    set text(fill: white)
    place(horizon, pad(x: 80pt, {
      text(size: 24pt, fill: rgb("#8ab4ff"), data.columns.first())
      block(above: 30pt, below: 30pt, text(size: 66pt, weight: "semibold", slide.title))
      text(size: 28pt, slide.description)
      block(above: 40pt, text(size: 22pt)[One incident in three versions: with Incident Commander, with an engineer on call, and with no response.])
    }))
    place(bottom, pad(x: 80pt, bottom: 40pt, text(size: 16pt, fill: rgb("#c3cad6"))[
      Simulated shop, assumed prices. #data.name. \ #slide.basis
    ]))
  }),
  moment: slide => sheet(slide, {
    place(top + right, dy: -50pt, text(size: 22pt)[#text(size: 15pt, fill: soft)[simulated time] #h(6pt) #slide.clock])
    grid(
      columns: (520pt, 1fr), rows: 100%, column-gutter: 34pt,
      {
        grid(columns: (1fr,) * 3, row-gutter: 12pt,
          ..data.columns.zip(tones.values()).map(((name, tone)) => text(size: 16pt, fill: tone, weight: "bold", name)),
          ..slide.usd.zip(tones.values()).map(((usd, tone)) => text(size: 30pt, fill: tone, usd)),
        )
        place(top, dx: 66pt, dy: 84pt, chart(slide.at, 446pt, 280pt))
      },
      grid(
        columns: 100%, rows: (3fr, 2fr), row-gutter: 12pt,
        fitted(19pt, events(data.columns.at(0), "ours", slide.ours)),
        fitted(19pt, events(data.columns.at(1), "human", slide.human)),
      ),
    )
  }),
  story: slide => sheet(slide, grid(
    columns: (3fr, 2fr), rows: 100%, column-gutter: 40pt,
    fitted(22pt, events(data.columns.at(0), "ours", slide.ours)),
    fitted(22pt, events(data.columns.at(1), "human", slide.human)),
  )),
  cause: slide => sheet(slide, listing((auto, auto, 1fr), ("Evidence", "From", "Observation"), slide.rows)),
  votes: slide => sheet(slide, listing((auto, 2fr, 5fr), ("Agent", "Chose", "Because"), slide.rows)),
  comparison: slide => sheet(slide, {
    show table.cell.where(x: 1): set text(fill: accent, weight: "semibold")
    listing((auto, 1.3fr, 1.1fr, 0.9fr), ("", ..data.columns), slide.rows, size: 27pt, align: (left, right, right, right))
  }),
  result: slide => sheet(slide, grid(
    columns: (1fr, 1fr), rows: 100%, column-gutter: 48pt, align: horizon,
    {
      let tone = (saved: good, lost: bad, even: ink).at(slide.gain)
      block(below: 22pt, text(size: calc.min(84pt, 760pt / slide.saved.len()), weight: "semibold", fill: tone, slide.saved))
      block(below: 34pt, text(size: 21pt, fill: soft, slide.compared))
      text(size: 23pt, [#slide.result #parbreak() #slide.yearly])
    },
    fitted(20pt, block(width: 100%, fill: ground, inset: 24pt, radius: 8pt)[
      #text(weight: "bold")[The actual root cause]

      #slide.ending.really

      #slide.ending.named

      #slide.ending.did
    ]),
  )),
  cases: slide => sheet(slide, listing((auto, 1fr), ("Kind of incident", "How the cases ended"), slide.rows, size: 20pt)),
  assumed: slide => sheet(slide, listing((1fr, auto), ("Assumption", "Value"), slide.rows, align: (left, right))),
)

#for slide in data.pages { layouts.at(slide.kind)(slide) }
