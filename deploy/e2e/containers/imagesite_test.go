//go:build release

package containers

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/isolate/isolatetest/registry"
)

func TestWorkersOfASiteFetchManifestsOnce(t *testing.T) {
	c := e2e.StartClusterWith(t, testbed.Config{Nodes: 5, Workers: 4, Voters: 1, Args: []string{"--cluster-network", "off"}})
	d, r, limited := c.AwaitLeader(), registry.New(t), new(atomic.Bool)
	r.Intercept = func(w http.ResponseWriter, _ *http.Request) bool {
		if !limited.Load() {
			return false
		}
		w.WriteHeader(http.StatusTooManyRequests)
		return true
	}
	base, err := tarball.ImageFromPath(e2e.ComposeImage(t), nil)
	e2e.NoError(t, err)
	tag := r.PushIndex("app:prod", mutate.AppendManifests(empty.Index, mutate.IndexAddendum{Add: base}))
	runExceptOn := func(hosts string, forcePull bool) {
		t.Helper()
		d.RunService(fmt.Sprintf(`{id: till, mode: global, cpus: 0.1, mem: 32, cmd: exec sleep 1000,
			container: {docker: {image: %q, forcePullImage: %v}}, constraints: [[hostname, UNLIKE, %q]]}`, tag, forcePull, hosts))
		t.Logf("%d requests so far, %d of them HEAD", r.Requests(""), r.Requests("HEAD"))
		if n := r.Requests("GET /v2/app/manifests/"); n != 2 {
			t.Errorf("the registry served %d manifests, want the index and the image's manifest", n)
		}
	}
	runExceptOn(d.IP+"|"+c.Nodes[4].IP, false)
	limited.Store(true)
	runExceptOn(d.IP, false)
	if running, err := d.Metric(t.Context(), "master/tasks_running"); err != nil || running != 4 {
		t.Errorf("%v tasks run during the rate limit (%v), want 4", running, err)
	}
	limited.Store(false)
	runExceptOn(d.IP, true)
}
