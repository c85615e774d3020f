package containers

import (
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/isolate/isolatetest/registry"
	"muster/node/images/transfer"
)

// Three nodes pull a layer while the one that downloads it is killed. It then gets the layer from a corrupt peer.
func TestImageTransferSurvivesKillAndCorruption(t *testing.T) {
	t.Parallel()
	c := e2e.StartClusterWith(t, testbed.Config{Nodes: 3, Args: []string{"--cluster-network", "off"}})
	leader := c.AwaitLeader()
	members, err := leader.Members(t.Context())
	e2e.NoError(t, err)
	names := map[string]string{}
	for _, m := range members.Nodes {
		names[m.Peer] = m.Name
	}
	// The tracker must survive. A new one would find the other copies only if their nodes respond quickly.
	tracker := names[transfer.Rank("", slices.Collect(maps.Keys(names)))[0]]
	downloader := c.Nodes[slices.IndexFunc(c.Nodes, func(d *e2e.Node) bool {
		return d.Name != leader.Name && d.Name != tracker
	})]
	filler := make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(filler) // never fails
	layer := registry.Layer(t, registry.File{Name: "filler", Body: string(filler)})
	digest, err := layer.Digest()
	e2e.NoError(t, err)
	compressed, err := layer.Compressed()
	e2e.NoError(t, err)
	body, err := io.ReadAll(compressed)
	e2e.NoError(t, err)
	var fromStart atomic.Int32
	r := registry.New(t)
	r.Intercept = func(w http.ResponseWriter, q *http.Request) bool {
		if !strings.HasSuffix(q.URL.Path, digest.String()) || q.Header.Get("Range") != "" || fromStart.Add(1) > 1 {
			return false
		}
		w.Header().Set("Content-Length", fmt.Sprint(len(body)))
		_, _ = w.Write(body[:len(body)/2]) // a failure shows in the metrics
		<-q.Context().Done()
		return true
	}
	name := r.Push("big:1", registry.Image(t, v1.Config{}, layer))
	var pulls sync.WaitGroup
	pull := func(d *e2e.Node, metric string) {
		pulls.Go(func() {
			if _, err := e2e.TryCLI("image", "pull", name, d.Name, "--api", d.API()); err != nil && d != downloader {
				t.Errorf("pull on %s: %v", d.Name, err)
			}
		})
		e2e.Await(t, d.Name+" to receive a part of the layer", func() bool {
			n, err := d.Metric(t.Context(), metric)
			return err == nil && n > float64(len(body)/4)
		})
	}
	pull(downloader, "images/bytes_from_outside")
	for _, d := range c.Nodes {
		if d != downloader {
			pull(d, "images/bytes_from_site")
		}
	}
	downloader.Kill()
	pulls.Wait()
	if n := fromStart.Load(); n != 1 {
		t.Errorf("the download was started %d times, want it to be resumed", n)
	}

	body[len(body)-100]++
	for _, d := range c.Nodes {
		blobs, _ := filepath.Glob(filepath.Join(d.Dir, "images", "blobs", "*")) // the pattern is valid
		for _, file := range blobs {
			if info, err := os.Stat(file); err == nil && info.Size() == int64(len(body)) {
				e2e.NoError(t, os.WriteFile(file, body, 0o600))
			}
		}
	}
	downloader.MustStart()
	c.AwaitLeader()
	downloader.CLI("image", "pull", name, downloader.Name, "--api", downloader.API())
	if n, err := downloader.Metric(t.Context(), "images/corrupt_transfers"); n == 0 {
		t.Errorf("no corrupt transfer was counted: %v", err)
	}
}

