package replay

import (
	"cmp"
	"fmt"
	"html"
	"io"
	"math"
	"slices"
	"strings"
)

// Chart layout in pixels. Each group has one panel, with savings on the y axis and violations on a logarithmic x axis.
const (
	panelWidth, panelHeight = 420, 330
	plotLeft, plotTop       = 58, 52
	plotWidth, plotHeight   = 336, 216
	headHeight, footHeight  = 66, 60
	leastShown, mostShown   = 1e-4, 0.3 // range of the violations axis
)

// colours holds one colour per estimator family. The colours are distinguishable with red-green colour blindness.
var colours = []string{"#d0b300", "#8c8c8c", "#4c78a8", "#72b7b2", "#b279a2", "#9d755d"}

const (
	ink, faint, line = "#1f2937", "#6b7280", "#e5e7eb"
	own              = "#d9480f" // the learned estimator
)

// WriteSVG plots savings against violations. It shows the classical estimators with all their parameters, the tuned
// parameters, the learned estimator at its target, and the maximum possible savings.
func (r *Report) WriteSVG(w io.Writer) error {
	groups := append(slices.Clone(r.Groups), r.Pooled)
	columns := min(len(groups), 3)
	rows := (len(groups) + columns - 1) / columns
	width, height := columns*panelWidth+20, headHeight+rows*panelHeight+footHeight
	var b strings.Builder
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %d %d" font-family="Inter, Helvetica, Arial, sans-serif" font-size="11" fill="%s">`+"\n",
		width, height, width, height, ink)
	b.WriteString(`<rect width="100%" height="100%" fill="white"/>` + "\n")
	text(&b, 24, 30, `font-size="17" font-weight="600"`, "Share of allocated resources that could be reclaimed, and how often the prediction was too low")
	text(&b, 24, 50, `fill="`+faint+`"`, fmt.Sprintf("Up and to the left is better. Target: actual usage exceeds %s of predictions. %s.", share(r.Target), placements(len(r.Seeds))))
	for i, g := range groups {
		fmt.Fprintf(&b, `<g transform="translate(%d,%d)">`+"\n", i%columns*panelWidth, headHeight+i/columns*panelHeight)
		r.panel(&b, g)
		b.WriteString("</g>\n")
	}
	legend(&b, float64(headHeight+rows*panelHeight+18), columns)
	b.WriteString("</svg>\n")
	_, err := io.WriteString(w, b.String())
	return err
}

func placements(n int) string {
	if n == 1 {
		return "One placement"
	}
	return fmt.Sprintf("%d placements; bars are bootstrap 95 %% intervals over machines", n)
}

// text writes one line of text. style holds additional SVG attributes.
func text(b *strings.Builder, x, y float64, style, s string) {
	fmt.Fprintf(b, `<text x="%.1f" y="%.1f" %s>%s</text>`+"\n", x, y, style, html.EscapeString(s))
}

func share(v float64) string { return fmt.Sprintf("%.3g %%", 100*v) }

func (r *Report) panel(b *strings.Builder, g Group) {
	title := map[string]string{"cpu": "CPU", "mem": "memory"}[g.Resource]
	text(b, plotLeft, 24, `font-size="14" font-weight="600"`, strings.TrimSpace(g.Trace+" "+title))
	if len(g.Files) > 0 {
		text(b, plotLeft+plotWidth, 24, `text-anchor="end" font-size="9" fill="`+faint+`"`, g.Files[0].Name)
	}
	text(b, plotLeft, 40, `fill="`+faint+`"`, subtitle(g))
	// Shade the region in which violations exceed the target.
	fmt.Fprintf(b, `<rect x="%.1f" y="%d" width="%.1f" height="%d" fill="#fdf2ec"/>`+"\n", right(r.Target), plotTop, right(mostShown)-right(r.Target), plotHeight)
	for s := 0.0; s <= 1; s += 0.2 {
		fmt.Fprintf(b, `<line x1="%d" x2="%d" y1="%.1f" y2="%.1f" stroke="%s"/>`+"\n", plotLeft, plotLeft+plotWidth, up(s), up(s), line)
		text(b, plotLeft-7, up(s)+4, `text-anchor="end" fill="`+faint+`"`, fmt.Sprintf("%.0f %%", 100*s))
	}
	for _, v := range []float64{1e-4, 1e-3, 1e-2, 1e-1} {
		label := share(v)
		if v == leastShown {
			label = "≤ " + label
		}
		fmt.Fprintf(b, `<line x1="%.1f" x2="%.1f" y1="%d" y2="%d" stroke="%s"/>`+"\n", right(v), right(v), plotTop, plotTop+plotHeight, line)
		text(b, right(v), plotTop+plotHeight+16, `text-anchor="middle" fill="`+faint+`"`, label)
	}
	text(b, plotLeft+plotWidth/2, plotTop+plotHeight+34, `text-anchor="middle" fill="`+faint+`"`, "violations")
	fmt.Fprintf(b, `<text transform="translate(14,%d) rotate(-90)" text-anchor="middle" fill="%s">savings</text>`+"\n", plotTop+plotHeight/2, faint)
	fmt.Fprintf(b, `<line x1="%.1f" x2="%.1f" y1="%d" y2="%d" stroke="%s" stroke-dasharray="4 3"/>`+"\n", right(r.Target), right(r.Target), plotTop, plotTop+plotHeight, own)
	for i, c := range g.Curves {
		curve(b, c, colours[i%len(colours)])
	}
	for _, row := range g.Rows {
		mark(b, row)
	}
}

