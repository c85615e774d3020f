package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// Config configures a Cluster. Muster and Dir are required. Defaults are in brackets.
type Config struct {
	Muster    string   // path of the muster binary
	Joiners   string   // path of the binary of all nodes but the first [Muster]
	Dir       string   // parent of the nodes' directories and logs; the caller removes it
	Nodes     int      // number of nodes [1]
	Voters    int      // expected number of voters, given enough nodes [3]
	Hosts     []Host   // one host per node [this machine, with one loopback address per node]
	Resources string   // resources that each node offers [cpus:8;mem:4096;disk:4096]
	Args      []string // extra arguments for each daemon
	Env       []string // extra environment variables for each daemon
	Secured   bool     // create the cluster with `muster init --admin admin`
	Workers   int      // number of nodes, counted from the last, that join with the role worker
}

// Cluster is a set of daemons.
type Cluster struct {
	Daemons    []*Daemon
	Token      string // join token; only for workers if the cluster is secured
	AdminToken string // API token of the user admin, if the cluster is secured
	CA         string // PEM certificate of the APIs' CA, if the cluster is secured
	cfg        Config
}

// Timeout is how long to wait for an expected event. It is long because the machine may be busy. Detecting slowness is
// the job of the benchmarks, not of the tests.
const Timeout = 60 * time.Second

const (
	glance     = 5 * time.Millisecond
	startBatch = 8 // number of daemons to start before waiting for the cluster to settle
)

// ErrCleanup indicates that cleanup failed. The cluster's directory may still contain mounts.
var ErrCleanup = errors.New("failed to stop all nodes of the cluster")

// Start creates a cluster with the muster CLI and joins all nodes to it. It returns when all nodes know the leader, all
// agents are registered and the cluster has the expected number of voters. On failure, it stops everything that it
// started.
func Start(ctx context.Context, cfg Config) (*Cluster, error) {
	cfg.Nodes = max(cfg.Nodes, len(cfg.Hosts), 1)
	if cfg.Voters == 0 {
		cfg.Voters = 3
	}
	if cfg.Resources == "" {
		cfg.Resources = "cpus:8;mem:4096;disk:4096"
	}
	c := &Cluster{cfg: cfg}
	subnet := fmt.Sprintf("127.%d.%d", 16+rand.N(200), rand.N(250))
	for i := range cfg.Nodes {
		name := fmt.Sprintf("node%d", i+1)
		d := &Daemon{
			Name: name, IP: fmt.Sprintf("%s.%d", subnet, i+1), Dir: filepath.Join(cfg.Dir, name),
			Log: filepath.Join(cfg.Dir, name+".log"), Args: append([]string{"--voters", strconv.Itoa(cfg.Voters)}, cfg.Args...), Env: cfg.Env, Muster: cfg.Muster, resources: cfg.Resources,
		}
		if i > 0 && cfg.Joiners != "" {
			d.Muster = cfg.Joiners
		}
		if cfg.Hosts != nil {
			d.Host, d.IP = cfg.Hosts[i], "127.0.0.1"
		}
		c.Daemons = append(c.Daemons, d)
	}
	if err := c.found(ctx); err != nil {
		return nil, errors.Join(err, c.Logs(), c.Stop())
	}
	return c, nil
}

func (c *Cluster) found(ctx context.Context) error {
	first := c.Daemons[0]
	args := []string{"init", "--dir", first.Dir, "--name", first.Name, "-o", "json"}
	if first.Host == nil {
		args = append(args, "--listen", first.IP)
	}
	if c.cfg.Secured {
		args = append(args, "--admin", "admin")
	}
	out, err := first.Run(ctx, args...)
	if err != nil {
		return err
	}
	var founded struct {
		Token, CA  string
		AdminToken string `json:"admin_token"`
	}
	if err := json.Unmarshal(out, &founded); err != nil {
		return fmt.Errorf("muster init: %w in %s", err, out)
	}
	c.Token, c.AdminToken, c.CA = founded.Token, founded.AdminToken, founded.CA
	for _, d := range c.Daemons {
		d.Token = c.AdminToken
	}
	if err := first.Start(); err != nil {
		return err
	}
	for i, d := range c.Daemons[1:] {
		if i%startBatch == startBatch-1 { // start in batches, because daemons that start together on one machine starve each other
			if _, err := c.WaitUntilStable(ctx); err != nil {
				return err
			}
		}
		if err := c.join(ctx, d, i+1 >= len(c.Daemons)-c.cfg.Workers); err != nil {
			return err
		}
		if err := d.Start(); err != nil {
			return err
		}
	}
	_, err = c.WaitUntilStable(ctx)
	return err
}

func (c *Cluster) join(ctx context.Context, d *Daemon, asWorker bool) error {
	token, args := c.Token, []string{"join", "--dir", d.Dir, "--name", d.Name, "--no-mdns"}
	if asWorker {
		args = append(args, "--role", "worker")
	} else if c.cfg.Secured { // the token from init admits only workers
		leader, err := c.WaitUntilStable(ctx)
		if err != nil {
			return err
		}
		out, err := leader.Run(ctx, "token", "create", "--api", leader.API())
		if err != nil {
			return err
		}
		token, _, _ = strings.Cut(string(out), "\n")
	}
	_, err := d.Run(ctx, append(args, token)...)
	return err
}

