// A Markdown document, as pdf.py describes it.
#import "theme.typ": *
#import "bars.typ": bar-plots
#import "figure.typ": drawn

#let inline(runs) = for run in runs {
  let words = run.parts.map(part => [#part]).join(h(0.001pt)) // a space of no width would be dropped
  if "code" in run.styles { words = text(font: code-font, size: 0.82em, words) }
  if "strong" in run.styles { words = strong(words) }
  if "em" in run.styles { words = emph(words) }
  if run.link == "" { words } else { link(run.link, text(fill: accent, underline(words))) }
}

#set document(title: data.title, date: none)
#set text(font: body-font, size: 10pt, fill: ink, hyphenate: false, ligatures: false)
#set par(leading: 0.55em, spacing: 0.85em)
#set page(paper: "a4", margin: (x: 2.1cm, top: 1.8cm, bottom: 2.1cm), footer: context {
  set text(size: 8.5pt, fill: soft)
  grid(
    columns: (1fr, auto), gutter: 1em,
    inline(data.footer),
    counter(page).display("1 / 1", both: true),
  )
})
#show heading: set text(size: 11pt, weight: "semibold")
#show heading.where(level: 1): it => block(
  width: 100%, below: 0.9em, inset: (bottom: 0.7em), stroke: (bottom: 1.2pt + accent),
  text(size: 19pt, par(leading: 0.45em, it.body)),
)
#show heading.where(level: 2): set text(size: 13pt, fill: accent)
#show heading.where(level: 2): set block(above: 1.3em, below: 0.65em)
#set list(spacing: 0.65em, marker: text(fill: soft, "•"))
#set enum(spacing: 0.9em)

#let tabulated(node) = {
  let cells(row) = row.children.map(cell => table.cell(
    align: (left: left, center: center, right: right).at(cell.align), inline(cell.runs),
  ))
  set text(size: 9.5pt, number-width: "tabular")
  show table.cell.where(y: 0): set text(weight: "semibold")
  table(
    columns: node.widths.map(width => width * 1fr),
    inset: (x: 4pt, y: 4pt),
    stroke: (_, _) => (bottom: 0.5pt + rule),
    fill: (_, y) => if y == 0 { ground },
    table.header(..cells(node.children.first())),
    ..node.children.slice(1).map(cells).flatten(),
  )
}

#let checkbox(state) = box(
  width: 0.68em, height: 0.68em, radius: 1pt, stroke: 0.6pt + soft, fill: if state == "done" { soft },
)

// A quotation before the first section is a notice; later ones are what people said.
#let blocks(nodes) = for (place, node) in nodes.enumerate() {
  let kind = node.kind
  if kind == "p" {
    par(inline(node.runs))
  } else if kind == "ul" and node.children.all(item => "task" in item) {
    for item in node.children { list(marker: checkbox(item.task), blocks(item.children)) }
  } else if kind in ("ul", "ol") {
    let items = node.children.map(item => if "task" in item {
      list(marker: checkbox(item.task), blocks(item.children))
    } else { [#blocks(item.children)] })
    if kind == "ul" { list(..items) } else { enum(start: node.start, ..items) }
  } else if kind == "table" {
    tabulated(node)
  } else if kind == "blockquote" {
    let is_notice = nodes.slice(0, calc.min(place, 4)).all(each => each.kind in ("h1", "blockquote"))
    let edge = 2pt + if is_notice { warn } else { accent }
    block(width: 100%, inset: 8pt, fill: ground, stroke: (left: edge), blocks(node.children))
  } else if kind == "figure" {
    if data.figure != none { drawn(data.figure) }
    if data.plots != () { bar-plots(data.plots) }
  } else if kind == "code" {
    block(width: 100%, inset: 8pt, fill: ground, text(font: code-font, size: 8.5pt, inline(node.runs)))
  } else if kind == "hr" {
    line(length: 100%, stroke: 0.5pt + rule)
  } else {
    heading(level: int(kind.slice(1)), inline(node.runs))
  }
}

#blocks(data.blocks)
