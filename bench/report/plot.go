package report

import (
	"fmt"
	"slices"
)

// Sizes in pixels.
const (
	panelWidth = 420
	labelWidth = 110
	barWidth   = 220
	lineHeight = 20
	margin     = 16
	columns    = 2
)

const (
	darkBlue  = "#2b83c6"
	lightBlue = "#8ecbf0"
	orange    = "#e69f00"
)

// figure describes a plot.
type figure struct {
	title, note string
	panels      []panel
	oneScale    bool // for all panels
}

type panel struct {
	title, scenario string
	metric          Metric
	bars            []bar
}

type bar struct{ side, label, color string }

func againstEtcd(title string, m Metric) figure {
	f := figure{title: title, note: "Three nodes; the default is three shards. Each panel has its own scale."}
	bars := []bar{
		{"kvorum-default", "kvorum, default", darkBlue},
		{"kvorum", "kvorum, 1 shard", lightBlue},
		{"etcd", "etcd", orange},
	}
	for _, p := range []struct{ scenario, title string }{
		{"put-64", "put, 64 clients"},
		{"put-256", "put, 256 clients"},
		{"put-1", "put, 1 client"},
		{"batch", "puts in batches of 128 (atomic only in etcd)"},
		{"get-64", "get, 64 clients"},
		{"get-256", "get, 256 clients"},
		{"client-put", "put, 256 goroutines share one Go client"},
		{"client-get", "get, 256 goroutines share one Go client"},
	} {
		f.panels = append(f.panels, panel{p.title, p.scenario, m, bars})
	}
	return f
}

func acrossRegions() figure {
	f := figure{
		title:    "Latency with a round trip of 60 ms between nodes (less is better)",
		note:     "Three voters, 32 clients.",
		oneScale: true,
	}
	for _, w := range append(regionRows(), row{
		title:    "put at the leader: median",
		scenario: "regions",
		metric:   Median,
	}) {
		f.panels = append(f.panels, panel{
			w.title,
			w.scenario,
			w.metric,
			[]bar{{"kvorum" + w.variant, "kvorum", darkBlue}, {"etcd" + w.variant, "etcd", orange}},
		})
	}
	return f
}

func withMoreNodes() figure {
	f := figure{
		title:    "Operations a second with 3 and 9 nodes (more is better)",
		note:     "Each node has 12 % of a core, leads one shard, and has 64 clients.",
		oneScale: true,
	}
	for _, s := range scalings {
		side := "kvorum" + s.variant
		f.panels = append(f.panels, panel{
			s.title, "nodes", Rate, []bar{{side + "-3", "3 nodes", lightBlue}, {side + "-9", "9 nodes", darkBlue}},
		})
	}
	return f
}

// plot draws an SVG with the panels that were measured.
func (r *Results) plot(f figure) string {
	body, count, top := "", 0, 0
	panelHeight := (len(f.panels[0].bars) + 2) * lineHeight
	for _, p := range f.panels {
		most := r.most(p)
		if f.oneScale {
			most = r.most(f.panels...)
		}
		if drawn := r.drawBars(p, barWidth/most); drawn != "" {
			top = 4*lineHeight + count/columns*panelHeight
			body += fmt.Sprintf("<g transform=\"translate(%d %d)\"><text font-weight=\"bold\">%s</text>\n%s</g>\n",
				margin+count%columns*panelWidth, top, p.title, drawn)
			count++
		}
	}
	return fmt.Sprintf(
		`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d"
font-family="sans-serif" font-size="12" fill="#222">
<rect width="100%%" height="100%%" fill="#fff"/>
<text x="%[3]d" y="28" font-size="16" font-weight="bold">%[4]s</text>
<text x="%[3]d" y="48" fill="#555">%[5]s Bar: median of the rounds. Line: least to most.</text>
%[6]s</svg>
`, columns*panelWidth+2*margin, top+panelHeight-lineHeight, margin, f.title, f.note, body)
}

// most is the highest value in any round of these panels.
func (r *Results) most(panels ...panel) (most float64) {
	for _, p := range panels {
		for _, b := range p.bars {
			most = slices.Max(append(r.find(p.scenario, b.side).values(p.metric), most))
		}
	}
	return most
}

func (r *Results) drawBars(p panel, scale float64) (text string) {
	y := 0
	for _, b := range p.bars {
		values := r.find(p.scenario, b.side).values(p.metric)
		if sum(values) == 0 {
			continue
		}
		y += lineHeight
		from, to := labelWidth+scale*slices.Min(values), labelWidth+scale*slices.Max(values)
		text += fmt.Sprintf(`<text x="%d" y="%d" text-anchor="end">%s</text>`, labelWidth-6, y, b.label)
		text += fmt.Sprintf(`<rect x="%d" y="%d" width="%.1f" height="14" fill="%s"/>`,
			labelWidth, y-11, scale*median(values), b.color)
		text += fmt.Sprintf(`<path d="M%.1f %dH%.1f" stroke="#222"/>`, from, y-4, to)
		text += fmt.Sprintf("<text x=\"%.1f\" y=\"%d\">%s</text>\n", to+6, y, p.metric.Format(median(values)))
	}
	return text
}
