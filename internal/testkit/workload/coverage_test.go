package workload

import (
	"bufio"
	"bytes"
	"context"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/getkin/kin-openapi/openapi3"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// textOf returns the files that match the patterns, except tests.
func textOf(t *testing.T, patterns ...string) (text string) {
	t.Helper()
	for _, pattern := range patterns {
		files, _ := filepath.Glob(pattern) // the patterns are valid
		for _, file := range slices.DeleteFunc(files, func(f string) bool { return strings.HasSuffix(f, "_test.go") }) {
			content, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			text += string(content)
		}
	}
	return text
}

// listedUnder returns a function that says whether a section of docs/simulator.md has a name.
func listedUnder(t *testing.T, heading string) func(name string) bool {
	_, section, _ := strings.Cut(textOf(t, "../../../docs/simulator.md"), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	return func(name string) bool { return strings.Contains(section, "`"+name+"`") }
}

// calls has what programs have sent: "METHOD path" and "METHOD path parameter", as in openapi.yaml.
type calls struct {
	mu    sync.Mutex
	paths map[string]*regexp.Regexp
	sent  map[string]bool
}

// note ignores bytes that do not begin a request.
func (c *calls) note(b []byte) {
	r, err := http.ReadRequest(bufio.NewReader(bytes.NewReader(b)))
	if err != nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for path, pattern := range c.paths {
		if pattern.MatchString(r.URL.EscapedPath()) {
			c.sent[r.Method+" "+path] = true
			for _, name := range slices.AppendSeq(slices.Collect(maps.Keys(r.Header)), maps.Keys(r.URL.Query())) {
				c.sent[r.Method+" "+path+" "+strings.ToLower(name)] = true
			}
		}
	}
}

// missing returns the calls and parameters that were not sent and are not listed. A parameter can
// be listed for one call, or for all.
func (c *calls) missing(api *openapi3.T, isListed func(string) bool) (missing []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for path, item := range api.Paths.Map() {
		for method, operation := range item.Operations() {
			call := method + " " + path
			if isListed(method) {
				continue
			}
			if !c.sent[call] && !isListed(call) {
				missing = append(missing, call)
			}
			for _, p := range slices.Concat(item.Parameters, operation.Parameters) {
				name := p.Value.Name
				if p.Value.In != "path" && !c.sent[call+" "+strings.ToLower(name)] && !isListed(name) &&
					!isListed(call+"?"+name) {
					missing = append(missing, call+"?"+name)
				}
			}
		}
	}
	return missing
}

// TestEachCallIsSentOrListed runs all features against a correct node, which must break no promise,
// until they have sent each call of openapi.yaml with each of its parameters.
func TestEachCallIsSentOrListed(t *testing.T) {
	api, err := openapi3.NewLoader().LoadFromData([]byte(wire.OpenAPI()))
	if err != nil {
		t.Fatal(err)
	}
	c := &calls{paths: map[string]*regexp.Regexp{}, sent: map[string]bool{}}
	for path := range api.Paths.Map() {
		c.paths[path] = regexp.MustCompile("^" + regexp.MustCompile(`\{.*?\}`).ReplaceAllString(path, ".+") + "$")
	}
	isUnseen, isAdministrative := listedUnder(t, "What it cannot see"), listedUnder(t, "Calls of administrators")
	isListed := func(name string) bool { return isUnseen(name) || isAdministrative(name) }
	memnet.Test(t, func(t *testing.T) {
		ctx, stop := context.WithTimeout(t.Context(), 2*time.Minute)
		defer stop()
		var polling sync.WaitGroup
		defer polling.Wait()
		polling.Go(func() {
			for ctx.Err() == nil && len(c.missing(api, isListed)) > 0 {
				time.Sleep(time.Second)
			}
			stop()
		})
		features := slices.DeleteFunc(Features(), func(f Feature) bool {
			return f.Name == FeatureTokens || f.Name == FeatureBulk
		})
		a := Applications{Features: features, CatchUp: 30 * time.Second, Broken: func(err error) { t.Error(err) }}
		runFeatures(ctx, t, a, tappedConn{sent: c.note, received: func([]byte) {}})
	})
	for _, name := range c.missing(api, isListed) {
		t.Errorf("no program sends `%s`: add it to a feature, or to docs/simulator.md with the reason", name)
	}
}

// TestEachPartOfTheClientIsUsedOrListed looks for methods, options and settings in the source.
func TestEachPartOfTheClientIsUsedOrListed(t *testing.T) {
	source, isListed := textOf(t, "*.go", "../../../sim/internal/guest/*.go"), listedUnder(t, "What it cannot see")
	uses := map[string]string{}
	for method := range reflect.TypeFor[*client.Client]().Methods() {
		uses["Client."+method.Name] = `\b(c|cl|client|own)\.` + method.Name + `\b`
	}
	for _, option := range regexp.MustCompile(`func ([A-Z]\w*)\(.*\) Option `).
		FindAllStringSubmatch(textOf(t, "../../../client/*.go"), -1) {
		uses["client."+option[1]] = `\bclient\.` + option[1] + `\(`
	}
	for _, settings := range []any{client.Config{}, client.RetryPolicy{}, client.ListOptions{}, client.WatchOptions{}} {
		for field := range reflect.TypeOf(settings).Fields() {
			uses[reflect.TypeOf(settings).Name()+"."+
				field.Name] = `\b(` + field.Name + `: |(c|options)\.` + field.Name + `\b.* = )`
		}
	}
	for name, use := range uses {
		if isUsed := regexp.MustCompile(use).MatchString(source); isUsed == isListed(name) {
			t.Errorf("`%s` is used: %t, and docs/simulator.md says the opposite", name, isUsed)
		}
	}
}

func TestEachFeatureIsDocumented(t *testing.T) {
	isListed := listedUnder(t, "Features")
	for _, f := range Features() {
		if !isListed(f.Name) {
			t.Errorf("docs/simulator.md does not describe %s", f.Name)
		}
	}
}
