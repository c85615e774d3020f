package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/deploy/testbed"
)

// lateServer echoes request bodies. It opens its port late, and SIGTERM kills it immediately.
const lateServer = `
import http.server, os, signal, time
signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
class Echo(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    def log_message(*_): pass
    def do_POST(self):
        text = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.path == "/hostname": text = os.uname().nodename.encode()
        time.sleep(0.02)
        self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(text), text))
    do_GET = do_POST
time.sleep(0.5)
http.server.ThreadingHTTPServer(("", int(os.environ.get("PORT_HOST", 80))), Echo).serve_forever()
`

const bridgedPort80 = `networks: [{mode: container, name: muster}], container: {portMappings: [{containerPort: 80}]}`

// UpdatedServices have no health checks and no settings that concern updates.
var UpdatedServices = map[string]string{
	"bridged": bridgedPort80,
	"host":    `portDefinitions: [{name: host, port: 80}]`,
	"public":  bridgedPort80 + `, expose: [{host: shop.test}], publish: [{port: 8080, targetPort: 80}]`,
}

// DeployVersion updates all UpdatedServices concurrently.
func DeployVersion(t *testing.T, m *Machine, version int) {
	var updates sync.WaitGroup
	defer updates.Wait()
	for id, fields := range UpdatedServices {
		path := filepath.Join(t.TempDir(), id+".yaml")
		text := fmt.Sprintf(`{id: /%s, instances: 2, cpus: 0.1, mem: 64, args: [python3, -c, %q], env: {V: v%d}, %s}`,
			id, lateServer, version, fields)
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		updates.Go(func() { m.CLI("service", "run", path) })
	}
}

// ClientByName returns a client on a machine that asks the machine's DNS server for each request.
func ClientByName(t *testing.T, m *Machine) *http.Client {
	var saved struct {
		Self  string
		Nodes map[string]struct{ Blocks []netip.Prefix }
	}
	Await(t, "the node's cluster address", func() bool {
		data, err := os.ReadFile(filepath.Join(m.Node.Dir, "cluster-network", "map.json"))
		return err == nil && json.Unmarshal(data, &saved) == nil && len(saved.Nodes[saved.Self].Blocks) > 0
	})
	resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return m.Node.Dial(ctx, network, saved.Nodes[saved.Self].Blocks[0].Addr().Next().String()+":53")
	}}
	return &http.Client{Timeout: Timeout, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			found, err := resolver.LookupIP(ctx, "ip4", strings.TrimSuffix(address, ":80")+".")
			if err != nil {
				return nil, err
			}
			return m.Node.Dial(ctx, network, found[0].String()+":80")
		},
	}}
}

// PostSteadily sends requests that no client or proxy may repeat, until ctx is done.
func PostSteadily(ctx context.Context, t *testing.T, c *http.Client, url string) {
	sent, failed := 0, 0
	for ; ctx.Err() == nil; time.Sleep(30 * time.Millisecond) {
		sent++
		if got := BodyOrError(c.Post(url, "text/plain", strings.NewReader("!"))); got != "!" {
			failed++
			t.Errorf("%s %s: %s", time.Now().Format(time.StampMilli), url, got)
		}
	}
	t.Logf("%s: %d of %d requests failed", url, failed, sent)
}

// WriteSteadily stores one config after another with run, which runs a muster command. A write may fail while the
// cluster has no leader. The returned function stops writing, and fails the test if an acknowledged write is missing.
// file is any readable file, and becomes each config's value.
func WriteSteadily(t *testing.T, file string, run func(args ...string) (string, error)) (stopAndCheck func()) {
	ctx, stop := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	var acknowledged []string
	sent := 0
	writer.Go(func() {
		for ; testbed.Pause(ctx, 500*time.Millisecond) == nil; sent++ {
			name := fmt.Sprintf("/written/%d.txt", sent)
			if _, err := run("config", "set", name, "--from-file", file); err == nil {
				acknowledged = append(acknowledged, name)
			}
		}
	})
	t.Cleanup(writer.Wait)
	return func() {
		stop()
		writer.Wait()
		list, err := run("config", "list")
		NoError(t, err)
		lost := slices.DeleteFunc(slices.Clone(acknowledged), func(name string) bool { return strings.Contains(list, name) })
		t.Logf("%d of %d writes were acknowledged", len(acknowledged), sent)
		if len(acknowledged) == 0 || len(lost) > 0 {
			t.Errorf("of %d acknowledged writes, these are lost: %q", len(acknowledged), lost)
		}
	}
}
