//go:build integration

package browsertest

import (
	"net/url"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
)

// problems collects the things that no page may do: exceptions, policy violations, and requests to
// unexpected hosts.
type problems struct {
	mu    sync.Mutex
	hosts map[string]bool // those that the test opened
	found []string
	// counts the requests that failed because the network of the machine changed
	cancelledByNetwork atomic.Int64
}

func hostOf(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return address
	}
	return u.Host
}

func (p *problems) allow(address string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hosts[hostOf(address)] = true
}

func (p *problems) observe(event any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch e := event.(type) {
	case *runtime.EventExceptionThrown:
		text := e.ExceptionDetails.Text
		if thrown := e.ExceptionDetails.Exception; thrown != nil {
			text += " " + thrown.Description
		}
		p.found = append(p.found, "exception: "+text)
	case *log.EventEntryAdded:
		if strings.Contains(e.Entry.Text, "Content Security Policy") {
			p.found = append(p.found, "policy violation: "+e.Entry.Text)
		}
	case *network.EventLoadingFailed:
		if e.ErrorText == "net::ERR_NETWORK_CHANGED" {
			p.cancelledByNetwork.Add(1)
		}
	case *network.EventRequestWillBeSent:
		if strings.HasPrefix(e.Request.URL, "http") && !p.hosts[hostOf(e.Request.URL)] {
			p.found = append(p.found, "request to another host: "+e.Request.URL)
		}
	}
}

func (p *problems) take() (found []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	found, p.found = p.found, nil
	return found
}

func (b *Browser) reportProblems() {
	_, _ = try(b, chromedp.Evaluate[bool]("true")) // earlier events arrive before this reply
	for _, problem := range b.problems.take() {
		b.t.Errorf("%s", problem)
	}
}
