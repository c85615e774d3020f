package network

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"muster/deploy/e2e"
)

// echoServer responds with $VERSION and the request body. SIGTERM kills it immediately.
const echoServer = `
import http.server, os
class Echo(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    def do_POST(self):
        text = os.environ["VERSION"].encode() + self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(text), text))
    do_GET = do_POST
http.server.ThreadingHTTPServer(("", int(os.environ["PORT_HTTP"])), Echo).serve_forever()
`

// echoService writes the definition of an exposed service, and returns its path.
func echoService(t *testing.T, version, fields string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "echo.yaml")
	text := fmt.Sprintf(`{id: /shop/web, cpus: 0.1, mem: 64, args: [python3, -c, %q], env: {VERSION: %s},
  portDefinitions: [{name: http, labels: {VIP_0: "/echo:80"}}],
  healthChecks: [{protocol: HTTP, intervalSeconds: 0.5, maxConsecutiveFailures: 0}], %s}`,
		echoServer, version, fields)
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

// vipClient returns an HTTP client that connects to virtual IPs from the given machine. It opens a new connection for
// each request.
func vipClient(t *testing.T, m *e2e.Machine, name string) *http.Client {
	var saved struct {
		Services map[string]struct{ VIP string }
	}
	e2e.Await(t, "the virtual IP of "+name, func() bool {
		data, err := os.ReadFile(filepath.Join(m.Node.Dir, "cluster-network", "map.json"))
		return err == nil && json.Unmarshal(data, &saved) == nil && saved.Services[name].VIP != ""
	})
	return &http.Client{Timeout: e2e.Timeout, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return m.Node.Dial(ctx, network, saved.Services[name].VIP+":80")
		},
	}}
}

// ingressPID returns the PID of the most recently started ingress proxy on a machine, or "" if there is none.
func ingressPID(m *e2e.Machine) (pid string) {
	var socket *net.UnixConn
	dir, err := os.Open(filepath.Join(m.Node.Dir, "cluster-network"))
	if err != nil {
		return ""
	}
	defer dir.Close()
	path := fmt.Sprintf("/proc/self/fd/%d/muster-ingress.sock", dir.Fd())
	if socket, err = net.DialUnix("unixpacket", nil, &net.UnixAddr{Name: path}); err != nil {
		return ""
	}
	defer socket.Close()
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { // pid stays empty on failure
			if peer, err := syscall.GetsockoptUcred(int(fd), syscall.SOL_SOCKET, syscall.SO_PEERCRED); err == nil {
				pid = fmt.Sprint(peer.Pid)
			}
		})
	}
	return pid
}

