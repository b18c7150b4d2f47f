package httpapi_test

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// rfcRow is a row of the table in docs/http-conformance.md: a request and its reply, as code spans.
type rfcRow struct {
	section string
	request []string // request line, header lines, "no NAME", "> body"
	reply   []string // see checkSpan
}

var codeSpan = regexp.MustCompile("`([^`]*)`")

func spans(cell string) []string {
	var all []string
	for _, m := range codeSpan.FindAllStringSubmatch(cell, -1) {
		all = append(all, strings.ReplaceAll(m[1], `\r\n`, "\r\n"))
	}
	return all
}

func readPage(t *testing.T, name string) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(page)
}

func rfcRows(t *testing.T) []rfcRow {
	t.Helper()
	_, table, found := strings.Cut(readPage(t, "http-conformance.md"),
		"| section | what kvorum does | request | reply |\n|---|---|---|---|\n")
	if !found {
		t.Fatal("the page has no table of sections")
	}
	var rows []rfcRow
	for line := range strings.SplitSeq(table, "\n") {
		cells := strings.Split(line, " | ")
		if !strings.HasPrefix(line, "|") {
			break
		}
		if len(cells) != 4 {
			t.Fatalf("%d cells: %s", len(cells), line)
		}
		row := rfcRow{strings.Trim(cells[0], "| "), spans(cells[2]), spans(cells[3])}
		if len(row.request) == 0 || len(row.reply) == 0 {
			t.Fatalf("no request or no reply: %s", line)
		}
		rows = append(rows, row)
	}
	return rows
}

// TestHTTPIsAsDocumented sends each request of the table to a router, to the key's leader and to a
// node of another shard.
func TestHTTPIsAsDocumented(t *testing.T) {
	c := sharedCluster(t)
	rows := rfcRows(t)
	if len(rows) < 80 {
		t.Errorf("only %d rows: is the table read as it is written?", len(rows))
	}
	for _, address := range []string{c.address, c.leader(t, 2).APIAddress(), c.follower(t, 0).APIAddress()} {
		base := "http://" + address
		for _, row := range rows {
			c.do(t, request{method: "DELETE", base: base, path: "/v1/kv/gone"})
			tag := c.put(t, base, "there", "0123456789").header.Get("ETag")
			changes := row.run(t, address, tag)
			r := c.get(t, base, "there")
			if !changes && (string(r.body) != "0123456789" || r.header.Get("ETag") != tag) {
				t.Errorf("%s %q changed the value to %q", row.section, row.request, r.body)
			}
		}
	}
}

// run sends the request and reports whether its reply says that something was changed.
func (row rfcRow) run(t *testing.T, address, tag string) (changes bool) {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(20 * time.Second))
	method, text := row.text(tag)
	if _, err := io.WriteString(conn, text); err != nil {
		t.Fatal(err)
	}
	in := bufio.NewReader(conn)
	var r *http.Response
	for _, want := range row.reply {
		if status, err := strconv.Atoi(want); err == nil {
			if r, err = http.ReadResponse(in, &http.Request{Method: method}); err != nil {
				t.Errorf("%s %q: %v", row.section, row.request, err)
				return false
			}
			if r.StatusCode != status {
				t.Errorf("%s %q at %s: %s, want %d", row.section, row.request, address, r.Status, status)
			}
		}
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		t.Errorf("%s %q: %v", row.section, row.request, err)
	}
	for _, want := range row.reply {
		if wrong := checkSpan(strings.ReplaceAll(want, `"4"`, tag), r, string(body)); wrong != "" {
			t.Errorf("%s %q at %s: %s; got %v %.300s", row.section, row.request, address, wrong, r.Header, body)
		}
	}
	return method != "GET" && method != "HEAD" && r.StatusCode < 300
}

// text is the request as it goes over the wire.
func (row rfcRow) text(tag string) (method, text string) {
	line, body, hasBody := row.request[0], "", false
	if !strings.Contains(line, "HTTP/") {
		line += " HTTP/1.1"
	}
	given, head := map[string]bool{}, ""
	for _, span := range row.request[1:] {
		name, _, _ := strings.Cut(strings.TrimPrefix(span, "no "), ":")
		given[name] = true
		switch {
		case strings.HasPrefix(span, "> "):
			body, hasBody = span[2:], true
		case !strings.HasPrefix(span, "no "):
			head += span + "\r\n"
		}
	}
	if !given["Host"] {
		head += "Host: 127.0.0.1\r\n"
	}
	if hasBody && !given["Content-Length"] && !given["Transfer-Encoding"] {
		head += fmt.Sprintf("Content-Length: %d\r\n", len(body))
	}
	method, _, _ = strings.Cut(strings.TrimSpace(line), " ")
	return method, line + "\r\n" + strings.ReplaceAll(head, `"4"`, tag) + "\r\n" + body
}

// checkSpan says what is wrong with a reply: "closes", "no NAME", "> body", "NAME: value", a
// problem's code, or NAME.
func checkSpan(want string, r *http.Response, body string) string {
	if _, err := strconv.Atoi(want); err == nil {
		return ""
	}
	name, value, isHeader := strings.Cut(want, ": ")
	absent, isAbsent := strings.CutPrefix(want, "no ")
	_, isCode := wire.Codes[wire.Code(want)]
	switch {
	case want == "closes" && !r.Close:
		return "the connection stays open"
	case want == "closes":
	case strings.HasPrefix(want, ">"):
		if body != strings.TrimPrefix(want[1:], " ") {
			return "another body than " + want[1:]
		}
	case isCode && !strings.Contains(body, `"code":"`+want+`"`), isAbsent && r.Header.Get(absent) != "",
		isHeader && r.Header.Get(name) != value,
		!isCode && !isAbsent && !isHeader && r.Header.Get(want) == "":
		return "want " + want
	}
	return ""
}

// TestErrorCodesAreDocumented: docs/http-api.md lists all problem codes with status, title and
// outcome.
func TestErrorCodesAreDocumented(t *testing.T) {
	codes := slices.SortedFunc(maps.Keys(wire.Codes), func(a, b wire.Code) int {
		return cmp.Or(cmp.Compare(wire.Codes[a].Status, wire.Codes[b].Status), cmp.Compare(a, b))
	})
	want := "| status | code | meaning | outcome |\n|---|---|---|---|\n"
	for _, code := range codes {
		if code == wire.CodeMisdirected || code == wire.CodeSlotMoved {
			continue // between nodes only
		}
		row := wire.Codes[code]
		want += fmt.Sprintf("| %d | `%s` | %s | %s |\n", row.Status, code, row.Title, row.Outcome)
	}
	if !strings.Contains(readPage(t, "http-api.md"), want) {
		t.Errorf("the page's table of errors should be\n%s", want)
	}
}
