package e2e

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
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

	"muster/deploy/e2e/cluster"
	"muster/deploy/e2e/hosts"
	"muster/isolate/isolatetest"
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

const testAddress = "198.18.0.254" // the test's own address on the machines' network

// ingressMachines creates a cluster of machines that the test can connect to. Each argument list configures the daemon
// of one machine.
func ingressMachines(t *testing.T, args ...[]string) (all []*machine) {
	t.Helper()
	dir := t.TempDir()
	if err := hosts.Bridge("wan", testAddress+"/24"); err != nil {
		t.Fatal(err)
	}
	var founded struct{ Token string }
	for i := range args {
		m := newMachine(t, dir, fmt.Sprint("node", i), fmt.Sprint("198.18.0.", i+1))
		if i == 0 {
			parse(t, m.runLocal("init", "-o", "json"), &founded)
		} else {
			m.runLocal("join", founded.Token)
		}
		m.begin(args[i]...)
		all = append(all, m)
	}
	settle(t, all)
	return all
}

// ingressClient returns an HTTP client that sends all requests to the given machine, whatever their host name. The
// client trusts the given PEM-encoded root certificates.
func ingressClient(t *testing.T, m *machine, roots []byte) *http.Client {
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(roots)
	transport := &http.Transport{
		ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{RootCAs: pool},
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			_, port, _ := net.SplitHostPort(address)
			return new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(m.address, port))
		},
	}
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport, Timeout: testTimeout}
}

// vipClient returns an HTTP client that connects to virtual IPs from the given machine. It opens a new connection for
// each request.
func vipClient(t *testing.T, m *machine, name string) *http.Client {
	var saved struct {
		Services map[string]struct{ VIP string }
	}
	await(t, "the virtual IP of "+name, func() bool {
		data, err := os.ReadFile(filepath.Join(m.dir, "cluster-network", "map.json"))
		return err == nil && json.Unmarshal(data, &saved) == nil && saved.Services[name].VIP != ""
	})
	return &http.Client{Timeout: testTimeout, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return m.daemon.Dial(ctx, network, saved.Services[name].VIP+":80")
		},
	}}
}

// echoText returns the body of a response, or the error.
func echoText(response *http.Response, err error) string {
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return err.Error()
	}
	return string(body)
}

func awaitEcho(t *testing.T, c *http.Client, url, want string) {
	t.Helper()
	got := ""
	responds := func() bool { got = echoText(c.Get(url)); return got == want }
	if err := cluster.Await(t.Context(), url, responds); err != nil {
		t.Fatalf("%v: got %q, want %q", err, got, want)
	}
}

// ingressPID returns the PID of the most recently started ingress proxy on a machine, or "" if there is none.
func ingressPID(m *machine) (pid string) {
	var socket *net.UnixConn
	dir, err := os.Open(filepath.Join(m.dir, "cluster-network"))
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
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	all := ingressMachines(t, []string{"--ingress"}, nil)
	const spread = `instances: 2, constraints: [[hostname, GROUP_BY]]`
	const expose = `, expose: [{host: shop.test, port: http}, {listen: 7000}]`
	all[0].must("service", "run", echoService(t, "v1", spread))
	all[0].must("service", "run", echoService(t, "v1", spread+expose))
	if shown := string(all[1].must("service", "show", "/shop/web")); !strings.Contains(shown, "shop.test -> http") {
		t.Errorf("service show does not list the route:\n%s", shown)
	}
	roots := all[0].must("ca", "export")
	c := ingressClient(t, all[0], roots)
	awaitEcho(t, c, "http://shop.test:7000", "v1")

	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	load := func(c *http.Client, url string) {
		for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
			if got := echoText(c.Post(url, "text/plain", strings.NewReader("!"))); got != "v1!" && got != "v2!" {
				t.Errorf("%s: %s", url, got)
			}
		}
	}
	for _, url := range []string{"http://shop.test", "https://shop.test"} {
		awaitEcho(t, c, url, "v1")
		clients.Go(func() { load(c, url) })
	}
	vip := vipClient(t, all[1], "echo.marathon.l4lb.thisdcos.directory")
	awaitEcho(t, vip, "http://vip", "v1")
	clients.Go(func() { load(vip, "http://vip") })
	all[0].must("service", "run", echoService(t, "v2", spread+expose))
	awaitEcho(t, c, "https://shop.test", "v2")

	first := ingressPID(all[0])
	for _, m := range all {
		_, _ = m.cmd.Process.Kill(), m.cmd.Wait() // the error only reports the kill
	}
	awaitEcho(t, ingressClient(t, all[0], roots), "https://shop.test", "v2") // leaves an idle HTTP/2 connection
	// The new flag changes the proxy's arguments, so the proxy is replaced.
	all[0].begin("--ingress", "--agent-api", "127.0.0.1:5052")
	all[1].begin()
	await(t, "a new proxy", func() bool { return !slices.Contains([]string{"", first}, ingressPID(all[0])) })
	c.CloseIdleConnections()
	await(t, "the old proxy to exit", func() bool {
		line, err := os.ReadFile("/proc/" + first + "/cmdline")
		return err != nil || !bytes.Contains(line, []byte("muster-ingress"))
	})
	settle(t, all)
	stop()
	clients.Wait()

	_, _ = all[0].cmd.Process.Signal(syscall.SIGTERM), all[0].cmd.Wait()
	all[0].begin()
	await(t, "the proxy to stop without the setting", func() bool { return ingressPID(all[0]) == "" })
}