// No request through the ingress or a virtual IP fails during a rolling update, while the daemons are down, or while
// the proxy is replaced.
func TestIngressFailsNoRequest_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	all := e2e.StartReachableMachines(t, []string{"--ingress"}, nil)
	const spread = `instances: 2, constraints: [[hostname, GROUP_BY]]`
	const expose = `, expose: [{host: shop.test, port: http}, {listen: 7000}]`
	all[0].CLI("service", "run", echoService(t, "v1", spread))
	all[0].CLI("service", "run", echoService(t, "v1", spread+expose))
	if shown := string(all[1].CLI("service", "show", "/shop/web")); !strings.Contains(shown, "shop.test -> http") {
		t.Errorf("service show does not list the route:\n%s", shown)
	}
	roots := all[0].CLI("cluster", "ca", "export", "--ingress")
	c := e2e.IngressClient(t, all[0], roots)
	e2e.AwaitBody(t, c, "http://shop.test:7000", "v1")

	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	load := func(c *http.Client, url string) {
		for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
			if got := e2e.BodyOrError(c.Post(url, "text/plain", strings.NewReader("!"))); got != "v1!" && got != "v2!" {
				t.Errorf("%s: %s", url, got)
			}
		}
	}
	for _, url := range []string{"http://shop.test", "https://shop.test"} {
		e2e.AwaitBody(t, c, url, "v1")
		clients.Go(func() { load(c, url) })
	}
	vip := vipClient(t, all[1], "echo.marathon.l4lb.thisdcos.directory")
	e2e.AwaitBody(t, vip, "http://vip", "v1")
	clients.Go(func() { load(vip, "http://vip") })
	all[0].CLI("service", "run", echoService(t, "v2", spread+expose))
	e2e.AwaitBody(t, c, "https://shop.test", "v2")

	first := ingressPID(all[0])
	for _, m := range all {
		m.Node.Kill()
	}
	e2e.AwaitBody(t, e2e.IngressClient(t, all[0], roots), "https://shop.test", "v2") // leaves an idle HTTP/2 connection
	// The new flag changes the proxy's arguments, so the proxy is replaced.
	all[0].Start("--ingress", "--agent-api", "127.0.0.1:5052")
	all[1].Start()
	e2e.Await(t, "a new proxy", func() bool { return !slices.Contains([]string{"", first}, ingressPID(all[0])) })
	c.CloseIdleConnections()
	e2e.Await(t, "the old proxy to exit", func() bool {
		line, err := os.ReadFile("/proc/" + first + "/cmdline")
		return err != nil || !bytes.Contains(line, []byte("muster-ingress"))
	})
	e2e.AwaitLeader(t, all)
	stop()
	clients.Wait()

	all[0].StopDaemon()
	all[0].Start()
	e2e.Await(t, "the proxy to stop without the setting", func() bool { return ingressPID(all[0]) == "" })
}

// A node that is removed while its daemon is down must not serve its former routes once it joins again.
func TestRejoinStopsTheFormerIngress_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	all := e2e.StartReachableMachines(t, nil, []string{"--ingress", "--role", "worker"})
	all[0].CLI("service", "run", echoService(t, "v1",
		`instances: 1, constraints: [[hostname, LIKE, node0]], expose: [{listen: 7000}]`))
	e2e.AwaitBody(t, e2e.IngressClient(t, all[1], nil), "http://shop.test:7000", "v1")
	all[1].StopDaemon()
	all[0].CLI("node", "rm", "--force", all[1].Name)
	var created struct{ Token string }
	e2e.ParseJSON(t, all[0].CLI("token", "create", "--role", "any", "-o", "json"), &created)
	all[1].AsRoot("join", created.Token)
	if got := e2e.BodyOrError(e2e.IngressClient(t, all[1], nil).Get("http://shop.test:7000")); !strings.Contains(got, "refused") {
		t.Errorf("the former route responds with %q, want a refused connection", got)
	}
}

// Every ingress node serves every certificate. The test uses different nodes for three roles: ordering an ACME
// certificate, answering the CA's validation request, and holding the operator's certificate files.
func TestIngressSharesCertificates_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	files, ca := t.TempDir(), t.TempDir()
	operatorRoot := e2e.WriteSelfSigned(t, filepath.Join(files, "own"), "own.test")
	pebbleRoot := e2e.WriteSelfSigned(t, filepath.Join(ca, "pebble"), "pebble.test")
	all := e2e.StartReachableMachines(t,
		[]string{"--ingress", "--acme-directory", "https://" + e2e.InternetGateway + ":14000/dir",
			"--acme-email", "ops@shop.test", "--acme-ca-file", filepath.Join(ca, "pebble.crt")},
		[]string{"--ingress", "--ingress-cert-dir", files})
	acmeRoot := startPebble(t, ca, pebbleRoot, all[1].Address)
	for _, m := range all { // after a failed validation, the next attempt would take minutes
		c := e2e.IngressClient(t, m, nil)
		e2e.Await(t, m.Name+" to respond to challenges", func() bool {
			return strings.HasPrefix(e2e.BodyOrError(c.Get("http://shop.test/.well-known/acme-challenge/t")), "t.")
		})
	}
	// Run only one instance. One of the ingress nodes must then reach it through the tunnel, which allowFrom must
	// permit.
	all[0].CLI("service", "run", echoService(t, "v1", `instances: 1, allowFrom: [/other],
  networks: [{mode: container/bridge}], container: {portMappings: [{name: http, containerPort: 0}]},
  expose: [{host: shop.test}, {host: own.test, port: http}]`))
	for host, root := range map[string][]byte{"shop.test": acmeRoot, "own.test": operatorRoot} {
		var serials []string
		for _, m := range all {
			c := e2e.IngressClient(t, m, root)
			e2e.AwaitBody(t, c, "https://"+host, "v1")
			response, err := c.Get("https://" + host)
			if err != nil {
				t.Fatal(err)
			}
			response.Body.Close()
			serials = append(serials, response.TLS.PeerCertificates[0].SerialNumber.String())
		}
		if serials[0] != serials[1] {
			t.Errorf("%s: the nodes serve different certificates: %v", host, serials)
		}
	}
	var saved struct{ Registry []byte }
	e2e.ParseJSON(t, []byte(all[0].HTTPGet("/muster/v1/registry")), &saved)
	if !bytes.Contains(saved.Registry, []byte("own.test")) ||
		bytes.Contains(saved.Registry, []byte("cluster/own.test")) {
		t.Error("a snapshot must contain the service, but not its certificates")
	}
}

