//go:build integration

package traceviewer

import (
	"path/filepath"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/browsertest"
)

const presentEvent = "#events [aria-current=true]"

func open(t *testing.T, b *browsertest.Browser, r *Run) {
	t.Helper()
	name := filepath.Join(t.TempDir(), File)
	if err := r.WriteFile(name); err != nil {
		t.Fatal(err)
	}
	b.Open("file://" + name)
}

func TestPageWorksInABrowser(t *testing.T) {
	browser := browsertest.Start(t)
	for name, test := range map[string]func(*testing.T, *browsertest.Browser){
		"opens at the violation": opensAtTheViolation, "steps": steps, "plays": plays, "filters": filters,
		"fits a dark phone": fitsADarkPhone, "shows other runs": showsOtherRuns, "shows a history": showsAHistory,
	} {
		t.Run(name, func(t *testing.T) {
			b := browser.For(t)
			b.Viewport(1280, 800)
			b.Dark(false)
			open(t, b, staleRead(t))
			test(t, b)
		})
	}
}

func opensAtTheViolation(_ *testing.T, b *browsertest.Browser) {
	b.WaitTextIn("h1", `n1 answered a read of key "colour" with an old value`)
	b.WaitTextIn("#clock", "2.8400 s")
	b.WaitTextIn("#cluster", "n1 leader, term 2")
	b.WaitTextIn("#cluster", "n2 leader, term 3")
	b.WaitText("Cut: n1 ↔ n2, n1 ↔ n3.")
	b.WaitText("may or may not be a cause")
	b.WaitTextIn("#axis", "isolate at n1")
	b.Screenshot("trace-viewer")
	b.ClickText("n3 ended with a panic")
	b.WaitTextIn("h1", "n3 ended with a panic")
	b.WaitTextIn("#cluster", "n3 down")
}

func showsAHistory(t *testing.T, b *browsertest.Browser) {
	open(t, b, registerRun(t))
	b.WaitTextIn("#clock", "550 ns")
	b.WaitTextIn("#axis", `client 0: get() -> "<b>"`)
	b.WaitTextIn("#axis", "kill")
}

func steps(_ *testing.T, b *browsertest.Browser) {
	b.ClickText("‹ Step")
	b.WaitTextIn(presentEvent, "Client 2 asks to read")
	b.Press("3", browsertest.Left)
	b.WaitTextIn(presentEvent, "n3 votes for n2 in term 3")
	b.WaitTextIn("#cluster", "n2 running")
	b.Press(browsertest.Left, browsertest.Left) // these two have the same time
	b.WaitTextIn(presentEvent, "asks n1 for a vote in term 3 (never arrives)")
	b.Press(browsertest.Right)
	b.WaitTextIn(presentEvent, "asks n3 for a vote")
	b.Click("#axis .mark circle:last-of-type")
	b.WaitTextIn("#clock", "2.1000 s")
	b.WaitText("No fault is active.")
	b.Click("#axis")
	b.WaitTextIn("#clock", "2.4")
	b.Press(browsertest.End)
	b.WaitTextIn("#clock", "6.0000 s")
	b.ClickText("To the violation")
	b.WaitTextIn("#clock", "2.8400 s")
}

func plays(_ *testing.T, b *browsertest.Browser) {
	b.Press("5", " ")
	b.WaitTextIn("#steps [aria-current=true]", "violation") // it stops there by itself
	b.WaitTextIn("#play", "Play")
	b.Press("+", "+", "+") // so slow that it does not reach the end on a busy machine
	b.ClickText("Play")
	b.Wait("parseFloat(clock.innerText) > 2.84")
	b.ClickText("Stop")
	b.WaitTextIn("#play", "Play")
	b.ClickText("Play these steps")
	b.Wait("parseFloat(clock.innerText) < 2.84")
}

func filters(_ *testing.T, b *browsertest.Browser) {
	b.WaitNoText("a heartbeat as leader")
	b.ClickText("heartbeats")
	b.WaitText("n1 sends n2 a heartbeat as leader")
	b.WaitTextIn("#cluster", "n3 running")
	b.ClickText("Whole run")
	b.WaitText("0.000 s to 6.000 s")
	b.Press(browsertest.Tab, browsertest.Tab, browsertest.Up) // all shards
	b.WaitTextIn("#cluster", "n3 leads shard 1")
}

func fitsADarkPhone(_ *testing.T, b *browsertest.Browser) {
	const red = `getComputedStyle(document.body).backgroundColor.match(/\d+/)[0]`
	b.Wait(red + " > 200")
	b.Dark(true)
	b.Viewport(390, 844)
	b.Wait(red + " < 50")
	b.Wait("[...document.querySelectorAll('section, button, svg text')].every(e => " +
		"e.getBoundingClientRect().right <= 390)")
	b.Wait("play.getBoundingClientRect().bottom <= innerHeight")
	b.ClickText("‹ Step")
	b.WaitTextIn("#clock", "2.8200 s")
}

func showsOtherRuns(t *testing.T, b *browsertest.Browser) {
	good := staleRead(t)
	good.Failures, good.Messages, good.Title = nil, nil, "</script><img src=x> {{data}}"
	open(t, b, good)
	b.WaitText("No violation was found")
	b.WaitText(good.Title)
	b.WaitNoText("To the violation")
	b.Press(browsertest.Home)
	b.WaitText("No fault is active.")
	b.Click("#chapters button")
	b.WaitText("Faults: isolate at n1.")
	open(t, b, &Run{})
	b.Press(browsertest.Right, "v", "1", "-")
	b.WaitTextIn("#clock", "0 ns")
}
