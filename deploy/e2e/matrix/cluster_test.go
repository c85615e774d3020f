package matrix

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
	"muster/node/volumes/s3/s3test"
)

// The nodes. hq1 is the only voter, and the shops have their own pool. The operations act on shop1.
const (
	hq1   = "hq1"
	hq2   = "hq2"
	shop1 = "shop1"
	shop2 = "shop2"
)

var nodes = []string{hq1, hq2, shop1, shop2}

const laptopAddress = "198.18.0.254"

// cluster is a secured cluster, and an admin's laptop. The laptop's network namespace also holds the switch and the S3
// server, so clusters can run concurrently. Methods that return an error may be called from any cell.
type cluster struct {
	t      *testing.T
	dir    string // the laptop's home directory
	laptop *testbed.Machine
	spare  *e2e.Site // has not joined

	successor *cluster // an unrelated cluster, if the operation needs one

	mu       sync.Mutex
	machines map[string]*e2e.Site // by node
	dead     map[string]bool      // the nodes that clients cannot reach
}

func startCluster(t *testing.T, images, leaderArgs []string) *cluster {
	dir := t.TempDir()
	laptop, err := hosts.New(dir, "laptop")
	cl := &cluster{
		t: t, dir: t.TempDir(), laptop: &testbed.Machine{Host: e2e.AdoptHost(t, laptop, err)},
		machines: map[string]*e2e.Site{}, dead: map[string]bool{},
	}
	e2e.NoError(t, laptop.Do(func() error { return hosts.Bridge("lan", laptopAddress+"/24") }))
	e2e.NoError(t, os.Symlink(e2e.Binary, filepath.Join(cl.dir, "muster")))
	credentials := startS3(t, laptop)
	var all []*e2e.Machine
	for i, name := range append(slices.Clone(nodes), "spare") {
		m := e2e.PowerOn(t, dir, name, fmt.Sprint("198.18.0.", i+1), laptopAddress, laptop)
		t.Cleanup(m.Purge)
		if cl.spare = m; i < len(nodes) {
			cl.machines[name], all = m, append(all, m.Machine)
		}
	}

	leader := cl.machines[hq1]
	created := leader.InitCluster()
	leader.StartDaemon(leaderArgs...)
	for _, m := range all[1:] {
		m.Join(leader.Machine, "--role", "worker")
		m.StartDaemon()
	}
	e2e.AwaitLeader(t, all)
	files := map[string]string{"ca.pem": created.CA, "token": created.AdminToken, "s3.env": credentials}
	for name, text := range files {
		e2e.NoError(t, os.WriteFile(filepath.Join(cl.dir, name), []byte(text), 0o600))
	}
	e2e.NoError(t, cl.runAll(
		"muster login https://"+leader.Address+":5050 --ca ca.pem <token",
		"muster secret set s3 <s3.env",
		"muster node set --node shop1 --node shop2 --pool shops",
	))
	for _, image := range images {
		e2e.NoError(t, cl.runAll("muster image push "+image))
	}
	return cl
}

// startS3 serves a bucket on the laptop, and returns its credentials.
func startS3(t *testing.T, laptop *hosts.Host) string {
	var listener net.Listener
	e2e.NoError(t, laptop.Do(func() (err error) {
		listener, err = net.Listen("tcp", laptopAddress+":9000")
		return err
	}))
	server := &http.Server{Handler: s3test.Start(t)}
	go func() { _ = server.Serve(listener) }() // returns when it is closed
	t.Cleanup(func() { e2e.NoError(t, server.Close()) })
	return "AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=key\nAWS_ENDPOINT_URL=http://" + listener.Addr().String()
}

// commandTimeout allows for a deployment that waits until a dead node is marked unreachable.
const commandTimeout = 2 * testbed.Timeout

// shell runs a command line on the laptop. The error includes the command and its output.
func (cl *cluster) shell(ctx context.Context, command string) (stdout, stderr string, err error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	var out, notes strings.Builder
	cmd := exec.CommandContext(ctx, "sh", "-c", "exec "+command)
	cmd.Dir, cmd.Stdout, cmd.Stderr = cl.dir, &out, &notes
	cmd.Env = []string{
		"HOME=" + cl.dir, "PATH=" + cl.dir + ":" + os.Getenv("PATH"), "DOCKER_HOST=" + os.Getenv("DOCKER_HOST"),
	}
	if err = cl.laptop.Host.Do(cmd.Start); err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", command, errors.Join(err, ctx.Err()), &out, &notes)
	}
	return out.String(), notes.String(), err
}

