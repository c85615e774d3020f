package far

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
	"muster/deploy/testbed/relay"
)

// RoundTrip is the time between the user's machine and the cluster, and back.
const RoundTrip = 50 * time.Millisecond

// Result holds the samples of a row, and observations that explain them.
type Result struct {
	Samples []float64
	Notes   []string
}

func (r *Result) note(format string, args ...any) {
	r.Notes = append(r.Notes, fmt.Sprintf(format, args...))
}

// repeat adds up to five samples. It starts no more after 15 s, so that a slow release does not take minutes.
func (r *Result) repeat(measure func() (float64, error)) error {
	for began := time.Now(); len(r.Samples) < 5 && time.Since(began) < 15*time.Second; {
		sample, err := measure()
		if err != nil {
			return err
		}
		r.Samples = append(r.Samples, sample)
	}
	return nil
}

// cluster is a secured cluster of three voters.
type cluster struct {
	*testbed.Cluster
	dir      string        // working directory of all commands
	hosts    []*hosts.Host // the laptop, and then the nodes
	leader   *testbed.Machine
	follower *testbed.Machine
}

// address returns the address of the machine with an index in cluster.hosts.
func address(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, 77, 0, byte(i + 1)}) }

// connectFunc connects the laptop, which is the first host, and the nodes to each other.
type connectFunc func([]*hosts.Host) error

// connectByBridge adds no delay.
func connectByBridge(all []*hosts.Host) error {
	if err := all[0].Do(func() error { return hosts.Bridge("lan", address(0).String()+"/24") }); err != nil {
		return err
	}
	for i, h := range all[1:] {
		err := h.ConnectToBridge("eth0", address(i+1).String()+"/24", address(0).String(), all[0], "lan")
		if err != nil {
			return err
		}
	}
	return nil
}

// withCluster starts a cluster on simulated machines, calls do, and then stops the cluster and its tasks.
func withCluster(ctx context.Context, cfg testbed.Config, connect connectFunc, do func(*cluster) error) (err error) {
	c := &cluster{}
	if c.dir, err = os.MkdirTemp("", "muster-bench-far-"); err != nil {
		return err
	}
	defer func() {
		for _, h := range c.hosts {
			err = errors.Join(err, h.Release())
		}
		if errors.Is(err, testbed.ErrCleanup) {
			err = fmt.Errorf("%w\nthe cluster's directory was kept: %s", err, c.dir)
			return
		}
		err = errors.Join(err, os.RemoveAll(c.dir))
	}()
	for _, name := range []string{"laptop", "site1", "site2", "site3"} {
		h, err := hosts.New(c.dir, name)
		if err != nil {
			return err
		}
		c.hosts = append(c.hosts, h)
	}
	if err := connect(c.hosts); err != nil {
		return err
	}

	cfg.Dir = c.dir
	cfg.Hosts = c.hosts[1:]
	cfg.Secured = true
	cfg.Args = append(cfg.Args, "--api", "0.0.0.0:5050")
	cfg.Resources = "cpus:128;mem:131072;disk:65536" // the tasks use almost nothing
	if c.Cluster, err = testbed.Start(ctx, cfg); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Stop()) }()
	if c.leader, err = c.WaitUntilStable(ctx); err != nil {
		return err
	}
	if c.follower, err = c.Other(c.leader); err != nil {
		return err
	}
	return do(c)
}

// startRelay starts a relay to the follower.
func (c *cluster) startRelay(cfg relay.Config) (*relay.Relay, error) {
	cfg.NodeHost = c.follower.Host
	cfg.Target = c.follower.API()
	cfg.CA = c.CA
	return relay.Start(cfg)
}

// write creates a file below the working directory.
func (c *cluster) write(name, text string) error {
	name = filepath.Join(c.dir, name)
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	return os.WriteFile(name, []byte(text), 0o644)
}

// cpuTime returns the CPU time of all daemons.
func (c *cluster) cpuTime() (total time.Duration) {
	for _, m := range c.Running() {
		total += processCPUTime(m.PID())
	}
	return total
}

// processCPUTime is more precise than the ticks in /proc. It returns 0 for a process that has exited.
func processCPUTime(pid int) time.Duration {
	const scheduled = 2 // CPUCLOCK_SCHED, as in clock_getcpuclockid(3)
	var t unix.Timespec
	if unix.ClockGettime(int32(^pid<<3|scheduled), &t) != nil {
		return 0
	}
	return time.Duration(t.Nano())
}

// laptop is the machine of an admin who has run `muster login`.
type laptop struct {
	*cluster
	link   *relay.Relay // nil if the network itself has the delay
	config string       // directory with the context

	dataDir string // where the task of addInputs sees its volume
}

