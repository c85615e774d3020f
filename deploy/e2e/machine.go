package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
	"muster/node/client"
)

// Machine is a simulated machine with its own network, hostname and /var/lib/muster, and with the default settings.
// Tests that use one must run in their own network namespace.
type Machine struct {
	*hosts.Host
	T       *testing.T
	Address string
	Node    *Node
	Args    []string // daemon arguments with which a Company starts the machine
}

// NewMachine creates a machine on which muster has never run, and connects it to the bridge that simulates the
// internet.
func NewMachine(t *testing.T, dir, name, address string) *Machine {
	t.Helper()
	m := NewUnpluggedMachine(t, dir, name, address)
	m.Plug("eth0", m.Address+"/24", "", nil, "wan")
	return m
}

// NewUnpluggedMachine creates a machine that is not connected to any network.
func NewUnpluggedMachine(t *testing.T, dir, name, address string) *Machine {
	t.Helper()
	h, err := hosts.New(dir, name)
	m, err := testbed.NewMachine(AdoptHost(t, h, err), dir, Binary)
	NoError(t, err)
	return WrapMachine(t, m, address)
}

// WrapMachine makes a machine of the testbed report its errors to a test.
func WrapMachine(t *testing.T, m *testbed.Machine, address string) *Machine {
	return &Machine{Host: m.Host, T: t, Address: address, Node: &Node{Machine: m, T: t}}
}

// Plug connects the machine to a bridge; see hosts.Host.ConnectToBridge.
func (m *Machine) Plug(device, cidr, via string, at *hosts.Host, bridge string) {
	m.T.Helper()
	NoError(m.T, m.ConnectToBridge(device, cidr, via, at, bridge))
}

// PartitionFrom partitions the host from the given addresses in both directions.
func (h *Machine) PartitionFrom(others ...netip.Addr) {
	h.T.Helper()
	if err := h.Partition(others, others); err != nil {
		h.T.Fatal(err)
	}
}

// InitCluster creates a secured cluster on the machine. It does not start the daemon.
func (m *Machine) InitCluster(flags ...string) testbed.Credentials {
	m.T.Helper()
	created, err := m.Node.Init(m.T.Context(), true, flags...)
	NoError(m.T, err)
	return created
}

// Join makes the machine a member of a running node's cluster. It does not start the daemon.
func (m *Machine) Join(member *Machine, flags ...string) {
	m.T.Helper()
	token, err := member.Node.CreateJoinToken(m.T.Context())
	NoError(m.T, err)
	m.JoinWithToken(member, token, flags...)
}

// JoinWithToken is like Join with a given join token.
func (m *Machine) JoinWithToken(member *Machine, token string, flags ...string) {
	m.T.Helper()
	m.AsRoot(append([]string{"join", token}, flags...)...)
	m.Node.Token = member.Node.Token
}

// Start starts the daemon. Test cleanup stops the daemon, its tasks and its network processes.
func (m *Machine) Start(args ...string) {
	m.T.Helper()
	m.StartDaemon(args...)
	m.T.Cleanup(m.Purge)
}

// StartDaemon starts the daemon again. Unlike Start, it registers no cleanup.
func (m *Machine) StartDaemon(args ...string) {
	m.T.Helper()
	m.Node.Args = args
	m.Node.MustStart()
}

// StopDaemon sends SIGTERM to the daemon, if it runs, and waits for it to exit.
func (m *Machine) StopDaemon() {
	m.T.Helper()
	NoError(m.T, m.Node.Stop())
}

// Purge stops the daemon and everything that it has started.
func (m *Machine) Purge() {
	if m.T.Failed() {
		m.T.Logf("log of %s:\n%s", m.Name, m.LogTail())
	}
	NoError(m.T, m.Node.Purge())
}

// LogTail returns the end of the daemon's log.
func (m *Machine) LogTail() string { return m.Node.LogTail(4000) }

// AsRoot runs a muster command with the machine's files. The command must succeed.
func (m *Machine) AsRoot(args ...string) []byte {
	m.T.Helper()
	out, err := m.TryAsRoot(args...)
	if err != nil {
		m.T.Fatalf("%s: muster %v: %v", m.Name, args, err)
	}
	return out
}

// TryAsRoot is like AsRoot for commands that may fail. The error includes the command's standard error.
func (m *Machine) TryAsRoot(args ...string) ([]byte, error) {
	return m.Node.Run(context.Background(), args...)
}

// loggedIn returns a muster command that sees the test's files. It uses the admin's token, unless the test's
// environment has another one.
func (m *Machine) loggedIn(args ...string) *exec.Cmd {
	cmd := exec.Command(Binary, args...)
	cmd.Env = append([]string{"MUSTER_TOKEN=" + m.Node.Token}, os.Environ()...)
	return cmd
}

