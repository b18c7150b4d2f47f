package cluster

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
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
