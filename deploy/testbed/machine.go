package testbed

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"muster/deploy/testbed/hosts"
)

// Machine is a machine with muster installed. Its daemon can be killed and started again.
type Machine struct {
	*Process // the daemon; nil until the first Start

	Name   string
	IP     string      // address of the APIs, as seen from Host
	Dir    string      // data directory
	Log    string      // path of the log file, shared across restarts
	Args   []string    // extra arguments for the next Start
	Env    []string    // extra environment variables for the next Start
	Muster string      // binary for commands and for the next Start
	Host   *hosts.Host // network to run in [this machine's]
	Token  string      // API token that Client uses unless it is given credentials

	ownFiles  bool   // it has its own hostname and /var/lib/muster; otherwise flags separate it from other machines
	resources string // resources to offer, unless ownFiles is set
}

// NewMachine returns a machine that is set up like a user's: it has its own hostname and /var/lib/muster, so it runs
// with the default settings. Its files are stored below dir. The path of the binary must be absolute.
func NewMachine(host *hosts.Host, dir, muster string) (*Machine, error) {
	dir = filepath.Join(dir, host.Name)
	m := &Machine{Name: host.Name, IP: "127.0.0.1", Dir: dir, Log: dir + ".log", Muster: muster, Host: host, ownFiles: true}
	return m, os.MkdirAll(dir, 0o755)
}

// Command returns a muster command that sees the machine's files. Start it in the network of m.Host.
func (m *Machine) Command(args ...string) *exec.Cmd {
	if m.ownFiles {
		return m.Host.Command(m.Dir, m.Muster, args...)
	}
	return exec.Command(m.Muster, args...)
}

// Run runs a muster command as root on the machine. An error includes the command's standard error.
func (m *Machine) Run(ctx context.Context, args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*Timeout)
	defer cancel()
	out, err := Output(ctx, m.Host, m.Command(args...))
	if err != nil {
		return out, fmt.Errorf("%s: muster %s: %w", cmp.Or(m.Name, "localhost"), args[0], err)
	}
	return out, nil
}

// Run runs a muster command on this machine. It returns the output only if the command succeeds.
func Run(ctx context.Context, muster string, args ...string) ([]byte, error) {
	out, err := (&Machine{Muster: muster}).Run(ctx, args...)
	if err != nil {
		return nil, err
	}
	return out, nil
}

// Credentials is the output of `muster init`.
type Credentials struct {
	Token      string // join token; only for workers if the cluster is secured
	AdminToken string `json:"admin_token"` // API token of the user admin, if the cluster is secured
	CA         string // PEM certificate of the APIs' CA, if the cluster is secured
}

// Init creates a cluster on the machine, and sets m.Token. It does not start the daemon.
func (m *Machine) Init(ctx context.Context, secured bool, flags ...string) (c Credentials, err error) {
	args := append([]string{"init", "-o", "json"}, flags...)
	if secured {
		args = append(args, "--admin", "admin")
	} else {
		insecure, err := InsecureInitFlags(ctx, m.Muster)
		if err != nil {
			return c, err
		}
		args = append(args, insecure...)
	}
	out, err := m.Run(ctx, args...)
	if err != nil {
		return c, err
	}
	if err := json.Unmarshal(out, &c); err != nil {
		return c, fmt.Errorf("muster init: %w in %s", err, out)
	}
	m.Token = c.AdminToken
	return c, nil
}

// InsecureInitFlags returns the flags with which a binary creates a cluster that is not secured. 0.7.0 needs none.
func InsecureInitFlags(ctx context.Context, muster string) ([]string, error) {
	help, err := Run(ctx, muster, "init", "--help")
	if err != nil || !bytes.Contains(help, []byte("--insecure ")) {
		return nil, err
	}
	return []string{"--insecure"}, nil
}

// CreateJoinToken waits until the machine's daemon has a leader, and creates a token that admits nodes of any role.
func (m *Machine) CreateJoinToken(ctx context.Context) (token string, err error) {
	var out []byte
	timeout := Await(ctx, "a join token", func() bool {
		if err = m.GetJSON(ctx, "/version", new(any)); err == nil { // cheaper than a failing command
			out, err = m.Run(ctx, "token", "create", "--role", "any", "--api", m.API())
		}
		return err == nil
	})
	token, _, _ = strings.Cut(string(out), "\n")
	return token, errors.Join(timeout, err)
}

// Start starts the daemon and does not wait for it to become ready.
func (m *Machine) Start() error {
	cmd := m.Command(slices.Concat([]string{"daemon"}, m.separatingFlags(), m.Args)...)
	cmd.Env = append(os.Environ(), m.Env...)
	daemon, err := StartProcess(m.Host, cmd, m.Log)
	if err != nil {
		return fmt.Errorf("start %s: %w", m.Name, err)
	}
	m.Process = daemon
	return nil
}

// separatingFlags returns the flags that let several daemons share a file system.
func (m *Machine) separatingFlags() []string {
	if m.ownFiles {
		return nil
	}
	flags := []string{"--dir", m.Dir, "--name", m.Name, "--no-mdns", "--resources", m.resources}
	if m.Host == nil {
		return append(flags, "--hostname", m.IP, "--listen", m.IP, "--api", m.API(), "--agent-api", m.AgentAPI())
	}
	return append(flags, "--hostname", m.Name)
}

// Purge stops the daemon, and then its tasks and network processes, which would otherwise keep running. It also
// fails if the daemon has recovered from a panic, which a caller that retries would not notice.
func (m *Machine) Purge() error {
	if m.Process == nil {
		return nil
	}
	args := []string{"node", "purge"}
	if !m.ownFiles {
		args = append(args, "--dir", m.Dir)
	}
	stopErr := m.Stop()
	_, err := m.Run(context.Background(), args...)
	return errors.Join(stopErr, err, m.findPanic())
}

// findPanic returns the first panic in the daemon's log as an error.
func (m *Machine) findPanic() error {
	text, err := os.ReadFile(m.Log)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	for line := range bytes.Lines(text) {
		if bytes.Contains(line, []byte(" level=ERROR ")) && bytes.Contains(line, []byte(" panic=")) {
			return fmt.Errorf("the daemon of %s has panicked: %s", m.Name, bytes.ReplaceAll(line, []byte(`\n`), []byte("\n")))
		}
	}
	return err
}

// LogTail returns the end of the daemon's log.
func (m *Machine) LogTail(size int) string {
	text, err := os.ReadFile(m.Log)
	if err != nil {
		return err.Error()
	}
	return string(text[max(0, len(text)-size):])
}