// A service with a volume keeps running while its new image is missing, and while that image is downloaded.
func TestUpdatePullsBeforeItStopsAnInstance(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 2)
	d := c.AwaitLeader()
	r, release := registry.New(t), make(chan struct{})
	unblock := sync.OnceFunc(func() { close(release) })
	defer unblock()
	layer := registry.Layer(t, registry.File{Name: "version", Body: "2"})
	digest, err := layer.Digest()
	e2e.NoError(t, err)
	r.Intercept = func(_ http.ResponseWriter, q *http.Request) bool {
		if strings.HasSuffix(q.URL.Path, digest.String()) {
			<-release
		}
		return false
	}
	config := v1.Config{Cmd: []string{"/look", "sleep"}}
	run := func(image string, flags ...string) {
		d.RunService(fmt.Sprintf(`{id: /db, cpus: 0.1, mem: 32, constraints: [[hostname, IS, %q]], container: {
			type: MESOS, docker: {image: %q}, volumes: [{containerPath: data, mode: RW, persistent: {size: 16}}]}}`,
			c.OtherNode(d).IP, image), flags...)
	}
	run(r.Push("db:1", registry.LookImage(t, config)))
	first := d.Service("db").Tasks[0]
	wantFirst := func() {
		t.Helper()
		if tasks := d.Service("db").Tasks; len(tasks) != 1 || tasks[0] != first {
			t.Fatalf("the service has the tasks %v, want %v", tasks, first)
		}
	}
	run(r.Host+"/db:2", "--wait=false")
	e2e.Await(t, "the reason for the failed pull", func() bool {
		return strings.Contains(string(d.CLI("service", "show", "db", "--api", d.API())), "has no such image")
	})
	wantFirst()
	r.Push("db:2", registry.LookImage(t, config, layer))
	e2e.Await(t, "the download", func() bool { return r.Requests(digest.String()) > 0 })
	wantFirst()
	unblock()
	e2e.Await(t, "the update", func() bool {
		s := d.Service("db")
		return len(s.Deployments) == 0 && len(s.Tasks) == 1 && s.Tasks[0].ID != first.ID
	})
}

func TestCachedFileIsDownloadedOncePerSite(t *testing.T) {
	t.Parallel()
	const content = "exec sleep 9999\n"
	var downloads atomic.Int32
	files := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if q.Method == http.MethodGet {
			downloads.Add(1)
		}
		http.ServeContent(w, q, "", time.Time{}, strings.NewReader(content))
	}))
	defer files.Close()
	d := e2e.StartClusterWith(t, testbed.Config{Nodes: 2, Args: []string{"--cluster-network", "off"}}).AwaitLeader()
	d.RunService(fmt.Sprintf(`{id: /web, cmd: . ./run, cpus: 0.1, mem: 32, instances: 2,
		constraints: [[hostname, UNIQUE]], fetch: [{uri: "%s/run#sha256=%x", cache: true}]}`,
		files.URL, sha256.Sum256([]byte(content))))
	if n := downloads.Load(); n != 1 {
		t.Errorf("the file was downloaded %d times, want once", n)
	}
}

func TestACLsProtectImageRoutes(t *testing.T) {
	t.Parallel()
	d := e2e.StartUnsecuredCluster(t, testbed.Config{Nodes: 1}).Nodes[0]
	file := filepath.Join(t.TempDir(), "secrets")
	e2e.NoError(t, os.WriteFile(file, []byte("ann a\nbob b\n"), 0o600))
	d.Kill()
	d.Args = []string{"--secrets", file, "--acls", `{"permissive": false,
		"manage_cluster": [{"principals": {"values": ["ann"]}, "nodes": {"type": "ANY"}}],
		"prune_images": [{"principals": {"values": ["ann"]}, "images": {"type": "ANY"}}]}`}
	d.MustStart()
	d.AwaitHealthy()
	for _, route := range []string{
		"POST /uploads", "PUT /uploads", "POST /push", "DELETE /pushed", "POST /pull", "POST /prune", "DELETE ",
	} {
		method, path, _ := strings.Cut(route, " ")
		for _, api := range []string{d.API(), d.AgentAPI()} {
			for _, principal := range []string{"ann", "bob"} {
				url := fmt.Sprintf("http://%s:%s@%s/muster/v1/images%s", principal, principal[:1], api, path)
				code, _, text := e2e.Send(t, method, url, e2e.Headers(), nil)
				if code == http.StatusUnauthorized || (code == http.StatusForbidden) != (principal == "bob") {
					t.Errorf("%s %s: %d %s", method, url, code, text)
				}
			}
		}
	}
}
