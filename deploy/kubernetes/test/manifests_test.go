// Package test checks the manifests without Kubernetes. It decodes them strictly, and runs their
// commands in Docker containers, as root on Linux. It is a module of its own, so that kvorum does
// not depend on Kubernetes.
package test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	apps "k8s.io/api/apps/v1"
	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
	policy "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/json"
	"sigs.k8s.io/kustomize/api/krusty"
	"sigs.k8s.io/kustomize/kyaml/filesys"
)

type manifests struct {
	nodes             apps.StatefulSet
	init              batch.Job
	service, headless core.Service
	secret            core.Secret
	budget            policy.PodDisruptionBudget
}

// readManifests does what 'kubectl kustomize' does, and refuses unknown fields.
func readManifests(t *testing.T) (m manifests) {
	directory := t.TempDir()
	check(t, os.CopyFS(directory, os.DirFS("..")))
	check(t, os.WriteFile(filepath.Join(directory, "kvorum.secret"), []byte(strings.Repeat("5a", 32)), 0o600))
	built, err := krusty.MakeKustomizer(krusty.MakeDefaultOptions()).Run(filesys.MakeFsOnDisk(), directory)
	check(t, err)
	missing := map[string][]any{
		"apps/v1 StatefulSet": {&m.nodes}, "batch/v1 Job": {&m.init}, "v1 Service": {&m.service, &m.headless},
		"v1 Secret": {&m.secret}, "policy/v1 PodDisruptionBudget": {&m.budget},
	}
	for _, resource := range built.Resources() {
		kind := resource.GetApiVersion() + " " + resource.GetKind()
		if len(missing[kind]) == 0 {
			t.Fatalf("unexpected %s", kind)
		}
		text, err := resource.MarshalJSON()
		check(t, err)
		if unknown, err := json.UnmarshalStrict(text, missing[kind][0]); err != nil || len(unknown) > 0 {
			t.Fatalf("%s: %v, %v", kind, unknown, err)
		}
		missing[kind] = missing[kind][1:]
	}
	for kind, left := range missing {
		if len(left) > 0 {
			t.Fatalf("a %s is missing", kind)
		}
	}
	return m
}

func TestManifestsFitTogether(t *testing.T) {
	m := readManifests(t)
	nodes := m.nodes.Spec
	selectors := []labels.Set{
		nodes.Selector.MatchLabels, m.service.Spec.Selector, m.headless.Spec.Selector,
		m.budget.Spec.Selector.MatchLabels,
	}
	for _, spread := range nodes.Template.Spec.TopologySpreadConstraints {
		selectors = append(selectors, spread.LabelSelector.MatchLabels)
	}
	for _, set := range selectors {
		s := set.AsSelector()
		if !s.Matches(labels.Set(nodes.Template.Labels)) || s.Matches(labels.Set(m.init.Spec.Template.Labels)) {
			t.Errorf("%q must select the nodes, and not the job", set)
		}
	}
	for _, port := range slices.Concat(m.service.Spec.Ports, m.headless.Spec.Ports) {
		if portOf(nodes.Template.Spec.Containers[0], port.TargetPort) != port.Port {
			t.Errorf("port %d of a service does not lead to that of the nodes", port.Port)
		}
	}
	// The test in containers assumes these.
	if nodes.ServiceName != m.headless.Name || m.headless.Spec.ClusterIP != core.ClusterIPNone ||
		!m.headless.Spec.PublishNotReadyAddresses {
		t.Error("pods must have names before they are ready")
	}
	if nodes.PodManagementPolicy != apps.ParallelPodManagement || m.budget.Spec.MaxUnavailable.String() != "1" {
		t.Error("pods must start together, and stop one at a time")
	}
}

// portOf returns the number of a named port; 0 if there is none.
func portOf(container core.Container, name intstr.IntOrString) int32 {
	for _, port := range container.Ports {
		if port.Name == name.StrVal {
			return port.ContainerPort
		}
	}
	return 0
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
