//go:build integration

package browsertest

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/chromedp/cdproto/browser"
	"github.com/chromedp/chromedp"
)

// Download calls start, waits until the browser has downloaded one file, and returns its content.
func (b *Browser) Download(start func()) []byte {
	b.t.Helper()
	directory := b.t.TempDir()
	run(b, "allow downloads", chromedp.Func(func(ctx context.Context, _ *chromedp.Target) error {
		_, err := chromedp.Call(ctx, browser.SetDownloadBehavior, browser.SetDownloadBehaviorParams{
			Behavior:     "allow",
			DownloadPath: directory,
		})
		return err
	}))
	start()
	tick := time.Tick(25 * time.Millisecond)
	for deadline := time.Now().Add(b.Timeout); time.Now().Before(deadline); <-tick {
		// A file gets its name when it is complete.
		names, _ := filepath.Glob(filepath.Join(directory, "[^.]*"))
		if len(names) != 1 || strings.HasSuffix(names[0], ".crdownload") {
			continue
		}
		if content, err := os.ReadFile(names[0]); err == nil && len(content) > 0 {
			return content
		}
	}
	b.t.Fatalf("nothing was downloaded within %v", b.Timeout)
	return nil
}
