// Package traceviewer writes a run of the simulator or of jepsen-lite, or a history, as one web
// page that needs no other file. The page opens at the first failure, and lists the events that
// show it.
//
// All sentences are made here from recorded data. The scripts in page/ only draw and play them.
// Times are nanoseconds on the clock of the clients' history.
package traceviewer

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/testrun"
	lin "github.com/kvorum/kvorum/linearizability"
)

// File is the name of the trace viewer in the directory of a run.
const File = "viewer.html"

// Run is all that a trace viewer shows.
type Run struct {
	Title      string
	Verdict    string
	Warning    string   // what one must know to judge the verdict
	Notes      []string // what this kind of run cannot show
	End        int64
	Nodes      []string
	Periods    []Period
	Messages   []*Message
	Operations []lin.Operation
	Failures   []Failure
}

// Failure is an error that a check has found.
type Failure struct {
	Check  string
	Rule   string // what the check demands
	Detail string // in the words of the check
	At     int64
	Evidence
}

// Evidence is what a check knows about a failure. Each field may be empty.
type Evidence struct {
	Summary  string // one plain sentence
	Shard    *wire.Shard
	Messages []*Message
	Reply    *lin.Operation  // the reply that is wrong
	Earlier  []lin.Operation // what it contradicts
	Latest   []lin.Operation // the last operations on the key, which the time axis shows one by one
	Unsure   bool            // Reply only makes the error visible; an earlier reply may be the wrong one
}

// WriteFile writes the trace viewer. It replaces a file only if that is a trace viewer, because
// commands choose names beside the files of their user.
func (r *Run) WriteFile(name string) error {
	old, err := os.ReadFile(name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("write the trace viewer: %w", err)
	}
	if len(old) > 0 && !bytes.Contains(old, []byte(generator)) {
		return fmt.Errorf("%s exists and is not a trace viewer, so it is not replaced", name)
	}
	return testrun.WriteFile(name, func(w io.Writer) error { return writePage(w, r.data()) })
}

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
