package network

import (
	"bytes"
	_ "embed"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"muster/deploy/e2e"
	"muster/deploy/testbed/hosts"
)

//go:embed testdata/peer.pl
var peerProgram string

// marker is a text that every request and response between two test services contains. Finding it in a captured packet
// shows that the traffic was not encrypted.
const marker = "confidential-4f9c2d71"

// peer is a test service that acts as both HTTP client and server. It runs testdata/peer.pl in the service group /shop.
type peer struct {
	name      string
	at        *e2e.Site  // nil for a service that is placed by other constraints
	container bool       // the task uses the container network "muster" instead of the host network
	dualStack bool       // the task also listens on IPv6
	port      int        // the port that the task listens on
	hostPort  int        // the port that is published on the machine's address; 0 for none
	fields    e2e.Object // additional fields of the definition
}

func containerPeer(l *e2e.Site) peer {
	return peer{name: l.Name + "-box", at: l, container: true, port: 8080, hostPort: 31000}
}

func hostPeer(l *e2e.Site) peer {
	return peer{name: l.Name + "-host", at: l, port: 31001, hostPort: 31001}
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

func (p peer) definition(version string) e2e.Object {
	d := e2e.Object{
		"id": p.id(), "cpus": 0.2, "mem": 64, "cmd": `exec perl -e "$PROGRAM"`,
		"env": e2e.Object{"PROGRAM": peerProgram, "MARKER": marker, "VERSION": version, "LISTEN": fmt.Sprint(p.port)},
		"healthChecks": []e2e.Object{
			{"protocol": "HTTP", "delaySeconds": 0, "intervalSeconds": 1, "maxConsecutiveFailures": 0},
		},
	}
	if p.dualStack {
		d["env"].(e2e.Object)["DUAL_STACK"] = "1"
	}
	if p.at != nil {
		d["constraints"] = [][]string{{"hostname", "IS", p.at.Name}}
	}
	port := e2e.Object{"name": "http", "labels": e2e.Object{"VIP_0": "/" + p.name + ":80"}}
	if p.container {
		if port["containerPort"] = p.port; p.hostPort != 0 {
			port["hostPort"] = p.hostPort
		}
		d["networks"] = []e2e.Object{{"mode": "container", "name": "muster"}}
		d["container"] = e2e.Object{"type": "MESOS", "portMappings": []e2e.Object{port}}
	} else {
		port["port"] = p.port
		d["portDefinitions"], d["requirePorts"] = []e2e.Object{port}, true
	}
	maps.Copy(d, p.fields)
	return d
}

// deployPeers creates or updates services, and waits until they are healthy.
func deployPeers(c *e2e.Company, version string, peers ...peer) {
	c.T.Helper()
	errs := make([]error, len(peers))
	var deployments sync.WaitGroup
	for i, p := range peers {
		deployments.Go(func() { errs[i] = c.RunService(p.definition(version)) })
	}
	deployments.Wait()
	e2e.NoError(c.T, errors.Join(errs...))
}

// fetch makes the peer's task resolve the target address and send a request to it. This works even while the daemon is
// down.
func (p peer) fetch(target string, timeout time.Duration) (r response, err error) {
	url := fmt.Sprintf("http://127.0.0.1:%d/fetch/%d/%s", p.hostPort, int(timeout.Seconds()), target)
	body, err := e2e.GetBody(p.at.Node.Dial, url, "")
	if err == nil {
		_, err = fmt.Sscanf(body, "%s %s %s %s "+marker, &r.clientAddress, &r.service, &r.version, &r.sourceAddress)
	}
	return r, err
}

// visitIngress sends a request from the internet to the ingress node.
func visitIngress(c *e2e.Company, host, path string) (r response, err error) {
	body, err := e2e.GetBody((&net.Dialer{}).DialContext, "http://"+c.Cloud.Address+"/"+path, host)
	if err == nil {
		_, err = fmt.Sscanf(body, "%s %s %s "+path, &r.service, &r.version, &r.sourceAddress)
	}
	return r, err
}

// reach waits until the peer's task gets a response from target.
func (p peer) reach(target string) (response, error) {
	return e2e.Retry(p.at.T, p.name+" to reach "+target, func() (response, error) {
		return p.fetch(target, e2e.AttemptTimeout)
	})
}

// awaitBlocked waits until the peer's connections to target time out.
func (p peer) awaitBlocked(target string) {
	p.at.T.Helper()
	_, err := e2e.Retry(p.at.T, target+" to block "+p.name, func() (response, error) {
		r, err := p.fetch(target, time.Second)
		if !strings.Contains(fmt.Sprint(err), "timed out") {
			return r, fmt.Errorf("last response: %+v, error: %v", r, err)
		}
		return r, nil
	})
	e2e.NoError(p.at.T, err)
}

// wiretap records the traffic between the sites.
type wiretap struct {
	mu        sync.Mutex
	wireGuard map[[2]netip.Addr]int // WireGuard data packets by source and destination
	packets   map[netip.Addr]int    // all packets by source
	texts     map[string]int        // number of packets that contain each text
}

// startWiretap captures the traffic between the sites until the test ends. For each of the given texts, it counts the packets
// that contain the text.
func startWiretap(c *e2e.Company, texts ...string) *wiretap {
	c.T.Helper()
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
	e2e.NoError(c.T, err)
	c.T.Cleanup(stop)
	return w
}

// direct reports whether two sites have sent tunnel traffic directly to each other.
func (w *wiretap) direct(a, b *e2e.Site) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.wireGuard[[2]netip.Addr{a.Public, b.Public}] > 0 && w.wireGuard[[2]netip.Addr{b.Public, a.Public}] > 0
}

func (w *wiretap) packetsFrom(l *e2e.Site) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.packets[l.Public]
}

func (w *wiretap) packetsWith(text string) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.texts[text]
}

// response is the result of a request to a peer.
type response struct {
	clientAddress string // the local address of the client's socket; empty if the client is not a peer
	service       string
	version       string
	sourceAddress string // the client's address as the server saw it
}
