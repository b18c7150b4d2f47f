//go:build integration

package jepsenlite

import (
	"os/exec"
	"testing"
)

// debianPython finds the modules of Debian's packages. Another python3 in PATH may not.
const debianPython = "/usr/bin/python3"

// python prepares a Python program that finds the cluster and the package kvorum.
func (c securedCluster) python(t *testing.T, args ...string) *exec.Cmd {
	cmd := c.command(t, c.Token(), debianPython, append([]string{"-B"}, args...)...)
	cmd.Env = append(cmd.Env, "PYTHONPATH=../client/python")
	return cmd
}

func (t clientTest) inPython() bool { return t.driver.name == "python" || t.driver.name == "asyncio" }

// pythonTestsPass runs the tests of what only Python has, such as forks and the cancellation of
// tasks, and of what a driver cannot see, such as connections.
func pythonTestsPass(t *testing.T, c securedCluster) {
	output, err := c.python(t, "-m", "unittest", "discover", "../client/python/tests").CombinedOutput()
	if err != nil {
		t.Errorf("%v\n%s", err, output)
	}
}
