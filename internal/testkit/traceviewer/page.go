package traceviewer

import (
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"encoding/json"
	"io"
	"strings"
)

//go:embed page
var pageFiles embed.FS

// generator marks a file as a trace viewer.
const generator = `<meta name="generator" content="kvorum trace viewer">`

// writePage puts style, scripts and data into one file. Its policy allows only these, because keys
// and values are shown and may contain anything.
func writePage(w io.Writer, d any) error {
	content, err := json.Marshal(d) // it escapes "<", so no text can end the script element
	if err != nil {
		return err
	}
	style := joined("page.css", "drawing.css")
	script := joined("dom.js", "run.js", "player.js", "story.js", "cluster.js", "events.js", "axis.js", "controls.js", "main.js")
	_, err = strings.NewReplacer(
		"{{generator}}", generator,
		"{{policy}}", "default-src 'none'; style-src "+hashOf(style)+"; script-src "+hashOf(script),
		"{{style}}", style, "{{script}}", script, "{{data}}", string(content),
	).WriteString(w, joined("page.html"))
	return err
}

func joined(names ...string) string {
	var all strings.Builder
	for _, name := range names {
		content, err := pageFiles.ReadFile("page/" + name)
		if err != nil {
			panic(err) // the files are part of the program
		}
		all.Write(content)
	}
	return all.String()
}

func hashOf(text string) string {
	sum := sha256.Sum256([]byte(text))
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}
