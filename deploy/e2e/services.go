package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Service is a service's status as returned by the API.
type Service struct {
	Instances   int `json:"instances"`
	Healthy     int `json:"tasksHealthy"`
	Deployments []struct{ ID string }
	Tasks       []Instance
}

// Instance is one task of a Service.
type Instance struct{ ID, Host, State string }

// ServiceVolume is a service's volume as returned by the API.
type ServiceVolume struct {
	InstanceID, State, Host string
	Ports                   []int
}

// OnlyCopy returns the ID of the only copy in a state, given the output of `muster service volumes -o json`.
func OnlyCopy(t *testing.T, list []byte, state string) string {
	t.Helper()
	var volumes []ServiceVolume
	ParseJSON(t, list, &volumes)
	volumes = slices.DeleteFunc(volumes, func(v ServiceVolume) bool { return v.State != state })
	if len(volumes) != 1 {
		t.Fatalf("got %d copies in the state %q, want 1: %s", len(volumes), state, list)
	}
	return volumes[0].InstanceID
}

// Service queries the node for a service. It returns the zero value while the cluster has no leader.
func (d *Node) Service(id string) Service {
	var answer struct{ App Service }
	_ = d.GetJSON(d.T.Context(), "/v2/apps/"+id, &answer) // an error yields the zero value
	return answer.App
}

// ServiceCLI runs a "muster service" command against the node, and returns its standard output.
func (d *Node) ServiceCLI(args ...string) string {
	d.T.Helper()
	return string(d.CLI(slices.Concat([]string{"service"}, args, []string{"--api", d.API()})...))
}

// RunService creates or updates a service from a definition, and waits for the deployment.
func (d *Node) RunService(definition string, flags ...string) {
	d.T.Helper()
	file := filepath.Join(d.T.TempDir(), "service.yaml")
	if err := os.WriteFile(file, []byte(definition), 0o644); err != nil {
		d.T.Fatal(err)
	}
	d.CLI(append([]string{"service", "run", file, "--api", d.API()}, flags...)...)
}

// BackedUpService puts a random number into an empty volume. At each start, it appends that number to a file in a
// directory of the host.
const BackedUpService = `
id: /%[1]s
mode: %[2]s
cmd: test -f data/id || od -An -N8 -tx8 /dev/urandom > data/id; cat data/id >> shared/%[1]s; exec sleep 1000
cpus: 0.1
mem: 32
constraints: [[hostname, IS, %[3]s]]
backup: {schedule: "0 0 29 2 *", to: %[4]s, onLoss: %[5]s}
container:
  volumes:
  - {containerPath: data, mode: RW, persistent: {size: 16}}
  - {containerPath: shared, mode: RW, hostPath: %[4]s}
`

// ExpectStart waits for the n-th start of a BackedUpService, and checks whether it has the data of the first.
func ExpectStart(t *testing.T, shared, service string, n int, original bool) {
	t.Helper()
	var ids []string
	Await(t, fmt.Sprint("start ", n, " of ", service), func() bool {
		text, _ := os.ReadFile(filepath.Join(shared, service)) // missing until the first start
		ids = strings.Fields(string(text))
		return len(ids) >= n
	})
	if len(ids) != n || (ids[n-1] == ids[0]) != original {
		t.Fatalf("%s has started with the data %q, want %d starts and original=%v", service, ids, n, original)
	}
}