// startPebble runs Pebble, an ACME test CA, with a resolver that maps every host name to one address. Pebble's own
// HTTPS endpoint uses pebble.crt and pebble.key from dir, and can be verified with serverRoot. startPebble returns the
// root of the certificates that Pebble issues.
func startPebble(t *testing.T, dir string, serverRoot []byte, resolveTo string) []byte {
	t.Helper()
	l, err := net.Listen("tcp", e2e.InternetGateway+":0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go dns.ActivateAndServe(l, nil, dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		reply := new(dns.Msg).SetReply(query)
		if q := query.Question[0]; q.Qtype == dns.TypeA {
			header := dns.RR_Header{Name: q.Name, Rrtype: dns.TypeA, Class: dns.ClassINET}
			reply.Answer = []dns.RR{&dns.A{Hdr: header, A: net.ParseIP(resolveTo)}}
		}
		_ = w.WriteMsg(reply) // a lost reply fails the validation
	}))
	config := filepath.Join(dir, "pebble.json")
	if err := os.WriteFile(config, fmt.Appendf(nil, `{"pebble": {"listenAddress": "%s:14000",
		"managementListenAddress": "%[1]s:15000", "httpPort": 80, "tlsPort": 443,
		"retryAfter": {"authz": 1, "order": 1},
		"certificate": "%s/pebble.crt", "privateKey": "%[2]s/pebble.key", "keyAlgorithm": "ecdsa"}}`,
		e2e.InternetGateway, dir), 0o600); err != nil {
		t.Fatal(err)
	}
	var log bytes.Buffer
	pebble := exec.Command(filepath.Join(e2e.ClientsDir, "pebble"), "-strict", "-config", config,
		"-dnsserver", l.Addr().String())
	pebble.Env, pebble.Stdout, pebble.Stderr = []string{"PEBBLE_VA_NOSLEEP=1", "PEBBLE_WFE_NONCEREJECT=0"}, &log, &log
	if err := pebble.Start(); err != nil {
		t.Fatalf("%v (make clients builds pebble)", err)
	}
	t.Cleanup(func() {
		if _, _ = pebble.Process.Kill(), pebble.Wait(); t.Failed() { // the error only reports the kill
			t.Logf("log of pebble:\n%s", &log)
		}
	})
	c, root := e2e.IngressClient(t, &e2e.Machine{Address: e2e.InternetGateway}, serverRoot), ""
	e2e.Await(t, "pebble", func() bool {
		root = e2e.BodyOrError(c.Get("https://pebble.test:15000/roots/0"))
		return strings.HasPrefix(root, "-----BEGIN") &&
			strings.Contains(e2e.BodyOrError(c.Get("https://pebble.test:14000/dir")), "newOrder")
	})
	return []byte(root)
}
