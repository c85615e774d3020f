package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/isolate/isolatetest"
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

// updatedServices have no health checks and no settings that concern updates.
var updatedServices = map[string]string{
	"bridged": bridgedPort80,
	"host":    `portDefinitions: [{name: host, port: 80}]`,
	"public":  bridgedPort80 + `, expose: [{host: shop.test}], publish: [{port: 8080, targetPort: 80}]`,
}

// deployVersion updates all updatedServices concurrently.
func deployVersion(t *testing.T, m *machine, version int) {
	var updates sync.WaitGroup
	defer updates.Wait()
	for id, fields := range updatedServices {
		path := filepath.Join(t.TempDir(), id+".yaml")
		text := fmt.Sprintf(`{id: /%s, instances: 2, cpus: 0.1, mem: 64, args: [python3, -c, %q], env: {V: v%d}, %s}`,
			id, lateServer, version, fields)
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		updates.Go(func() { m.must("service", "run", path) })
	}
}

// clientByName returns a client on a machine that asks the machine's DNS server for each request.
func clientByName(t *testing.T, m *machine) *http.Client {
	var saved struct {
		Self  string
		Nodes map[string]struct{ Blocks []netip.Prefix }
	}
	await(t, "the node's cluster address", func() bool {
		data, err := os.ReadFile(filepath.Join(m.dir, "cluster-network", "map.json"))
		return err == nil && json.Unmarshal(data, &saved) == nil && len(saved.Nodes[saved.Self].Blocks) > 0
	})
	resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return m.daemon.Dial(ctx, network, saved.Nodes[saved.Self].Blocks[0].Addr().Next().String()+":53")
	}}
	return &http.Client{Timeout: testTimeout, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			found, err := resolver.LookupIP(ctx, "ip4", strings.TrimSuffix(address, ":80")+".")
			if err != nil {
				return nil, err
			}
			return m.daemon.Dial(ctx, network, found[0].String()+":80")
		},
	}}
}

// slowBody yields two bytes per second.
type slowBody struct{}

func (slowBody) Read(p []byte) (int, error) {
	time.Sleep(time.Second / 2)
	return copy(p, "x"), nil
}

// uploadSlowly sends a request that takes longer than an update with the default shutdown delay.
func uploadSlowly(t *testing.T, c *http.Client, url string) {
	const size = 20
	request, err := http.NewRequest(http.MethodPost, url, io.LimitReader(slowBody{}, size))
	if err != nil {
		t.Error(err)
		return
	}
	request.ContentLength = size
	if got := echoText(c.Do(request)); got != strings.Repeat("x", size) {
		t.Errorf("upload to %s: %s", url, got)
	}
}

// postSteadily sends requests that no client or proxy may repeat, until ctx is done.
func postSteadily(ctx context.Context, t *testing.T, c *http.Client, url string) {
	sent, failed := 0, 0
	for ; ctx.Err() == nil; time.Sleep(30 * time.Millisecond) {
		sent++
		if got := echoText(c.Post(url, "text/plain", strings.NewReader("!"))); got != "!" {
			failed++
			t.Errorf("%s %s: %s", time.Now().Format(time.StampMilli), url, got)
		}
	}
	t.Logf("%s: %d of %d requests failed", url, failed, sent)
}

// changeUnderLoad calls change with the numbers from 1 to n, and fails if any request to updatedServices is lost.
func changeUnderLoad(t *testing.T, n int, change func(*testing.T, *machine, int)) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	all := ingressMachines(t, []string{"--ingress"}, nil, nil)
	deployVersion(t, all[0], 0)
	clients := map[string]*http.Client{
		"http://bridged.muster": clientByName(t, all[1]),
		"http://host.muster":    clientByName(t, all[2]),
		"http://shop.test":      ingressClient(t, all[0], nil),

		"http://" + all[1].address + ":8080": {Timeout: testTimeout, Transport: &http.Transport{DisableKeepAlives: true}},
	}
	await(t, "all instances to listen", func() bool {
		return strings.Count(all[0].httpGet("/tasks"), "listening_ports") == 2*len(updatedServices)
	})
	ctx, stop := context.WithCancel(t.Context())
	var load sync.WaitGroup
	defer load.Wait()
	defer stop()
	for url, c := range clients {
		awaitEcho(t, c, url, "")
		load.Go(func() { postSteadily(ctx, t, c, url) })
	}
	byName := clients["http://bridged.muster"]
	awaitEcho(t, byName, "http://"+echoText(byName.Get("http://bridged.muster/hostname"))+".muster", "")
	for i := 1; i <= n; i++ {
		if i%20 == 1 {
			for url, c := range clients {
				load.Go(func() { uploadSlowly(t, c, url) })
			}
		}
		began := time.Now()
		change(t, all[0], i)
		t.Logf("change %d took %v", i, time.Since(began).Round(time.Millisecond))
	}
}

func TestUpdatesLoseNoRequest_Long(t *testing.T) { changeUnderLoad(t, 2, deployVersion) }