// A node that is removed while its daemon is down must not serve its former routes once it joins again.
func TestRejoinStopsTheFormerIngress_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	all := ingressMachines(t, nil, []string{"--ingress", "--role", "worker"})
	all[0].must("service", "run", echoService(t, "v1",
		`instances: 1, constraints: [[hostname, LIKE, node0]], expose: [{listen: 7000}]`))
	awaitEcho(t, ingressClient(t, all[1], nil), "http://shop.test:7000", "v1")
	all[1].stopDaemon()
	all[0].must("node", "remove", "--force", all[1].name)
	var created struct{ Token string }
	parse(t, all[0].must("token", "create", "-o", "json"), &created)
	all[1].runLocal("join", created.Token)
	if got := echoText(ingressClient(t, all[1], nil).Get("http://shop.test:7000")); !strings.Contains(got, "refused") {
		t.Errorf("the former route responds with %q, want a refused connection", got)
	}
}

// Every ingress node serves every certificate. The test uses different nodes for three roles: ordering an ACME
// certificate, answering the CA's validation request, and holding the operator's certificate files.
func TestIngressSharesCertificates_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	files, ca := t.TempDir(), t.TempDir()
	operatorRoot := writeSelfSigned(t, filepath.Join(files, "own"), "own.test")
	pebbleRoot := writeSelfSigned(t, filepath.Join(ca, "pebble"), "pebble.test")
	all := ingressMachines(t,
		[]string{"--ingress", "--acme-directory", "https://" + testAddress + ":14000/dir",
			"--acme-email", "ops@shop.test", "--acme-ca-file", filepath.Join(ca, "pebble.crt")},
		[]string{"--ingress", "--ingress-cert-dir", files})
	acmeRoot := startPebble(t, ca, pebbleRoot, all[1].address)
	for _, m := range all { // after a failed validation, the next attempt would take minutes
		c := ingressClient(t, m, nil)
		await(t, m.name+" to respond to challenges", func() bool {
			return strings.HasPrefix(echoText(c.Get("http://shop.test/.well-known/acme-challenge/t")), "t.")
		})
	}
	// Run only one instance. One of the ingress nodes must then reach it through the tunnel, which allowFrom must
	// permit.
	all[0].must("service", "run", echoService(t, "v1", `instances: 1, allowFrom: [/other],
  networks: [{mode: container/bridge}], container: {portMappings: [{name: http, containerPort: 0}]},
  expose: [{host: shop.test}, {host: own.test, port: http}]`))
	for host, root := range map[string][]byte{"shop.test": acmeRoot, "own.test": operatorRoot} {
		var serials []string
		for _, m := range all {
			c := ingressClient(t, m, root)
			awaitEcho(t, c, "https://"+host, "v1")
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
	parse(t, []byte(all[0].httpGet("/muster/v1/registry")), &saved)
	if !bytes.Contains(saved.Registry, []byte("own.test")) ||
		bytes.Contains(saved.Registry, []byte("cluster/own.test")) {
		t.Error("a snapshot must contain the service, but not its certificates")
	}
}

// writeSelfSigned creates a self-signed certificate for a host name and testAddress, and returns it. It writes the
// certificate to base.crt and the key to base.key.
func writeSelfSigned(t *testing.T, base, host string) []byte {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		DNSNames: []string{host}, IPAddresses: []net.IP{net.ParseIP(testAddress)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	keyDER, keyErr := x509.MarshalPKCS8PrivateKey(key)
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	private := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})
	if err := errors.Join(err, keyErr, os.WriteFile(base+".crt", certificate, 0o600),
		os.WriteFile(base+".key", private, 0o600)); err != nil {
		t.Fatal(err)
	}
	return certificate
}

// startPebble runs Pebble, an ACME test CA, with a resolver that maps every host name to one address. Pebble's own
// HTTPS endpoint uses pebble.crt and pebble.key from dir, and can be verified with serverRoot. startPebble returns the
// root of the certificates that Pebble issues.
func startPebble(t *testing.T, dir string, serverRoot []byte, resolveTo string) []byte {
	t.Helper()
	l, err := net.Listen("tcp", testAddress+":0")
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
		testAddress, dir), 0o600); err != nil {
		t.Fatal(err)
	}
	var log bytes.Buffer
	pebble := exec.Command(filepath.Join(clients, "pebble"), "-strict", "-config", config,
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
	c, root := ingressClient(t, &machine{address: testAddress}, serverRoot), ""
	await(t, "pebble", func() bool {
		root = echoText(c.Get("https://pebble.test:15000/roots/0"))
		return strings.HasPrefix(root, "-----BEGIN") &&
			strings.Contains(echoText(c.Get("https://pebble.test:14000/dir")), "newOrder")
	})
	return []byte(root)
}
