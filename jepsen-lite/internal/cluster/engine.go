package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/kvorum/kvorum/jepsen-lite/internal/dockernet"
)

// ErrNoDocker is returned if there is no container engine or no compose command.
var ErrNoDocker = errors.New("containers can't be run here")

const (
	engineTimeout   = 30 * time.Second // for a request for its version
	netToolsTimeout = 10 * time.Minute // for installing packages and building the image
)

// EnginePossible returns an ErrNoDocker if containers cannot be run here.
func EnginePossible(ctx context.Context) error {
	_, err := findCompose(ctx)
	return err
}

// findCompose checks that the engine answers, and returns the compose command.
func findCompose(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, engineTimeout)
	defer cancel()
	if out, err := exec.CommandContext(ctx, "docker", "info", "-f", "{{.ServerVersion}}").CombinedOutput(); err != nil {
		return nil, fmt.Errorf("%w: docker info: %w: %s", ErrNoDocker, err, strings.TrimSpace(string(out)))
	}
	if exec.CommandContext(ctx, "docker", "compose", "version").Run() == nil {
		return []string{"docker", "compose"}, nil
	}
	if _, err := exec.LookPath("docker-compose"); err != nil {
		return nil, fmt.Errorf("%w: neither docker compose nor docker-compose", ErrNoDocker)
	}
	return []string{"docker-compose"}, nil
}

// NetTools runs `make nettools` in the checkout, and checks that the image can write network rules.
func NetTools(ctx context.Context, checkout string) error {
	ctx, cancel := context.WithTimeout(ctx, netToolsTimeout)
	defer cancel()
	cmd := command(ctx, "make", "--no-print-directory", "nettools")
	cmd.Dir = checkout
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("make nettools: %w: %s", err, strings.TrimSpace(string(out)))
	}
	return dockernet.Try(ctx)
}

// Image returns the name of the deployment's image of kvorum. Each deployment has its own, so that
// a test never replaces the image of a user.
func (c *Compose) Image() string { return "kvorum/kvorum:" + c.Project }

// BuildImages makes all images as a user does. The Dockerfile compiles kvorum, which takes minutes.
func (c *Compose) BuildImages(ctx context.Context) error {
	if _, err := c.run(ctx, c.env, "make", "--no-print-directory", "images"); err != nil {
		return err
	}
	_, err := c.Do(ctx, "build", "--force-rm", c.Nodes()[0])
	return err
}

// BuildImagesFrom builds the images that Up needs from an already compiled program, which takes
// only seconds. It runs only the last stage of the Dockerfile. The program must be a static Linux
// binary (see BuildStatic).
func (c *Compose) BuildImagesFrom(ctx context.Context, program string) error {
	if _, err := c.run(ctx, c.env, "make", "--no-print-directory", "images", "IMAGES=haproxy"); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "kvorum-image-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	dockerfile, err := os.ReadFile(filepath.Join(c.directory, "Dockerfile"))
	if err != nil {
		return err
	}
	lastStage := dockerfile[bytes.LastIndex(dockerfile, []byte("\nFROM "))+1:]
	err = os.WriteFile(filepath.Join(dir, "Dockerfile"),
		append([]byte("FROM scratch AS build\nCOPY out /out\n"), lastStage...), 0o644)
	for _, name := range []string{"data", "secret", "haproxy"} {
		err = errors.Join(err, os.MkdirAll(filepath.Join(dir, "out", name), 0o755))
	}
	copied := filepath.Join(dir, "out", "kvorum")
	if err := errors.Join(err, copyFile(copied, program), os.Chmod(copied, 0o755)); err != nil {
		return err
	}
	_, err = c.Docker(ctx, "build", "--force-rm", "-t", c.Image(), dir)
	return err
}

func copyFile(to, from string) error {
	text, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return os.WriteFile(to, text, 0o644)
}
