package report

import (
	"fmt"
	"slices"
)

// Sizes in pixels.
const (
	panelWidth  = 420
	panelHeight = 5 * lineHeight
	labelWidth  = 110
	barWidth    = 220
	lineHeight  = 20
	margin      = 16
	columns     = 2
)

var panels = []struct{ scenario, title string }{
	{"put-64", "put, 64 clients"}, {"put-256", "put, 256 clients"},
	{"put-1", "put, 1 client"}, {"batch", "puts in batches of 128 (atomic only in etcd)"},
	{"get-64", "get, 64 clients"}, {"get-256", "get, 256 clients"},
	{"client-put", "put, 256 goroutines share one Go client"}, {"client-get", "get, 256 goroutines share one Go client"},
}

var bars = []struct{ side, label, color string }{
	{"kvorum-default", "kvorum, default", "#2b83c6"}, {"kvorum", "kvorum, 1 shard", "#8ecbf0"}, {"etcd", "etcd", "#e69f00"},
}

// plot draws an SVG with the panels that were measured.
func (r *Results) plot(title string, m Metric) string {
	body, count, top := "", 0, 0
	for _, p := range panels {
		if drawn := r.drawBars(p.scenario, m); drawn != "" {
			top = 4*lineHeight + count/columns*panelHeight
			body += fmt.Sprintf("<g transform=\"translate(%d %d)\"><text font-weight=\"bold\">%s</text>\n%s</g>\n",
				margin+count%columns*panelWidth, top, p.title, drawn)
			count++
		}
	}
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d" font-family="sans-serif" font-size="12" fill="#222">
<rect width="100%%" height="100%%" fill="#fff"/>
<text x="%[3]d" y="28" font-size="16" font-weight="bold">%[4]s</text>
<text x="%[3]d" y="48" fill="#555">Three nodes; the default is three shards. Bar: median of the rounds. Line: least to most. Each panel has its own scale.</text>
%[5]s</svg>
`, columns*panelWidth+2*margin, top+panelHeight-lineHeight, margin, title, body)
}

func (r *Results) drawBars(scenario string, m Metric) (text string) {
	most, y := 0.0, 0
	for _, b := range bars {
		most = slices.Max(append(r.find(scenario, b.side).values(m), most))
	}
	for _, b := range bars {
		values, scale := r.find(scenario, b.side).values(m), barWidth/most
		if sum(values) == 0 {
			continue
		}
		y += lineHeight
		from, to := labelWidth+scale*slices.Min(values), labelWidth+scale*slices.Max(values)
		text += fmt.Sprintf(`<text x="%d" y="%d" text-anchor="end">%s</text>`, labelWidth-6, y, b.label)
		text += fmt.Sprintf(`<rect x="%d" y="%d" width="%.1f" height="14" fill="%s"/>`, labelWidth, y-11, scale*median(values), b.color)
		text += fmt.Sprintf(`<path d="M%.1f %dH%.1f" stroke="#222"/>`, from, y-4, to)
		text += fmt.Sprintf("<text x=\"%.1f\" y=\"%d\">%s</text>\n", to+6, y, m.Format(median(values)))
	}
	return text
}
