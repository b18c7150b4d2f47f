//go:build integration

package browsertest

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
)

// Viewport sets the size of the window. A phone has about 390 x 844 pixels.
func (b *Browser) Viewport(width, height int) {
	b.t.Helper()
	run(b, "set the viewport", chromedp.EmulateViewport(int64(width), int64(height)))
}

// Dark sets whether the user prefers dark or light pages.
func (b *Browser) Dark(dark bool) {
	b.t.Helper()
	scheme := &emulation.MediaFeature{Name: "prefers-color-scheme", Value: "light"}
	if dark {
		scheme.Value = "dark"
	}
	run(b, "prefer "+scheme.Value, chromedp.Func(func(ctx context.Context, _ *chromedp.Target) error {
		_, err := chromedp.Call(ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
			Features: []*emulation.MediaFeature{scheme},
		})
		return err
	}))
}

// Screenshot saves the window as docs/images/NAME.png. It does so only with KVORUM_SCREENSHOTS=1,
// so that other test runs change no file of the repository.
func (b *Browser) Screenshot(name string) {
	b.t.Helper()
	if os.Getenv("KVORUM_SCREENSHOTS") != "1" {
		return
	}
	goMod, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		b.t.Fatalf("find the repository: %v", err)
	}
	directory := filepath.Join(filepath.Dir(strings.TrimSpace(string(goMod))), "docs", "images")
	if err := os.MkdirAll(directory, 0o755); err != nil {
		b.t.Fatal(err)
	}
	image := run(b, "take a screenshot", chromedp.CaptureScreenshot())
	if err := os.WriteFile(filepath.Join(directory, name+".png"), image, 0o644); err != nil {
		b.t.Fatal(err)
	}
}
