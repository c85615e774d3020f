package e2e

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
)

// Site is one site of the test company, together with the site's machine.
type Site struct {
	*Machine
	Public  netip.Addr  // the site's public address, which belongs to its machine or its router
	Router  *hosts.Host // nil for the cloud VM
	Gateway string
}

// PowerOn boots a machine on which muster has never run. router is nil for a public address.
func PowerOn(t *testing.T, dir, name, address, gateway string, router *hosts.Host) *Site {
	l := &Site{Machine: NewUnpluggedMachine(t, dir, name, address), Gateway: gateway, Router: router}
	l.PowerOn()
	t.Cleanup(l.ShutDown)
	return l
}

// PowerOn connects a powered-off machine to the network. It does not start the daemon.
func (l *Site) PowerOn() {
	l.T.Helper()
	bridge := "wan"
	if l.Router != nil {
		bridge = "lan"
	}
	l.Plug("eth0", l.Address+"/24", l.Gateway, l.Router, bridge)
	NoError(l.T, l.Boot(l.Node.Dir))
}

// ShutDown powers off a machine on which `muster node purge` has run. It fails the test if one of muster's network processes
// is still running.
func (l *Site) ShutDown() {
	if l.T.Failed() {
		logs, _ := filepath.Glob(filepath.Join(l.Node.Dir, "cluster-network", "*.log")) // the pattern is valid
		for _, log := range logs {
			text, err := os.ReadFile(log)
			l.T.Logf("%s (%v):\n%s", log, err, text[max(0, len(text)-2000):])
		}
	}
	err := testbed.Await(context.Background(), "the processes of "+l.Name+" to exit", func() bool {
		return len(l.PIDsOf("muster")) == 0
	})
	NoError(l.T, errors.Join(err, l.PowerOff()))
}

// PIDsOf returns the PIDs of the machine's processes whose program name, without the directory, starts with prefix.
func (l *Site) PIDsOf(prefix string) (pids []int) {
	l.T.Helper()
	all, err := l.Processes()
	NoError(l.T, err)
	for pid := range all {
		program, _, _ := strings.Cut(testbed.CommandLine(fmt.Sprint("/proc/", pid)), " ")
		if strings.HasPrefix(filepath.Base(program), prefix) {
			pids = append(pids, pid)
		}
	}
	return pids
}

// Reboot simulates a power failure of a machine whose daemon is not running, and then starts the daemon.
func (l *Site) Reboot() {
	l.T.Helper()
	NoError(l.T, l.PowerOff())
	l.PowerOn()
	l.StartDaemon(l.Args...)
}

// Resolve queries the node's DNS server at the node's address in the cluster network.
func (l *Site) Resolve(name string) (netip.Addr, error) {
	var addresses []net.Addr
	err := l.Do(func() error {
		device, err := net.InterfaceByName("muster0")
		if err == nil {
			addresses, err = device.Addrs()
		}
		return err
	})
	if err != nil || len(addresses) == 0 {
		return netip.Addr{}, errors.Join(errors.New("the node has no address"), err)
	}
	server := net.JoinHostPort(addresses[0].(*net.IPNet).IP.String(), "53")
	resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return l.Node.Dial(ctx, network, server)
	}}
	found, err := resolver.LookupNetIP(l.T.Context(), "ip4", name)
	if err != nil {
		return netip.Addr{}, err
	}
	return found[0].Unmap(), nil
}

type exitStatus int

// The results that AwaitOutput can expect.
const (
	Succeeds exitStatus = iota
	Fails
	AnyExit // any exit code; for doctor, whose result also depends on the test machine
)

// AwaitOutput repeats a command until its output contains all the given texts and its exit status is as expected.
func (l *Site) AwaitOutput(command string, want exitStatus, texts ...string) {
	l.T.Helper()
	var out []byte
	var err error
	timeout := testbed.Await(l.T.Context(), "the output of muster "+command, func() bool {
		out, err = l.TryAsRoot(strings.Fields(command)...)
		words := strings.Join(strings.Fields(string(out)), " ") // collapse the padding between table columns
		lacks := func(text string) bool { return !strings.Contains(words, text) }
		return (want == AnyExit || (err != nil) == (want == Fails)) && !slices.ContainsFunc(texts, lacks)
	})
	if timeout != nil {
		l.T.Fatalf("%v: want %q, got error %v and output:\n%s", timeout, texts, err, out)
	}
}
