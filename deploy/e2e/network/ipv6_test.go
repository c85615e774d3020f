package network

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"muster/deploy/e2e"
	"muster/deploy/testbed/hosts"
	"muster/isolate/isolatetest/registry"
)

// stunServer responds over TCP and UDP, in both families, with its peer's address and port.
const stunServer = `
import socket, socketserver as s, threading
class Reply:
    def handle(self): self.rfile.readline(); self.wfile.write(b"%s %d" % (self.client_address[0].encode(), self.client_address[1]))
class TCP(Reply, s.StreamRequestHandler): pass
class UDP(Reply, s.DatagramRequestHandler): pass
s.TCPServer.address_family = socket.AF_INET6
for port in 3478, 49152, 65535: threading.Thread(target=s.UDPServer(("::", port), UDP).serve_forever).start()
s.ThreadingTCPServer(("::", 3478), TCP).serve_forever()
`

// addIPv6 gives a machine an IPv6 address in the network of the other machines, and returns it.
func addIPv6(t *testing.T, at *e2e.Site) string {
	address := fmt.Sprintf("2001:db8::%d", netip.MustParseAddr(at.Address).As4()[3])
	e2e.NoError(t, at.Do(func() error { return hosts.SetLinkUp("eth0", address+"/64") }))
	return address
}

// serveImage starts an image registry at an IP address, and returns its host. It has the image "box".
func serveImage(t *testing.T, ip string) string {
	image, err := tarball.ImageFromPath(e2e.ComposeImage(t), nil)
	e2e.NoError(t, err)
	r := registry.New(t)
	r.Push("box", image)
	l, err := net.Listen("tcp", net.JoinHostPort(ip, "0"))
	e2e.NoError(t, err)
	server := &http.Server{Handler: httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: r.Host})}
	go server.Serve(l)
	t.Cleanup(func() { server.Close() })
	return l.Addr().String()
}

func TestNodeWithOnlyIPv6ServesAndReachesIPv6Peers_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	const outside, address = "2001:db8::254", "2001:db8::1"
	e2e.NoError(t, errors.Join(hosts.Bridge("wan", e2e.InternetGateway+"/24"), hosts.SetLinkUp("wan", outside+"/64")))
	m := e2e.NewUnpluggedMachine(t, t.TempDir(), "node0", address)
	m.Plug("eth0", address+"/64", "", nil, "wan")
	images := serveImage(t, outside)
	e2e.FormCluster(t, []*e2e.Machine{m}, "--docker-registry", "http://"+images)
	e2e.AwaitLeader(t, []*e2e.Machine{m})
	m.AsRoot("service", "run", definitionFile(t, e2e.Object{
		"id": "/stun", "cpus": 0.1, "mem": 64, "args": []string{"python3", "-c", stunServer},
		"networks": []e2e.Object{{"mode": "container", "name": "muster"}},
		"publish": []e2e.Object{
			{"port": 3478}, {"port": 3478, "protocol": "udp"},
			{"port": 49152, "endPort": 65535, "protocol": "udp", "nodes": "instances"},
		},
	}))
	for _, to := range [][2]string{{"tcp", "3478"}, {"udp", "3478"}, {"udp", "49152"}, {"udp", "65535"}} {
		_, err := e2e.Retry(t, fmt.Sprint("the client's identity at ", to), func() (any, error) {
			got, own := queryPeerFrom(to[0], net.JoinHostPort(address, to[1]))
			if want := fmt.Sprint(outside, " ", own.Port()); got != want {
				return nil, fmt.Errorf("got %q, want %q", got, want)
			}
			return nil, nil
		})
		e2e.NoError(t, err)
	}

	// The node pulls an image. The largest range is one entry.
	file := filepath.Join(t.TempDir(), "compose.yaml")
	e2e.NoError(t, os.WriteFile(file, []byte(`{name: media, services: {turn: {image: box, command: [sleep, "1000"],
  stop_signal: SIGKILL, ports: ["10000-26383:10000-26383/udp"]}}}`), 0o644))
	m.CLI("compose", "-f", file, "up", "--detach", "--wait")
	if ps := string(m.CLI("compose", "-f", file, "ps")); !strings.Contains(ps, "10000-26383/udp->10000-26383 ") {
		t.Errorf("the range is not one entry:\n%.2000s", ps)
	}

	var ports []int
	for range 2 {
		l, err := net.Listen("tcp", net.JoinHostPort(outside, "0"))
		e2e.NoError(t, err)
		defer l.Close()
		ports = append(ports, l.Addr().(*net.TCPAddr).Port)
	}
	m.AsRoot("group", "set", "/shop", "--egress", fmt.Sprintf("[%s]:%d", outside, ports[0]))
	client := fmt.Sprintf(`import socket; print([socket.socket(socket.AF_INET6).connect_ex((%q, p)) for p in (%d, %d)])`,
		outside, ports[0], ports[1])
	m.AsRoot("job", "run", definitionFile(t, e2e.Object{"id": "shop.client", "run": e2e.Object{
		"cpus": 0.1, "mem": 64, "disk": 0, "args": []string{"python3", "-c", client},
	}}))
	m.AsRoot("job", "start", "shop.client")
	(&e2e.Site{Machine: m}).AwaitOutput("job logs shop.client", e2e.Succeeds, fmt.Sprintf("[0, %d]", syscall.ECONNREFUSED))
}
