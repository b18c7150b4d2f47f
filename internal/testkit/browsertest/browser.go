//go:build integration

// Package browsertest tests pages in headless Chromium, by what a person sees and does.
//
// A test fails if its page throws an exception, breaks its content security policy, or sends a
// request to a host that the test did not open. The package has the build tag integration, since
// it needs Chromium, and its driver takes long to compile.
package browsertest

import (
	"context"
	"os/exec"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

// Browser is one tab of a Chromium. Its methods end the test if they fail, so only the
// goroutine of the test may call them.
type Browser struct {
	// Timeout limits each call. It is long, because only a failing test waits until it expires.
	Timeout time.Duration

	t        testing.TB
	tab      context.Context
	problems *problems
}

// Start starts a browser that ends with the test. Its window has a light color scheme and 1280 x
// 800 pixels.
func Start(t testing.TB) *Browser {
	t.Helper()
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(findChromium(t)),
		chromedp.NoSandbox, // the sandbox does not start as root
		chromedp.DisableGPU,
		chromedp.IgnoreCertErrors, // test clusters use their own certificate authority
		chromedp.WSURLReadTimeout(3*time.Minute))
	process, stop := chromedp.NewExecAllocator(context.Background(), options...)
	found := &problems{hosts: map[string]bool{}}
	tab, closeTab := chromedp.NewContext(process, chromedp.WithListener(found.observe))
	t.Cleanup(func() {
		closeTab()
		stop()
	})
	// The first call has no timeout, because the browser ends when the context of the first call
	// ends.
	if err := chromedp.Do(tab); err != nil {
		t.Fatalf("start Chromium: %v", err)
	}
	b := (&Browser{Timeout: 2 * time.Minute, tab: tab, problems: found}).For(t)
	b.Viewport(1280, 800)
	b.Dark(false)
	return b
}

// For returns the same browser for use in a subtest, which is much faster than starting another
// browser.
func (b *Browser) For(t testing.TB) *Browser {
	sub := *b
	sub.t = t
	t.Cleanup(sub.reportProblems)
	return &sub
}

// NewTab opens another tab, which shares connections, cookies and shared workers with this one.
func (b *Browser) NewTab() *Browser {
	b.t.Helper()
	tab, closeTab := chromedp.NewContext(b.tab, chromedp.WithListener(b.problems.observe))
	b.t.Cleanup(closeTab)
	if err := chromedp.Do(tab); err != nil {
		b.t.Fatalf("open a tab: %v", err)
	}
	other := *b
	other.tab = tab
	return &other
}

// Allow lets pages send requests to the host and port of a URL.
func (b *Browser) Allow(url string) { b.problems.allow(url) }

func findChromium(t testing.TB) string {
	t.Helper()
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	t.Fatal("Chromium is not installed (Debian: package chromium)")
	return ""
}

// Open loads a page. From now on pages may send requests to its host and port.
func (b *Browser) Open(url string) {
	b.t.Helper()
	b.problems.allow(url)
	load(b, "open "+url, chromedp.Navigate(url))
}

// Reload loads the page again.
func (b *Browser) Reload() {
	b.t.Helper()
	load(b, "reload", chromedp.Reload())
}

// load runs an action that loads a page, and retries it if the machine's network changed meanwhile.
// Chromium cancels requests when that happens, and other tests add and remove network interfaces.
func load[T any](b *Browser, what string, action chromedp.Action[T]) {
	b.t.Helper()
	const attempts = 5
	for range attempts {
		before := b.problems.cancelledByNetwork.Load()
		_, err := try(b, action)
		_, _ = try(b, chromedp.Evaluate[bool]("true")) // earlier events arrive before this reply
		if b.problems.cancelledByNetwork.Load() != before {
			continue
		}
		if err != nil {
			b.t.Fatalf("%s: %v", what, err)
		}
		return
	}
	b.t.Fatalf("%s: the network changed during each of %d attempts", what, attempts)
}

func try[T any](b *Browser, action chromedp.Action[T]) (T, error) {
	ctx, cancel := context.WithTimeout(b.tab, b.Timeout)
	defer cancel()
	return chromedp.Run(ctx, action)
}

func run[T any](b *Browser, what string, action chromedp.Action[T]) T {
	b.t.Helper()
	value, err := try(b, action)
	if err != nil {
		b.t.Fatalf("%s: %v", what, err)
	}
	return value
}
