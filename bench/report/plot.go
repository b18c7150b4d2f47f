package report

import (
	"fmt"
	"html"
	"slices"
	"strings"
)

// Sizes in pixels.
const (
	panelWidth = 440
	labelWidth = 140
	barWidth   = 210
	lineHeight = 20
	margin     = 16
	columns    = 2
)

// plot draws an SVG with one panel of bars for each scenario.
func (r *Results) plot(title string, m Metric) string {
	var panels [][]Series
	for _, s := range r.Series {
		switch last := len(panels) - 1; {
		case sum(s.values(m)) == 0:
		case last >= 0 && panels[last][0].Scenario == s.Scenario:
			panels[last] = append(panels[last], s)
		default:
			panels = append(panels, []Series{s})
		}
	}
	body, top := "", 4*lineHeight
	for sideBySide := range slices.Chunk(panels, columns) {
		bars := 0
		for i, panel := range sideBySide {
			body += fmt.Sprintf("<g transform=\"translate(%d %d)\">\n%s</g>\n", margin+i*panelWidth, top, drawPanel(panel, m))
			bars = max(bars, len(panel))
		}
		top += (bars + 2) * lineHeight
	}
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d" font-family="sans-serif" font-size="12" fill="#222">
<rect width="100%%" height="100%%" fill="#fff"/>
<text x="%[3]d" y="28" font-size="16" font-weight="bold">%[4]s</text>
<text x="%[3]d" y="48" fill="#555">Bar: median of the rounds. Line: least to most. Each panel has its own scale from 0. Grey: the bare HTTP server and the bare Raft log.</text>
%[5]s</svg>
`, columns*panelWidth+2*margin, top-lineHeight, margin, html.EscapeString(title), body)
}

func drawPanel(panel []Series, m Metric) string {
	most := 0.0
	for _, s := range panel {
		most = max(most, slices.Max(s.values(m)))
	}
	scale := barWidth / most
	text := fmt.Sprintf("<text font-weight=\"bold\">%s</text>\n", html.EscapeString(panel[0].Scenario))
	for i, s := range panel {
		y := (i + 1) * lineHeight
		from, to := labelWidth+scale*slices.Min(s.values(m)), labelWidth+scale*slices.Max(s.values(m))
		text += fmt.Sprintf(`<text x="%d" y="%d" text-anchor="end">%s</text>`, labelWidth-6, y, html.EscapeString(s.Side))
		text += fmt.Sprintf(`<rect x="%d" y="%d" width="%.1f" height="14" fill="%s"/>`, labelWidth, y-11, scale*s.median(m), colorOf(s.Side))
		text += fmt.Sprintf(`<path d="M%.1f %dH%.1f" stroke="#222"/>`, from, y-4, to)
		text += fmt.Sprintf("<text x=\"%.1f\" y=\"%d\">%s</text>\n", to+6, y, m.Format(s.median(m)))
	}
	return text
}

func colorOf(side string) string {
	switch system, _, _ := strings.Cut(side, "-"); system {
	case "kvorum":
		return "#2b83c6"
	case "secure":
		return "#8ecbf0"
	case "baseline", "wal":
		return "#cc79a7"
	case "etcd":
		return "#e69f00"
	}
	return "#bbb"
}
