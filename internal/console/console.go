// Package console has the files of the web console, which each node serves at /console.
//
// The scripts in files/ are ES modules that browsers run directly; there is no build step. main.js
// starts the page and selects one of the views cluster.js, data.js and operations.js. A view is a
// function from state to elements, and dom.js updates the page to match the view's result. api.js
// makes all requests, and their handlers are in internal/httpapi.
package console

import (
	"cmp"
	"embed"
	"path"
)

//go:embed files
var files embed.FS

// SecurityPolicy is the Content-Security-Policy of all files. The page loads nothing from other
// origins, cannot be put into a frame, and cannot turn text into HTML or code.
const SecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; " +
	"trusted-types 'none'"

// File returns a file with its media type. The name "" stands for the page itself.
func File(name string) (content []byte, contentType string, found bool) {
	name = cmp.Or(name, "index.html")
	content, err := files.ReadFile("files/" + name)
	// Use a fixed table, because package mime reads its table from the host system.
	contentType = map[string]string{
		".html": "text/html; charset=utf-8",
		".css":  "text/css; charset=utf-8",
		".js":   "text/javascript; charset=utf-8",
		".svg":  "image/svg+xml; charset=utf-8",
	}[path.Ext(name)]
	return content, contentType, err == nil
}
