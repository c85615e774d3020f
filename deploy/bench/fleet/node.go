package fleet

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
)

const (
	bridge         = "fleet"
	device         = "eth0"
	requestTimeout = 5 * time.Second
)

// node is one simulated machine and its daemon.
type node struct {
	name, ip, dir string
	host          *hosts.Host
	client        *http.Client     // connects from inside the node's network namespace
	daemon        *testbed.Process // nil while the daemon is stopped
}

// newNode creates the network namespace of the node with the given index, and connects it to the bridge. The node has
// no default route.
func newNode(dir string, index int) (*node, error) {
	n := &node{name: fmt.Sprintf("node%d", index+1), ip: fmt.Sprintf("10.88.%d.%d", index/250, index%250+1)}
	n.dir = filepath.Join(dir, n.name)
	var err error
	if n.host, err = hosts.New(dir, n.name); err != nil {
		return nil, err
	}
	n.client = &http.Client{Timeout: requestTimeout, Transport: &http.Transport{DialContext: n.dial}}
	if err := n.host.Do(disableIPv6); err != nil {
		return nil, err
	}
	return n, n.host.ConnectToBridge(device, n.ip+"/16", "", nil, bridge)
}

// disableIPv6 turns IPv6 off for new devices in the calling thread's network namespace, so that the IPv4 counters
// cover all traffic between nodes.
func disableIPv6() error {
	err := os.WriteFile("/proc/sys/net/ipv6/conf/default/disable_ipv6", []byte("1"), 0)
	if os.IsNotExist(err) {
		return nil // the kernel has no IPv6
	}
	return err
}

func (n *node) dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	err = n.host.Do(func() error {
		conn, err = (&net.Dialer{}).DialContext(ctx, network, address)
		return err
	})
	return conn, err
}

func (n *node) logFile() string { return n.dir + ".log" }

// start starts the daemon and does not wait for it to become ready.
func (n *node) start(cmd *exec.Cmd) (err error) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if n.daemon, err = testbed.StartProcess(n.host, cmd, n.logFile()); err != nil {
		return fmt.Errorf("start %s: %w", n.name, err)
	}
	return nil
}

func (n *node) pid() int { return n.daemon.PID() }

// kill sends SIGKILL to all daemons and only then waits for them to exit. This leaves no daemon time to notice that
// another has failed.
func kill(nodes ...*node) {
	for _, n := range nodes {
		if n.daemon != nil {
			_ = n.daemon.Signal(syscall.SIGKILL) // the daemon may have exited already
		}
	}
	for _, n := range nodes {
		if n.daemon != nil {
			n.daemon.Kill()
			n.daemon = nil
			n.client.CloseIdleConnections()
		}
	}
}

// run runs a command on the node and returns its standard output.
func (n *node) run(ctx context.Context, binary string, args ...string) ([]byte, error) {
	out, err := testbed.Output(ctx, n.host, exec.Command(binary, args...))
	if err != nil {
		return nil, fmt.Errorf("%s: %s: %w", n.name, args[0], err)
	}
	return out, nil
}

func (n *node) get(ctx context.Context, url string, into any) error {
	return n.request(ctx, http.MethodGet, url, nil, into)
}

// request sends a request from the node and decodes the JSON response.
func (n *node) request(ctx context.Context, method, url string, body io.Reader, into any) error {
	req, err := http.NewRequestWithContext(ctx, method, url, body)
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := n.client.Do(req)
	if err != nil {
		return fmt.Errorf("%s: %w", n.name, err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return fmt.Errorf("%s: %w", n.name, err)
	}
	if resp.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("%s: %s: %s: %.200q", n.name, req.URL.Path, resp.Status, text)
	}
	return json.Unmarshal(text, into)
}