// subtitle returns a one-line summary of a group's results.
func subtitle(g Group) string {
	printed := fmt.Sprintf("learned %.3f, %+.1f points over the best tuned", g.Learned().Savings.Value, 100*g.OverTuned.Value)
	if g.Shape == nil {
		return printed + "; mean of the groups"
	}
	return printed
}

// curve draws a point for each parameter of a family, and a line through the Pareto-optimal points.
func curve(b *strings.Builder, c Curve, colour string) {
	points := slices.Clone(c.Points)
	slices.SortFunc(points, func(a, b Point) int {
		return cmp.Or(cmp.Compare(a.Violations, b.Violations), cmp.Compare(a.Savings, b.Savings))
	})
	var path []string
	most := math.Inf(-1)
	for _, p := range points {
		if p.Savings > most {
			most = p.Savings
			path = append(path, fmt.Sprintf("%.1f,%.1f", right(p.Violations), up(p.Savings)))
		}
	}
	fmt.Fprintf(b, `<polyline points="%s" fill="none" stroke="%s" stroke-width="1.4" stroke-opacity=".8"/>`+"\n", strings.Join(path, " "), colour)
	for _, p := range points {
		fmt.Fprintf(b, `<circle cx="%.1f" cy="%.1f" r="1.7" fill="%s" fill-opacity=".7"><title>%s %s: savings %.3f, violations %.2f%%</title></circle>`+"\n",
			right(p.Violations), up(p.Savings), colour, html.EscapeString(c.Estimator), html.EscapeString(p.Parameter), p.Savings, 100*p.Violations)
	}
}

// mark draws one estimator's result. The learned estimator and the best classical estimator are drawn with their
// confidence intervals. The oracle, which knows the actual peaks, is drawn as a line.
func mark(b *strings.Builder, row Row) {
	x, y := right(row.Violations.Value), up(row.Savings.Value)
	printed := fmt.Sprintf("<title>%s: savings %.3f, violations %.2f%%</title>", html.EscapeString(strings.TrimSpace(row.Estimator+" "+row.Parameter)), row.Savings.Value, 100*row.Violations.Value)
	switch {
	case row.Estimator == oracle:
		fmt.Fprintf(b, `<line x1="%d" x2="%d" y1="%.1f" y2="%.1f" stroke="%s" stroke-dasharray="1 3">%s</line>`+"\n", plotLeft, plotLeft+plotWidth, y, y, ink, printed)
	case row.Estimator == learned:
		intervals(b, row, own)
		fmt.Fprintf(b, `<circle cx="%.1f" cy="%.1f" r="5" fill="%s" stroke="white" stroke-width="1.5">%s</circle>`+"\n", x, y, own, printed)
	case row.Best == "tuned":
		intervals(b, row, ink)
		fmt.Fprintf(b, `<rect x="%.1f" y="%.1f" width="8" height="8" fill="%s" stroke="white" stroke-width="1.5">%s</rect>`+"\n", x-4, y-4, ink, printed)
	case row.Best == "hindsight":
		fmt.Fprintf(b, `<rect x="%.1f" y="%.1f" width="8" height="8" fill="white" stroke="%s" stroke-width="1.5">%s</rect>`+"\n", x-4, y-4, ink, printed)
	}
}

func intervals(b *strings.Builder, row Row, colour string) {
	fmt.Fprintf(b, `<path d="M%.1f,%.1fV%.1fM%.1f,%.1fH%.1f" stroke="%s" stroke-opacity=".6" stroke-width="1.4" fill="none"/>`+"\n",
		right(row.Violations.Value), up(row.Savings.Low), up(row.Savings.High),
		right(row.Violations.Low), up(row.Savings.Value), right(row.Violations.High), colour)
}

// legend draws the key to the colours and symbols, wrapped to the width of the chart.
func legend(b *strings.Builder, y float64, columns int) {
	x := 0
	entry := func(sign, name string) {
		if x > 0 && x+150 > columns*panelWidth {
			x, y = 0, y+20
		}
		fmt.Fprintf(b, `<g transform="translate(%d,%.0f)">%s`, 24+x, y, sign)
		text(b, 24, 4, "", name)
		b.WriteString("</g>\n")
		x += 42 + 7*len(name)
	}
	entry(fmt.Sprintf(`<circle cx="9" r="5" fill="%s"/>`, own), "learned")
	entry(fmt.Sprintf(`<rect x="5" y="-4" width="8" height="8" fill="%s"/>`, ink), "best classical, as tuned")
	entry(fmt.Sprintf(`<rect x="5" y="-4" width="8" height="8" fill="white" stroke="%s" stroke-width="1.5"/>`, ink), "best classical, in hindsight")
	entry(fmt.Sprintf(`<line x2="18" stroke="%s" stroke-dasharray="1 3"/>`, ink), "oracle")
	for i, family := range families {
		entry(fmt.Sprintf(`<line x2="18" stroke="%s" stroke-width="2"/>`, colours[i]), family)
	}
}

func up(savings float64) float64 { return plotTop + plotHeight*(1-min(max(savings, 0), 1)) }

func right(violations float64) float64 {
	v := min(max(violations, leastShown), mostShown)
	return plotLeft + plotWidth*math.Log(v/leastShown)/math.Log(mostShown/leastShown)
}
