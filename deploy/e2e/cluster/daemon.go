package cluster

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"syscall"
	"time"

	"muster/node/client"
)

// Daemon is the process of one node. It can be killed and restarted.
type Daemon struct {
	Name, IP, Dir string
	Log           string   // path of the log file, shared across restarts
	Args          []string // extra arguments for the next Start
	Env           []string // extra environment variables for the next Start
	Muster        string   // binary for the next Start
	Host          Host     // host to run on [this machine]
	Token         string   // API token that Client uses unless it is given credentials
	resources     string
	cmd           *exec.Cmd     // nil until the first Start
	done          chan struct{} // closed when the process has exited
}

// Host is a simulated machine.
type Host interface {
	Do(do func() error) error // runs a function on the host, on the calling goroutine
}

// on runs a function on the daemon's host.
func (d *Daemon) on(do func() error) error {
	if d.Host == nil {
		return do()
	}
	return d.Host.Do(do)
}

// Members is one node's view of the cluster membership.
type Members struct {
	ClusterID string   `json:"cluster_id"`
	Leader    string   `json:"leader"` // peer ID of the leader
	Term      uint64   `json:"term"`
	Nodes     []Member `json:"nodes"`
}

// Member is one node in Members.
type Member struct {
	Peer    string `json:"peer"`
	Name    string `json:"name"`
	Role    string `json:"role"`
	Alive   bool   `json:"alive"`
	Version string `json:"version"`
}

// LeaderName returns the leader's name, or "" if no leader is known.
func (m Members) LeaderName() string {
	for _, n := range m.Nodes {
		if n.Peer == m.Leader {
			return n.Name
		}
	}
	return ""
}

// Voters returns the names of the voters, including the leader.
func (m Members) Voters() []string {
	var out []string
	for _, n := range m.Nodes {
		if n.Role == "voter" || n.Role == "leader" {
			out = append(out, n.Name)
		}
	}
	return out
}

// API returns the address of this node's cluster API.
func (d *Daemon) API() string { return d.IP + ":5050" }

// AgentAPI returns the address of this node's agent API.
func (d *Daemon) AgentAPI() string { return d.IP + ":5051" }

// PID returns the process ID, even after the process has exited.
func (d *Daemon) PID() int { return d.cmd.Process.Pid }

// Start starts the daemon and does not wait for it to become ready.
func (d *Daemon) Start() error {
	log, err := os.OpenFile(d.Log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	args := []string{"daemon", "--dir", d.Dir, "--name", d.Name, "--api", d.API(), "--agent-api", d.AgentAPI(), "--no-mdns", "--resources", d.resources}
	if d.Host == nil {
		args = append(args, "--hostname", d.IP, "--listen", d.IP)
	} else {
		args = append(args, "--hostname", d.Name)
	}
	cmd := exec.Command(d.Muster, append(args, d.Args...)...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Env = append(os.Environ(), d.Env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // Ctrl-C must reach only the parent
	if err := d.on(cmd.Start); err != nil {
		return fmt.Errorf("start %s: %w", d.Name, err)
	}
	done := make(chan struct{})
	go func() {
		_ = cmd.Wait() // callers do not need the exit status
		close(done)
	}()
	d.cmd, d.done = cmd, done
	return nil
}

// WaitForExit waits until the daemon exits.
func (d *Daemon) WaitForExit(ctx context.Context) error {
	return Await(ctx, d.Name+" to die", func() bool { return !d.Running() })
}

// Kill simulates a crash by sending SIGKILL, and waits for the daemon to exit.
func (d *Daemon) Kill() {
	_ = d.cmd.Process.Kill() // the daemon may have exited already
	<-d.done
}

// Stop sends SIGTERM, like a service manager, and waits for the daemon to exit.
func (d *Daemon) Stop() error {
	d.terminate()
	select {
	case <-d.done:
		return nil
	case <-time.After(Timeout):
		return fmt.Errorf("%s did not stop", d.Name)
	}
}

// Signal sends the daemon a signal.
func (d *Daemon) Signal(s os.Signal) error { return d.cmd.Process.Signal(s) }

func (d *Daemon) terminate() {
	if d.Running() {
		_ = d.Signal(syscall.SIGTERM) // the daemon may have exited already
	}
}

// Running reports whether the process has started and not yet exited.
func (d *Daemon) Running() bool {
	if d.cmd == nil {
		return false
	}
	select {
	case <-d.done:
		return false
	default:
		return true
	}
}

// Members queries the daemon for the cluster membership.
func (d *Daemon) Members(ctx context.Context) (m Members, err error) {
	err = d.GetJSON(ctx, "/muster/v1/nodes", &m)
	return m, err
}

// Metric reads one value of the daemon's metrics.
func (d *Daemon) Metric(ctx context.Context, name string) (float64, error) {
	values := map[string]float64{}
	if err := d.GetJSON(ctx, "/metrics/snapshot", &values); err != nil {
		return 0, err
	}
	v, ok := values[name]
	if !ok {
		return 0, fmt.Errorf("%s has no metric %s", d.Name, name)
	}
	return v, nil
}

// GetJSON fetches path from the daemon's API and decodes the response.
func (d *Daemon) GetJSON(ctx context.Context, path string, into any) error {
	c, err := d.Client(client.Config{})
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	return c.GetJSON(ctx, path, into)
}

// Client returns an API client that connects from the daemon's host. It overrides cfg.Address.
func (d *Daemon) Client(cfg client.Config) (*client.Client, error) {
	cfg.Address = d.API()
	if cfg.Token == "" && cfg.Principal == "" {
		cfg.Token = d.Token
	}
	if d.Host != nil {
		cfg.Transport = &http.Transport{DialContext: d.Dial, MaxIdleConnsPerHost: 4, IdleConnTimeout: time.Minute}
	}
	return client.New(cfg)
}

// Dial opens a connection from the daemon's host. The address must be an IP address, not a name, so that the socket is
// created on this goroutine and thus in the host's network namespace.
func (d *Daemon) Dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	err = d.Host.Do(func() error {
		conn, err = (&net.Dialer{Timeout: 5 * time.Second}).DialContext(ctx, network, address)
		return err
	})
	return conn, err
}

// LogTail returns the end of the daemon's log.
func (d *Daemon) LogTail(size int) string {
	text, err := os.ReadFile(d.Log)
	if err != nil {
		return err.Error()
	}
	return string(text[max(0, len(text)-size):])
}
