package test

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	core "k8s.io/api/core/v1"
)

const (
	namespace = "shop"
	domain    = namespace + ".svc.cluster.local"
	waitLimit = 3 * time.Minute
)

// kubelet runs the pods of the manifests as Docker containers.
type kubelet struct {
	manifests
	t         *testing.T
	id        string // name of the image and the network, and prefix of the containers
	directory string // has the volumes
	dns       *dns
	last      netip.Addr            // the newest address
	pods      map[string]netip.Addr // by name
}

func newKubelet(t *testing.T) *kubelet {
	k := &kubelet{
		manifests: readManifests(t),
		t:         t,
		id:        fmt.Sprint("kvorum-pods-", os.Getpid()),
		directory: t.TempDir(),
		pods:      map[string]netip.Addr{},
	}
	k.buildImage()
	k.last = netip.AddrFrom4([4]byte{10, 244, byte(os.Getpid()), 1})
	k.docker("network", "create", "--internal", "--subnet", netip.PrefixFrom(k.last, 24).Masked().String(), "--gateway",
		k.last.String(), k.id)
	t.Cleanup(func() {
		for name := range k.pods {
			if t.Failed() {
				t.Logf("%s:\n%s", name, k.docker("logs", "--tail=30", k.container(name)))
			}
			k.kill(name)
		}
		k.docker("network", "rm", k.id)
	})
	k.dns = startDNS(t, k.last)
	k.write("resolv.conf",
		fmt.Sprintf("nameserver %s\nsearch %s svc.cluster.local cluster.local\noptions ndots:5\n", k.last, domain))
	for name, content := range k.secret.Data {
		k.write(filepath.Join(k.secret.Name, name), string(content))
	}
	return k
}

// buildImage leaves out the first stage of our Dockerfile, which would compile without a cache.
func (k *kubelet) buildImage() {
	k.write("image/Dockerfile", "FROM scratch\nCOPY kvorum /\nENTRYPOINT [\"/kvorum\"]\n")
	image := filepath.Join(k.directory, "image")
	build := exec.Command("go", "build", "-C", "../../..", "-trimpath", "-ldflags=-s -w", "-o", image, "./cmd/kvorum")
	build.Env, build.Stderr = append(os.Environ(), "CGO_ENABLED=0"), k.t.Output()
	check(k.t, build.Run())
	k.docker("build", "-q", "-t", k.id, image)
	k.t.Cleanup(func() { k.docker("rmi", k.id) })
}

func (k *kubelet) write(name, content string) {
	path := filepath.Join(k.directory, name)
	check(k.t, os.MkdirAll(filepath.Dir(path), 0o755))
	check(k.t, os.WriteFile(path, []byte(content), 0o644))
}

func (k *kubelet) container(pod string) string { return k.id + "-" + pod }

func (k *kubelet) newAddress() netip.Addr {
	k.last = k.last.Next()
	return k.last
}

// run starts a pod. Its name does not lead to it before publish.
func (k *kubelet) run(name string, pod core.PodSpec, at netip.Addr) {
	c, user := pod.Containers[0], pod.SecurityContext
	args := []string{
		"run",
		"--detach",
		"--name",
		k.container(name),
		"--hostname",
		name,
		"--network",
		k.id,
		"--ip",
		at.String(),
		fmt.Sprintf("--user=%d:%d", *user.RunAsUser, *user.RunAsGroup),
		fmt.Sprint("--memory=", c.Resources.Limits.Memory().Value()),
		"--read-only",
		"--cap-drop=ALL",
		"--security-opt=no-new-privileges",
		"--volume",
		k.directory + "/resolv.conf:/etc/resolv.conf:ro",
	}
	for _, mount := range c.VolumeMounts {
		args = append(args, "--mount", fmt.Sprintf("type=bind,src=%s,dst=%s,ro=%t",
			k.volume(name, pod, mount.Name), mount.MountPath, mount.ReadOnly))
	}
	var references []string
	for _, variable := range c.Env {
		value := strings.NewReplacer(references...).Replace(variable.Value)
		if variable.ValueFrom != nil {
			value = fieldsOf(name)[variable.ValueFrom.FieldRef.FieldPath]
		}
		args, references = append(args, "--env",
			variable.Name+"="+value), append(references, "$("+variable.Name+")", value)
	}
	args = append(args, k.id)
	for _, arg := range c.Args {
		args = append(args, strings.NewReplacer(references...).Replace(arg))
	}
	k.pods[name] = at
	k.docker(args...)
}