// withLaptop is withCluster with a laptop that reaches a follower through a relay.
func withLaptop(ctx context.Context, cfg testbed.Config, roundTrip time.Duration, do func(*laptop) error) error {
	return withCluster(ctx, cfg, connectByBridge, func(c *cluster) error {
		link, err := c.startRelay(relay.Config{Host: c.hosts[0], RoundTrip: roundTrip})
		if err != nil {
			return err
		}
		defer link.Close()
		l := &laptop{cluster: c, link: link}
		if err := l.login(ctx, link.URL, string(link.CA)); err != nil { // no other CA, so no command bypasses the link
			return err
		}
		return do(l)
	})
}

func (l *laptop) login(ctx context.Context, node, ca string) (err error) {
	l.config = filepath.Join(l.dir, "config")
	if err := l.write("ca.pem", ca); err != nil {
		return err
	}
	timeout := testbed.Await(ctx, "the node's certificate", func() bool {
		_, err = l.output(ctx, "login", node, "--ca", "ca.pem", "--token", l.AdminToken)
		return err == nil
	})
	return errors.Join(timeout, err)
}

// command returns a muster command that sees none of this machine's settings or Docker.
func (l *laptop) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, l.leader.Muster, args...)
	cmd.Dir = l.dir
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "MUSTER_") })
	cmd.Env = append(cmd.Env, "XDG_CONFIG_HOME="+l.config, "DOCKER_HOST=unix://"+filepath.Join(l.dir, "no-docker"))
	return cmd
}

// output runs a command that must succeed.
func (l *laptop) output(ctx context.Context, args ...string) (string, error) {
	out, err := testbed.Output(ctx, l.hosts[0], l.command(ctx, args...))
	if err != nil {
		return "", fmt.Errorf("muster %s: %w", args[0], err)
	}
	return string(out), nil
}

// run runs commands that must succeed. Their arguments are separated by spaces.
func (l *laptop) run(ctx context.Context, commands ...string) error {
	for _, command := range commands {
		if _, err := l.output(ctx, strings.Fields(command)...); err != nil {
			return err
		}
	}
	return nil
}

// cost is what one command or page has used.
type cost struct {
	relay.Traffic
	elapsed   time.Duration
	clientCPU time.Duration
	nodesCPU  time.Duration
	printed   counter
}

func (c cost) String() string {
	return fmt.Sprintf("%.2f s, %d requests, %d round trips, %d kB, %d ms of CPU time in the CLI and %d in the daemons",
		c.elapsed.Seconds(), len(c.Requests), c.RoundTrips, c.Bytes()/1000,
		c.clientCPU.Milliseconds(), c.nodesCPU.Milliseconds())
}

// counter counts the output of a command.
type counter struct{ bytes, lines int }

func (c *counter) Write(p []byte) (int, error) {
	c.bytes += len(p)
	c.lines += bytes.Count(p, []byte("\n"))
	return len(p), nil
}

// measure runs a command. It also returns the cost of one that fails.
func (l *laptop) measure(ctx context.Context, args ...string) (c cost, err error) {
	var stderr bytes.Buffer
	cmd := l.command(ctx, args...)
	cmd.Stdout = &c.printed
	cmd.Stderr = &stderr

	l.link.Reset()
	began, before := time.Now(), l.cpuTime()
	if err = l.hosts[0].Do(cmd.Start); err == nil {
		err = cmd.Wait()
	}
	c.elapsed = time.Since(began)
	c.nodesCPU = l.cpuTime() - before
	c.Traffic = l.link.Traffic()
	c.clientCPU = usedCPUTime(cmd)
	if err != nil {
		return c, fmt.Errorf("muster %s: %w: %s", strings.Join(args, " "), err, bytes.TrimSpace(stderr.Bytes()))
	}
	return c, nil
}

// usedCPUTime returns the CPU time of a command that has run, with that of the children that it has waited for.
func usedCPUTime(cmd *exec.Cmd) time.Duration {
	if cmd.ProcessState == nil {
		return 0
	}
	return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
}

// shell runs a script in the working directory, and returns its CPU time.
func (c *cluster) shell(ctx context.Context, stdout io.Writer, script string) (time.Duration, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, "sh", "-ec", script)
	cmd.Dir = c.dir
	cmd.Stdout = stdout
	cmd.Stderr = &stderr
	if err := cmd.Run(); err != nil {
		return 0, fmt.Errorf("%s: %w: %s", script, err, &stderr)
	}
	return usedCPUTime(cmd), nil
}