// WaitUntilStable waits until the cluster is stable, and returns the leader. All running daemons must agree on a
// running leader, and their agents must be registered with it. If no daemon is down, the cluster must also have the
// expected number of voters.
func (c *Cluster) WaitUntilStable(ctx context.Context) (leader *Daemon, err error) {
	var lacks string
	err = Await(ctx, "the cluster to settle", func() bool {
		leader, lacks = c.checkSettled(ctx)
		return lacks == ""
	})
	if err != nil {
		return nil, fmt.Errorf("%w: still missing: %s", err, lacks)
	}
	return leader, nil
}

// checkSettled returns the leader and, if the cluster has not settled, a description of what is missing.
func (c *Cluster) checkSettled(ctx context.Context) (leader *Daemon, lacks string) {
	if leader = c.agreed(ctx); leader == nil {
		return nil, "a leader known to all nodes"
	}
	running := len(c.Running())
	if n, err := leader.Metric(ctx, "master/slaves_active"); err != nil || n != float64(running) {
		return nil, fmt.Sprintf("agents: %v of %d are active (%v)", n, running, err)
	}
	if running < len(c.Daemons) {
		return leader, "" // do not count voters: a dead voter stays until another node can replace it
	}
	eligible := running - c.cfg.Workers
	voters := max(1, min(eligible-(eligible+1)%2, c.cfg.Voters))
	if m, err := leader.Members(ctx); err != nil || len(m.Voters()) != voters {
		return nil, fmt.Sprintf("voters: there are %d, not %d (%v)", len(m.Voters()), voters, err)
	}
	return leader, ""
}

// agreed returns the leader that all running daemons agree on, or nil.
func (c *Cluster) agreed(ctx context.Context) *Daemon {
	name := ""
	for i, d := range c.Running() {
		m, err := d.Members(ctx)
		if err != nil || i > 0 && m.LeaderName() != name {
			return nil
		}
		name = m.LeaderName()
	}
	for _, d := range c.Running() {
		if d.Name == name {
			return d
		}
	}
	return nil
}

// Running returns the daemons whose processes have not exited.
func (c *Cluster) Running() []*Daemon {
	var out []*Daemon
	for _, d := range c.Daemons {
		if d.Running() {
			out = append(out, d)
		}
	}
	return out
}

// Other returns any running daemon other than the given daemon.
func (c *Cluster) Other(d *Daemon) (*Daemon, error) {
	for _, o := range c.Running() {
		if o != d {
			return o, nil
		}
	}
	return nil, fmt.Errorf("no daemon is running other than %s", d.Name)
}

// Stop stops the daemons and then kills their tasks, which would otherwise keep running. Any returned error wraps
// ErrCleanup.
func (c *Cluster) Stop() error {
	var errs []error
	for _, d := range c.Daemons {
		d.terminate()
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*Timeout)
	defer cancel()
	for _, d := range c.Daemons {
		if d.cmd == nil {
			continue
		}
		select {
		case <-d.done:
		case <-ctx.Done():
			errs = append(errs, fmt.Errorf("%s did not stop", d.Name))
			d.Kill()
		}
		_, err := d.Run(context.Background(), "purge", "--dir", d.Dir) // purge even if a daemon did not stop in time
		errs = append(errs, err)
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("%w: %w", ErrCleanup, err)
	}
	return nil
}

// Logs returns the tails of the daemons' logs as an error, for use with errors.Join.
func (c *Cluster) Logs() error {
	var errs []error
	for _, d := range c.Daemons {
		errs = append(errs, fmt.Errorf("log of %s: %s", d.Name, d.LogTail(2000)))
	}
	return errors.Join(errs...)
}

// Await polls the function ok until it returns true. Polling is the only way to observe the state of another process.
// Await sleeps between polls to leave CPU time for that process.
func Await(ctx context.Context, what string, ok func() bool) error {
	return AwaitFor(ctx, Timeout, what, ok)
}

// AwaitFor is like Await with a custom timeout, for operations that are slow by design.
func AwaitFor(ctx context.Context, most time.Duration, what string, ok func() bool) error {
	ctx, cancel := context.WithTimeoutCause(ctx, most, fmt.Errorf("timed out after %v waiting for %s", most, what))
	defer cancel()
	for {
		begin := time.Now()
		if ok() {
			return nil
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(max(glance, 3*time.Since(begin))):
		}
	}
}

// Pause sleeps for d or until ctx is done. Use it when the duration itself matters, such as for an idle period. To wait
// for an event, use Await.
func Pause(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(d):
		return nil
	}
}

// Run runs a muster command to completion. A returned error includes the command's standard error.
func Run(ctx context.Context, muster string, args ...string) ([]byte, error) {
	var out, stderr bytes.Buffer
	ctx, cancel := context.WithTimeout(ctx, 2*Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, muster, args...)
	cmd.Stdout, cmd.Stderr = &out, &stderr
	if err := cmd.Run(); err != nil {
		return nil, fmt.Errorf("muster %s: %w: %s", args[0], err, strings.TrimSpace(stderr.String()))
	}
	return out.Bytes(), nil
}

// Run runs a muster command on the daemon's host.
func (d *Daemon) Run(ctx context.Context, args ...string) ([]byte, error) {
	var out []byte
	err := d.on(func() (err error) {
		out, err = Run(ctx, d.Muster, args...)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", d.Name, err)
	}
	return out, nil
}