// fieldsOf is the downward API. The first three nodes have a zone each, all other pods have none.
func fieldsOf(pod string) map[string]string {
	zones := map[string]string{"kvorum-0": "a", "kvorum-1": "b", "kvorum-2": "c"}
	return map[string]string{
		"metadata.name":      pod,
		"metadata.namespace": namespace,
		"metadata.labels['topology.kubernetes.io/zone']": zones[pod],
	}
}

// volume returns the directory of a secret or a claim. A new claim looks like a new file system.
func (k *kubelet) volume(name string, pod core.PodSpec, volume string) string {
	if i := slices.IndexFunc(pod.Volumes, func(v core.Volume) bool { return v.Name == volume }); i >= 0 {
		return filepath.Join(k.directory, pod.Volumes[i].Secret.SecretName)
	}
	if volume != k.nodes.Spec.VolumeClaimTemplates[0].Name {
		k.t.Fatalf("%s has no volume %s", name, volume)
	}
	path := k.claim(name)
	check(k.t, os.MkdirAll(filepath.Join(path, "lost+found"), 0o700))
	check(k.t, os.Chown(path, 0, int(*pod.SecurityContext.FSGroup)))
	check(k.t, os.Chmod(path, os.ModeSetgid|0o775))
	return path
}

func (k *kubelet) claim(pod string) string { return filepath.Join(k.directory, "claims", pod) }

// publish lets the names of pods lead to their addresses. It is always late: somebody has got the
// old answer before.
func (k *kubelet) publish(pods ...string) {
	for _, pod := range pods {
		name := pod + "." + k.headless.Name + "." + domain + "."
		k.dns.asked.Delete(name)
		k.await("a query for "+name, func() error {
			if _, asked := k.dns.asked.Load(name); !asked {
				return fmt.Errorf("nobody looks for %s", pod)
			}
			return nil
		})
		k.dns.addresses.Store(name, k.pods[pod])
	}
}

// stop deletes the pod of a node, which must end well within its grace period.
func (k *kubelet) stop(pod string) {
	k.docker("stop", "-t", fmt.Sprint(*k.nodes.Spec.Template.Spec.TerminationGracePeriodSeconds), k.container(pod))
	k.awaitSuccess(pod)
}

// awaitSuccess waits for exit code 0, deletes the pod, and returns its log.
func (k *kubelet) awaitSuccess(pod string) string {
	if code := k.docker("wait", k.container(pod)); code != "0" {
		k.t.Fatalf("%s has ended with exit code %s", pod, code)
	}
	defer k.kill(pod)
	return k.docker("logs", k.container(pod))
}

func (k *kubelet) kill(pod string) {
	k.docker("rm", "--force", k.container(pod))
	delete(k.pods, pod)
}

// probe sends the requests of probes, and returns the first failure.
func (k *kubelet) probe(pod string, probes ...*core.Probe) error {
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	for _, p := range probes {
		client := http.Client{Transport: transport, Timeout: time.Duration(p.TimeoutSeconds) * time.Second}
		reply, err := client.Get(fmt.Sprintf("%s://%s:%d%s",
			p.HTTPGet.Scheme, k.pods[pod], portOf(k.node(), p.HTTPGet.Port), p.HTTPGet.Path))
		if err != nil {
			return err
		}
		body, _ := io.ReadAll(reply.Body) // only for the message
		reply.Body.Close()
		if reply.StatusCode != http.StatusOK {
			return fmt.Errorf("%s: %s", p.HTTPGet.Path, body)
		}
	}
	return nil
}

func (k *kubelet) node() core.Container { return k.nodes.Spec.Template.Spec.Containers[0] }

func (k *kubelet) await(what string, condition func() error) {
	k.t.Helper()
	for start := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		err := condition()
		if err == nil {
			return
		}
		if time.Since(start) > waitLimit {
			k.t.Fatalf("waiting for %s: %v", what, err)
		}
	}
}

func (k *kubelet) docker(args ...string) string {
	k.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waitLimit) // also runs in cleanups
	defer cancel()
	out, err := exec.CommandContext(ctx, "docker", args...).CombinedOutput()
	if err != nil {
		k.t.Fatalf("docker %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return strings.TrimSpace(string(out))
}
