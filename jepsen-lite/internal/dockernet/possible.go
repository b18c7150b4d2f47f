package dockernet

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"github.com/kvorum/kvorum/jepsen-lite/internal/netns"
)

// ErrNoTools is returned if Image does not exist and cannot be built here.
var ErrNoTools = errors.New("no image " + Image)

// tryWithin limits the duration of Try. It takes about one second, or three on a busy machine.
const tryWithin = 30 * time.Second

// Possible returns an error if there is no engine or if it cannot write rules. It returns an
// ErrNoTools if neither the image nor the tools to build it are there. It does not build the image.
// Only Try, after the image was built, shows whether the image works.
func Possible() error {
	ctx, cancel := context.WithTimeout(context.Background(), tryWithin)
	defer cancel()
	has, err := exec.CommandContext(ctx, "docker", "image", "ls", "-q", Image).CombinedOutput()
	switch {
	case err != nil:
		return fmt.Errorf("docker image ls: %w: %s", err, strings.TrimSpace(string(has)))
	case len(has) > 0:
		return Try(ctx)
	}
	if _, err := exec.LookPath("apt-get"); err != nil {
		return fmt.Errorf("%w, and to make it from Debian packages: %w", ErrNoTools, err)
	}
	return nil
}

// Try writes all kinds of rules into a separate temporary network, to check that the image and the
// kernel support them. It needs the Image.
func Try(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, tryWithin)
	defer cancel()
	queue, err := netns.Queue(128)
	if err != nil {
		return err
	}
	f := &Fault{Links: []netns.Link{{From: "there", To: "here"}}, PerMill: 500, table: "kvorum_trial"}
	script := f.write("here", map[string]string{"there": "192.0.2.1"}) + "nft -j list counters table ip " + f.table + "\n" + slowDown("lo", queue)
	cmd := exec.CommandContext(ctx, "docker", oneShot("none", "trial")...)
	cmd.Stdin = strings.NewReader(script)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("a trial of rules for a container's network: %w: %s", err, strings.TrimSpace(string(out)))
	}
	return nil
}
