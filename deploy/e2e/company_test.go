package e2e

import (
	"bytes"
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"muster/deploy/e2e/cluster"
	"muster/deploy/e2e/hosts"
)

// internetGateway is the test's own address on the bridge that simulates the internet. All sites use it as their
// default gateway, so that the test can capture any packet that leaks from a site.
const internetGateway = "198.18.0.254"

// company is a test cluster that spans four sites, with one machine at each site. It uses the default settings, except
// that the cloud VM is an ingress node.
type company struct {
	t      *testing.T
	cloud  *location // has a public address
	office *location // behind a NAT
	shopA  *location // behind a NAT
	shopB  *location // behind a NAT that blocks UDP; has the same private IP address as shopA
	all    []*location
}

// location is one site of the test company, together with the site's machine.
type location struct {
	*machine
	public  netip.Addr // the site's public address, which belongs to its machine or its router
	router  *host      // nil for the cloud VM
	gateway string
}

// newCompany creates the sites and waits for the cluster to settle. The test must run in its own network namespace.
func newCompany(t *testing.T) *company {
	t.Helper()
	dir := t.TempDir()
	noError(t, hosts.Bridge("wan", internetGateway+"/24"))
	site := func(name, public, gateway, address string) *location {
		l := &location{machine: unplugged(t, dir, name, address), public: netip.MustParseAddr(public), gateway: gateway}
		if public != address {
			h, err := hosts.RouterFor(dir, name+"-nat", public+"/24", "wan", gateway+"/24")
			l.router = keep(t, h, err, dir)
			noError(t, l.router.SetGateway(internetGateway))
		}
		l.boot()
		t.Cleanup(l.shutDown)
		return l
	}
	c := &company{
		t:      t,
		cloud:  site("cloud", "198.18.0.1", internetGateway, "198.18.0.1"),
		office: site("office", "198.18.0.2", "10.20.0.1", "10.20.0.10"),
		shopA:  site("shop-a", "198.18.0.3", "192.168.1.1", "192.168.1.10"),
		shopB:  site("shop-b", "198.18.0.4", "192.168.1.1", "192.168.1.10"),
	}
	c.all = []*location{c.cloud, c.office, c.shopA, c.shopB}
	noError(t, c.shopB.router.BlockUDP())
	c.cloud.args = []string{"--ingress"}
	var founded struct{ Token string }
	parse(t, c.cloud.runLocal("init", "-o", "json"), &founded)
	for _, l := range c.all {
		if l != c.cloud {
			l.runLocal("join", founded.Token)
		}
		l.begin(l.args...)
	}
	c.settle()
	return c
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// boot connects a powered-off machine to the network. It does not start the daemon.
func (l *location) boot() {
	l.t.Helper()
	bridge := "wan"
	if l.router != nil {
		bridge = "lan"
	}
	l.plug("eth0", l.address+"/24", l.gateway, l.router, bridge)
	noError(l.t, l.Boot(l.dir))
}

// shutDown powers off a machine on which `muster purge` has run. It fails the test if one of muster's network processes
// is still running.
func (l *location) shutDown() {
	if l.t.Failed() {
		logs, _ := filepath.Glob(filepath.Join(l.dir, "cluster-network", "*.log")) // the pattern is valid
		for _, log := range logs {
			text, err := os.ReadFile(log)
			l.t.Logf("%s (%v):\n%s", log, err, text[max(0, len(text)-2000):])
		}
	}
	err := cluster.Await(context.Background(), "the processes of "+l.name+" to exit", func() bool {
		return len(l.pidsOf("muster")) == 0
	})
	noError(l.t, errors.Join(err, l.PowerOff()))
}

// pidsOf returns the PIDs of the machine's processes whose program name, without the directory, starts with prefix.
func (l *location) pidsOf(prefix string) (pids []int) {
	l.t.Helper()
	all, err := l.Processes()
	noError(l.t, err)
	for pid := range all {
		program, _, _ := strings.Cut(arguments(fmt.Sprint("/proc/", pid)), " ")
		if strings.HasPrefix(filepath.Base(program), prefix) {
			pids = append(pids, pid)
		}
	}
	return pids
}

// settle starts the daemons that are not running, and waits until all agents are registered with one leader.
func (c *company) settle() (leader *machine) {
	c.t.Helper()
	var machines []*machine
	for _, l := range c.all {
		if l.cmd == nil {
			l.startDaemon(l.args...)
		}
		machines = append(machines, l.machine)
	}
	return settle(c.t, machines)
}

//go:embed testdata/peer.pl
var peerProgram string

// marker is a text that every request and response between two test services contains. Finding it in a captured packet
// shows that the traffic was not encrypted.
const marker = "confidential-4f9c2d71"

// peer is a test service that acts as both HTTP client and server. It runs testdata/peer.pl in the service group /shop.
type peer struct {
	name      string
	at        *location // nil for a service that is placed by other constraints
	container bool      // the task uses the container network "muster" instead of the host network
	port      int       // the port that the task listens on
	hostPort  int       // the port that is published on the machine's address; 0 for none
	fields    object    // additional fields of the definition
}

type object = map[string]any

func (l *location) containerPeer() peer {
	return peer{name: l.name + "-box", at: l, container: true, port: 8080, hostPort: 31000}
}

func (l *location) hostPeer() peer {
	return peer{name: l.name + "-host", at: l, port: 31001, hostPort: 31001}
}

func (p peer) id() string { return "/shop/" + p.name }

// shortName returns the short address by which clients in the same service group reach the service.
func (p peer) shortName() string { return fmt.Sprintf("%s:%d", p.name, p.port) }

// names returns the addresses by which clients can reach the service, one for each naming scheme.
func (p peer) names() []string {
	mesosPort := p.hostPort
	if mesosPort == 0 {
		mesosPort = p.port
	}
	return []string{
		p.shortName(),
		fmt.Sprintf("%s.shop.muster:%d", p.name, p.port),
		p.name + ".marathon.l4lb.thisdcos.directory:80",
		fmt.Sprintf("%s-shop.marathon.mesos:%d", p.name, mesosPort),
	}
}

func (p peer) definition(version string) object {
	d := object{
		"id": p.id(), "cpus": 0.2, "mem": 64, "cmd": `exec perl -e "$PROGRAM"`,
		"env": object{"PROGRAM": peerProgram, "MARKER": marker, "VERSION": version, "LISTEN": fmt.Sprint(p.port)},
		"healthChecks": []object{
			{"protocol": "HTTP", "delaySeconds": 0, "intervalSeconds": 1, "maxConsecutiveFailures": 0},
		},
	}
	if p.at != nil {
		d["constraints"] = [][]string{{"hostname", "IS", p.at.name}}
	}
	port := object{"name": "http", "labels": object{"VIP_0": "/" + p.name + ":80"}}
	if p.container {
		if port["containerPort"] = p.port; p.hostPort != 0 {
			port["hostPort"] = p.hostPort
		}
		d["networks"] = []object{{"mode": "container", "name": "muster"}}
		d["container"] = object{"type": "MESOS", "portMappings": []object{port}}
	} else {
		port["port"] = p.port
		d["portDefinitions"], d["requirePorts"] = []object{port}, true
	}
	maps.Copy(d, p.fields)
	return d
}

// deploy creates or updates services, and waits until they are healthy.
func (c *company) deploy(version string, peers ...peer) {
	c.t.Helper()
	errs := make([]error, len(peers))
	var deployments sync.WaitGroup
	for i, p := range peers {
		deployments.Go(func() { errs[i] = c.runService(p.definition(version)) })
	}
	deployments.Wait()
	noError(c.t, errors.Join(errs...))
}

func (c *company) runService(definition object) error {
	text, err := json.Marshal(definition)
	if err != nil {
		return err
	}
	file := filepath.Join(c.t.TempDir(), "service.json")
	if err := os.WriteFile(file, text, 0o644); err != nil {
		return err
	}
	_, err = c.cloud.muster("service", "run", file)
	return err
}

// response is the result of a request to a peer.
type response struct {
	clientAddress string // the local address of the client's socket; empty if the client is not a peer
	service       string
	version       string
	sourceAddress string // the client's address as the server saw it
}

// fetch makes the peer's task resolve the target address and send a request to it. This works even while the daemon is
// down.
func (p peer) fetch(target string, timeout time.Duration) (r response, err error) {
	url := fmt.Sprintf("http://127.0.0.1:%d/fetch/%d/%s", p.hostPort, int(timeout.Seconds()), target)
	body, err := getBody(p.at.daemon.Dial, url, "")
	if err == nil {
		_, err = fmt.Sscanf(body, "%s %s %s %s "+marker, &r.clientAddress, &r.service, &r.version, &r.sourceAddress)
	}
	return r, err
}

// visit sends a request from the internet to the ingress node.
func (c *company) visit(host, path string) (r response, err error) {
	body, err := getBody((&net.Dialer{}).DialContext, "http://"+c.cloud.address+"/"+path, host)
	if err == nil {
		_, err = fmt.Sscanf(body, "%s %s %s "+path, &r.service, &r.version, &r.sourceAddress)
	}
	return r, err
}

// getBody sends one request on a new connection, so that the client never retries it.
func getBody(dial func(context.Context, string, string) (net.Conn, error), url, host string) (string, error) {
	request, err := http.NewRequest(http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	request.Host = host
	web := http.Client{Timeout: testTimeout, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	reply, err := web.Do(request)
	if err != nil {
		return "", err
	}
	defer reply.Body.Close()
	body, err := io.ReadAll(reply.Body)
	if err == nil && reply.StatusCode != http.StatusOK {
		err = fmt.Errorf("status %d: %s", reply.StatusCode, bytes.TrimSpace(body))
	}
	return string(body), err
}

// attemptTimeout is the timeout for a request that will be retried or is expected to fail.
const attemptTimeout = 2 * time.Second

// retry repeats a request until it succeeds, because a change takes a moment to reach all nodes.
func retry(t *testing.T, what string, request func() (response, error)) (r response, err error) {
	timeout := cluster.Await(t.Context(), what, func() bool {
		r, err = request()
		return err == nil
	})
	return r, errors.Join(timeout, err)
}

// reach waits until the peer's task gets a response from target.
func (p peer) reach(target string) (response, error) {
	return retry(p.at.t, p.name+" to reach "+target, func() (response, error) {
		return p.fetch(target, attemptTimeout)
	})
}

// wiretap records the traffic between the sites.
type wiretap struct {
	mu        sync.Mutex
	wireGuard map[[2]netip.Addr]int // WireGuard data packets by source and destination
	packets   map[netip.Addr]int    // all packets by source
	texts     map[string]int        // number of packets that contain each text
}

// tap captures the traffic between the sites until the test ends. For each of the given texts, it counts the packets
// that contain the text.
func (c *company) tap(texts ...string) *wiretap {
	c.t.Helper()
	w := &wiretap{wireGuard: map[[2]netip.Addr]int{}, packets: map[netip.Addr]int{}, texts: map[string]int{}}
	stop, err := hosts.Capture(func(p hosts.Packet) {
		const udpHeader, wireGuardData = 8, "\x04\x00\x00\x00"
		w.mu.Lock()
		defer w.mu.Unlock()
		w.packets[p.From]++
		datagram := p.Payload[min(udpHeader, len(p.Payload)):]
		if p.Protocol == unix.IPPROTO_UDP && bytes.HasPrefix(datagram, []byte(wireGuardData)) {
			w.wireGuard[[2]netip.Addr{p.From, p.To}]++
		}
		for _, text := range texts {
			if bytes.Contains(p.Payload, []byte(text)) {
				w.texts[text]++
			}
		}
	})
	noError(c.t, err)
	c.t.Cleanup(stop)
	return w
}

// direct reports whether two sites have sent tunnel traffic directly to each other.
func (w *wiretap) direct(a, b *location) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.wireGuard[[2]netip.Addr{a.public, b.public}] > 0 && w.wireGuard[[2]netip.Addr{b.public, a.public}] > 0
}

func (w *wiretap) packetsFrom(l *location) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.packets[l.public]
}

func (w *wiretap) packetsWith(text string) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.texts[text]
}