// runAll runs and logs commands until one fails.
func (cl *cluster) runAll(commands ...string) error {
	for _, command := range commands {
		stdout, stderr, err := cl.shell(cl.t.Context(), command)
		if err != nil {
			return err
		}
		cl.t.Logf("$ %s\n%s%s", command, stderr, stdout)
	}
	return nil
}

var quotedCommand = regexp.MustCompile("`(muster [^`]+)`")

// printedCommands returns the different commands in a text that match a regular expression.
func printedCommands(text, pattern string) (commands []string) {
	wanted := regexp.MustCompile(pattern)
	for _, match := range quotedCommand.FindAllStringSubmatch(text, -1) {
		if wanted.MatchString(match[1]) && !slices.Contains(commands, match[1]) {
			commands = append(commands, match[1])
		}
	}
	return commands
}

// awaitRemedies waits until `muster status` prints commands that match a regular expression, and returns them.
func (cl *cluster) awaitRemedies(pattern string) (commands []string, err error) {
	var status string
	if late := testbed.AwaitFor(cl.t.Context(), commandTimeout, "`muster status` to print "+pattern, func() bool {
		status, _, err = cl.shell(cl.t.Context(), "muster status")
		commands = printedCommands(status, pattern)
		return len(commands) > 0
	}); late != nil {
		return nil, errors.Join(late, err)
	}
	return commands, nil
}

func (cl *cluster) awaitUnreachable() error { return cl.awaitAgents("unreachable", 1) }

func (cl *cluster) awaitAllNodes() error { return cl.awaitAgents("active", len(nodes)) }

// awaitAgents waits until the leader counts a number of agents in a state.
func (cl *cluster) awaitAgents(state string, want int) error {
	return testbed.AwaitFor(cl.t.Context(), commandTimeout, fmt.Sprint(want, " ", state, " agents"), func() bool {
		n, err := cl.machine(hq1).Node.Metric(cl.t.Context(), "master/slaves_"+state)
		return err == nil && int(n) == want
	})
}

func (cl *cluster) machine(node string) *e2e.Site {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	return cl.machines[node]
}

func (cl *cluster) isDead(node string) bool {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	return cl.dead[node]
}

func (cl *cluster) setMachine(node string, m *e2e.Site, dead bool) {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	cl.machines[node], cl.dead[node] = m, dead
}

func (cl *cluster) powerOff(node string) error {
	m := cl.machine(node)
	cl.setMachine(node, m, true)
	if err := m.PowerOff(); err != nil {
		return err
	}
	return m.Node.WaitForExit(cl.t.Context())
}

// awaitLoss waits until `muster status` reports a node as unresponsive.
func (cl *cluster) awaitLoss(node string) error {
	_, err := cl.awaitRemedies("node replace " + node)
	return err
}

// awaitSilence waits until the leader's directory, which the schedulers read, has a node as down. That can be half a
// minute after awaitLoss, because `muster status` also reports an agent whose connection has closed.
func (cl *cluster) awaitSilence(node string) error {
	return testbed.AwaitFor(cl.t.Context(), commandTimeout, node+" to be down in the directory", func() bool {
		members, err := cl.machine(hq1).Node.Members(cl.t.Context())
		for _, m := range members.Nodes {
			if m.Name == node {
				return err == nil && !m.Alive
			}
		}
		return false
	})
}

func (cl *cluster) powerOn(node string) error {
	m := cl.machine(node)
	if err := m.ConnectToBridge("eth0", m.Address+"/24", m.Gateway, m.Router, "lan"); err != nil {
		return err
	}
	if err := m.Boot(m.Node.Dir); err != nil {
		return err
	}
	cl.setMachine(node, m, false)
	return m.Node.Start()
}

// disconnect drops all packets between a node and the other nodes. The laptop still reaches it.
func (cl *cluster) disconnect(node string) error {
	var others []netip.Addr
	for _, other := range nodes {
		if other != node {
			others = append(others, netip.MustParseAddr(cl.machine(other).Address))
		}
	}
	return cl.machine(node).Partition(others, others)
}

// isolate is like disconnect, but the clients lose the node too.
func (cl *cluster) isolate(node string) error {
	cl.setMachine(node, cl.machine(node), true)
	return cl.disconnect(node)
}

func (cl *cluster) reconnect(node string) error {
	cl.setMachine(node, cl.machine(node), false)
	return cl.machine(node).Partition(nil, nil)
}

// joinSpare joins the spare machine in place of a dead node.
func (cl *cluster) joinSpare(node, token string) error {
	if _, err := cl.spare.TryAsRoot("join", token); err != nil {
		return err
	}
	cl.setMachine(node, cl.spare, false)
	return cl.spare.Node.Start()
}