// TryCLI runs a muster command in the machine's network, as a logged-in admin.
func (m *Machine) TryCLI(args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(m.T.Context(), 2*Timeout)
	defer cancel()
	return testbed.Output(ctx, m.Host, m.loggedIn(args...))
}

// CLI is like TryCLI for a command that must succeed.
func (m *Machine) CLI(args ...string) []byte {
	m.T.Helper()
	out, err := m.TryCLI(args...)
	if err != nil {
		m.T.Fatalf("%s: muster %v: %v", m.Name, args, err)
	}
	return out
}

// RunWithInput runs a muster command on the machine with the given stdin, and returns its output or its error text.
func (m *Machine) RunWithInput(stdin string, args ...string) string {
	m.T.Helper()
	c := m.loggedIn(args...)
	c.Stdin = strings.NewReader(stdin)
	var out []byte
	err := m.Do(func() (err error) {
		out, err = c.Output()
		return err
	})
	return string(out) + errorText(err)
}

func errorText(err error) string {
	if e, ok := errors.AsType[*exec.ExitError](err); ok {
		return string(e.Stderr)
	}
	return ""
}

// RunInTerminal runs muster in a terminal on the machine.
func (m *Machine) RunInTerminal(args ...string) (p *Terminal) {
	m.T.Helper()
	if err := m.Do(func() error { p = startInTerminal(m.T, 30, 90, m.loggedIn(args...)); return nil }); err != nil {
		m.T.Fatal(err)
	}
	return p
}

// StartCLI starts a muster command in the background on the machine.
func (m *Machine) StartCLI(args ...string) (p *Program) {
	m.T.Helper()
	if err := m.Do(func() error { p = startProgram(m.T, m.loggedIn(args...)); return nil }); err != nil {
		m.T.Fatal(err)
	}
	return p
}

// HTTPGet fetches path from the machine's API.
func (m *Machine) HTTPGet(path string) string {
	m.T.Helper()
	c, err := m.Node.Client(client.Config{Principal: os.Getenv("MUSTER_PRINCIPAL"), Secret: os.Getenv("MUSTER_SECRET")})
	if err != nil {
		m.T.Fatal(err)
	}
	defer c.Close()
	body, err := c.Download(m.T.Context(), path)
	if err != nil {
		return err.Error()
	}
	defer body.Close()
	text, err := io.ReadAll(body)
	if err != nil {
		return err.Error()
	}
	return string(text)
}

// Members returns the host's view of the membership, which is empty if the daemon does not respond.
func (h *Machine) Members(args ...string) testbed.Members {
	m, err := h.tryMembers(args...)
	if err != nil {
		return testbed.Members{}
	}
	return m
}

func (h *Machine) tryMembers(args ...string) (m testbed.Members, _ error) {
	out, err := h.TryCLI(append([]string{"status", "-o", "json"}, args...)...)
	if err == nil {
		err = json.Unmarshal(out, &m)
	}
	return m, err
}

// AwaitMembers waits until the host knows a leader and considers exactly the named nodes alive.
func (h *Machine) AwaitMembers(names []string, args ...string) {
	h.T.Helper()
	var last error
	var polls int
	var took time.Duration
	err := testbed.Await(h.T.Context(), h.Name+" to see "+strings.Join(names, " "), func() bool {
		began := time.Now()
		last = h.checkMembers(names, args...)
		polls, took = polls+1, time.Since(began)
		return last == nil
	})
	if err != nil {
		h.T.Fatalf("%v; the last of %d polls took %v:\n%v", err, polls, took.Round(time.Millisecond), last)
	}
}

// checkMembers returns an error for each way in which the host's view differs from what AwaitMembers waits for.
func (h *Machine) checkMembers(names []string, args ...string) error {
	m, err := h.tryMembers(args...)
	if err != nil {
		return fmt.Errorf("muster status: %w", err)
	}
	var errs []error
	var alive []string
	for _, n := range m.Nodes {
		if n.Alive {
			alive = append(alive, n.Name)
		}
	}
	for _, name := range names {
		if i := slices.Index(alive, name); i >= 0 {
			alive = slices.Delete(alive, i, i+1)
		} else if slices.ContainsFunc(m.Nodes, func(n testbed.Member) bool { return n.Name == name }) {
			errs = append(errs, fmt.Errorf("%s is not alive", name))
		} else {
			errs = append(errs, fmt.Errorf("%s is missing", name))
		}
	}
	if len(alive) > 0 {
		errs = append(errs, fmt.Errorf("unexpectedly alive: %s", strings.Join(alive, " ")))
	}
	if !slices.Contains(names, m.LeaderName()) {
		errs = append(errs, fmt.Errorf("the leader is %q", m.LeaderName()))
	}
	return errors.Join(errs...)
}
