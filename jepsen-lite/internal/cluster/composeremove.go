package cluster

import (
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"syscall"

	"github.com/kvorum/kvorum/jepsen-lite/internal/dockernet"
)

// removeScript waits for the end of its input. Then it removes all that has the label $1, the
// containers with the label $2, and the image $3. It looks again after a removal, because the
// engine may still execute a request of an interrupted command. For networks see keepsNetwork.
const removeScript = `read -r _
trap '' PIPE
for attempt in 1 2 3 4 5; do
	containers=$(docker ps -aq --filter "label=$1" && docker ps -aq --filter "label=$2") || exit
	[ -n "$containers" ] || break
	docker rm -f -v $containers
done
docker network prune -f --filter "label=$1" &
docker image rm --no-prune "$3" 2>/dev/null &
volumes=$(docker volume ls -q --filter "label=$1") || exit
[ -z "$volumes" ] || docker volume rm $volumes || exit
wait
[ -z "$containers" ]`

// startCleaner starts the process that removes the deployment, also if this process dies.
func (c *Compose) startCleaner() (err error) {
	c.cleaner = exec.Command("sh", "-c", removeScript, "cleaner", "com.docker.compose.project="+c.Project, dockernet.Label+"="+c.Project+"_cluster", c.Image())
	c.cleaner.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // Ctrl-C must not end it
	c.cleaner.Stderr = new(strings.Builder)
	if c.cleanerInput, err = c.cleaner.StdinPipe(); err != nil {
		return err
	}
	return c.cleaner.Start()
}

// Remove kills and removes the containers of the project, and removes its networks, its volumes and
// the name of its image. Call it once.
func (c *Compose) Remove() error {
	if err := errors.Join(c.cleanerInput.Close(), c.cleaner.Wait(), c.ports.close()); err != nil {
		return fmt.Errorf("remove the deployment %s: %w\n%s", c.Project, err, c.cleaner.Stderr)
	}
	return nil
}
