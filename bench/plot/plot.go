// Package plot draws line charts as SVG for both light and dark pages, which Go's plotting libraries do not support.
// Colors follow the reader's system preference, text stays text, and lines are labeled at their ends instead of in a
// legend.
package plot

import (
	"fmt"
	"html"
	"io"
	"math"
	"slices"
	"strings"
)

// Chart is a chart of lines.
type Chart struct {
	Title   string // a remark in parentheses at its end goes on the next line
	X, Y    Axis
	Lines   []Line // the first one stands out
	Percent bool   // x is a percentile, with more space for the tail
}

// Axis describes an axis.
type Axis struct {
	Name  string
	Log   bool     // values are above zero
	Names []string // of the values 0, 1, 2…, instead of numbers
}

// Line is a line of a chart, by ascending x.
type Line struct {
	Name   string
	Points []Point
}

// Point is a point of a line.
type Point struct{ X, Y float64 }

// The chart's dimensions, in pixels.
const (
	width, height = 760, 400
	left, right   = 62, 140 // names are at the right
	top, bottom   = 58, 48
	nameHeight    = 15
)

// style defines the colors: Coppice's first, then one for each other line.
const style = `<style>
text{font:12px system-ui,sans-serif;fill:#57606a}
.title{font-size:14px;font-weight:600;fill:#1f2328}
.grid{stroke:#d0d7de;stroke-width:1;opacity:.6}
.line{fill:none;stroke-width:1.6}
.first{stroke-width:3}
.dot{stroke:none}
.c0{stroke:#1a7f37;fill:#1a7f37}.c1{stroke:#0969da;fill:#0969da}.c2{stroke:#bc4c00;fill:#bc4c00}.c3{stroke:#8250df;fill:#8250df}
.c4{stroke:#bf3989;fill:#bf3989}.c5{stroke:#9a6700;fill:#9a6700}.c6{stroke:#1b7c83;fill:#1b7c83}.c7{stroke:#6e7781;fill:#6e7781}
text[class^=c]{stroke:none}.line{fill:none}
@media(prefers-color-scheme:dark){
text{fill:#9198a1}.title{fill:#f0f6fc}.grid{stroke:#3d444d}
.c0{stroke:#3fb950;fill:#3fb950}.c1{stroke:#58a6ff;fill:#58a6ff}.c2{stroke:#f0883e;fill:#f0883e}.c3{stroke:#bc8cff;fill:#bc8cff}
.c4{stroke:#f778ba;fill:#f778ba}.c5{stroke:#d29922;fill:#d29922}.c6{stroke:#39c5cf;fill:#39c5cf}.c7{stroke:#8b949e;fill:#8b949e}
.line{fill:none}}
</style>`

// colors is the number of line colors.
const colors = 8

// SVG writes the chart. Without any point it writes nothing.
func (c Chart) SVG(w io.Writer) error {
	var points []Point
	for _, l := range c.Lines {
		points = append(points, l.Points...)
	}
	if len(points) == 0 {
		return nil
	}
	x := scaleOf(c.X, points, func(p Point) float64 { return p.X }, left, width-right)
	y := scaleOf(c.Y, points, func(p Point) float64 { return p.Y }, height-bottom, top)
	if c.Percent {
		x = tailScale()
	}
	var b strings.Builder
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" role="img" aria-label="%s">`,
		width, height, html.EscapeString(c.Title))
	b.WriteString(style)
	title, _, _ := strings.Cut(c.Title, " (")
	fmt.Fprintf(&b, `<text class="title" x="%d" y="20">%s</text>`, 8, html.EscapeString(title))
	fmt.Fprintf(&b, `<text x="%d" y="38">%s</text>`, 8, html.EscapeString(c.Y.Name+c.Title[len(title):]))
	fmt.Fprintf(&b, `<text x="%d" y="%d" text-anchor="end">%s</text>`, width-right, height-8, html.EscapeString(c.X.Name))
	for _, t := range y.ticks {
		fmt.Fprintf(&b, `<line class="grid" x1="%d" x2="%d" y1="%.1f" y2="%.1f"/>`, left, width-right, y.at(t.value), y.at(t.value))
		fmt.Fprintf(&b, `<text x="%d" y="%.1f" text-anchor="end">%s</text>`, left-8, y.at(t.value)+4, t.name)
	}
	for _, t := range x.ticks {
		fmt.Fprintf(&b, `<text x="%.1f" y="%d" text-anchor="middle">%s</text>`, x.at(t.value), height-bottom+18, html.EscapeString(t.name))
	}
	// The first line is drawn last, over the others.
	for i, l := range slices.Backward(c.Lines) {
		l.draw(&b, i, x, y)
	}
	c.names(&b, y)
	b.WriteString("</svg>\n")
	_, err := io.WriteString(w, b.String())
	return err
}

func (l Line) draw(b *strings.Builder, i int, x, y scale) {
	if len(l.Points) == 0 {
		return
	}
	class := fmt.Sprintf("line c%d", i%colors)
	if i == 0 {
		class += " first"
	}
	fmt.Fprintf(b, `<polyline class="%s" points="`, class)
	for _, p := range l.Points {
		fmt.Fprintf(b, "%.1f,%.1f ", x.at(p.X), y.at(p.Y))
	}
	b.WriteString(`"/>`)
	const few = 12 // up to this many points get markers
	if len(l.Points) <= few {
		for _, p := range l.Points {
			fmt.Fprintf(b, `<circle class="dot c%d" r="3" cx="%.1f" cy="%.1f"/>`, i%colors, x.at(p.X), y.at(p.Y))
		}
	}
}

// names writes each line's name where it ends, and moves those apart that would cover each other.
func (c Chart) names(b *strings.Builder, y scale) {
	type label struct {
		line int
		at   float64
	}
	var labels []label
	for i, l := range c.Lines {
		if len(l.Points) > 0 {
			labels = append(labels, label{i, y.at(l.Points[len(l.Points)-1].Y)})
		}
	}
	slices.SortFunc(labels, func(a, b label) int { return int(math.Copysign(1, a.at-b.at)) })
	for i := 1; i < len(labels); i++ {
		labels[i].at = max(labels[i].at, labels[i-1].at+nameHeight)
	}
	lowest := float64(height - bottom + 4)
	for i := len(labels) - 1; i >= 0; i-- {
		labels[i].at = min(labels[i].at, lowest)
		lowest = labels[i].at - nameHeight
	}
	for _, l := range labels {
		fmt.Fprintf(b, `<text class="c%d" x="%d" y="%.1f">%s</text>`,
			l.line%colors, width-right+8, l.at+4, html.EscapeString(c.Lines[l.line].Name))
	}
}
