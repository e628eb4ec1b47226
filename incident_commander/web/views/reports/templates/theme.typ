// What all templates share. The colours are those of assets/tokens.css.
#let data = json(bytes(sys.inputs.data))
#let ink = rgb("#14181f")
#let soft = rgb("#4d5866")
#let rule = rgb("#dfe3e8")
#let ground = rgb("#f4f5f7")
#let accent = rgb("#1d4ed8")
#let good = rgb("#11683a")
#let warn = rgb("#7a4d00")
#let bad = rgb("#a8201a")
#let body-font = "Libertinus Serif"
#let code-font = "DejaVu Sans Mono"

#let polyline(stroke: none, ..points) = curve(
  stroke: stroke, ..points.pos().enumerate().map(((i, point)) => if i == 0 { curve.move(point) } else { curve.line(point) }),
)
