package network

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

// lookupLoop is a script that resolves names in a loop. Each iteration appends one line of results to the file
// "lookups" in the task's sandbox.
const lookupLoop = `while :; do
  line=
  for name in db 0.db.shop.muster db-shop.marathon.mesos shop1 master.mesos; do
    set -- $(getent ahostsv4 $name); line="$line ${1:-FAILED}"
  done
  echo $line >>lookups; sleep 0.05
done`

func TestNamesResolveAcrossSitesDuringFailures_Long(t *testing.T) { resolveAcrossSites(t, false) }

func TestWorkerOfLargeClusterResolvesAcrossSites_Long(t *testing.T) { resolveAcrossSites(t, true) }

// resolveAcrossSites runs two sites whose machines have the same private address. A task at the second site resolves a
// service at the first site. It must keep getting cluster network addresses while its daemon, its muster-net process
// and the leader fail.
func resolveAcrossSites(t *testing.T, largeCluster bool) {
	if e2e.RerunIsolated(t) {
		return
	}
	dir := t.TempDir()
	e2e.CreateInternet(t)
	all := []*e2e.Machine{e2e.NewMachine(t, dir, "office", "198.18.0.1")}
	for i, name := range []string{"shop1", "shop2"} {
		m := e2e.NewUnpluggedMachine(t, dir, name, "192.168.1.2")
		nat := e2e.NewRouter(t, dir, name+"-nat", fmt.Sprintf("198.18.0.%d/24", 11+i))
		m.Plug("eth0", m.Address+"/24", "192.168.1.1", nat, "lan")
		all = append(all, m)
	}
	office, shop := all[0], all[2]
	const keepAgents = "--agent-ping-timeout=10m" // the database must not become unreachable on a slow test machine
	e2e.FormCluster(t, all[:1], keepAgents)
	if e2e.AwaitLeader(t, all[:1]); largeCluster {
		// For ten minutes after a restart, the leader assumes that the cluster still has its previous size.
		office.Node.Kill()
		size := filepath.Join(office.Node.Dir, "identity", "heard.json")
		if err := os.WriteFile(size, []byte(`{"size":40}`), 0o600); err != nil {
			t.Fatal(err)
		}
		office.Start(keepAgents)
		e2e.AwaitLeader(t, all[:1])
	}
	for _, m := range all[1:] {
		var join struct{ Token string }
		e2e.ParseJSON(t, office.CLI("token", "create", "--role", "worker", "-o", "json"), &join)
		m.JoinWithToken(office, join.Token)
		m.Start()
	}
	e2e.AwaitLeader(t, all)
	services := map[string]struct{ node, cmd string }{"db": {"shop1", "sleep 1000"}, "web": {"shop2", lookupLoop}}
	for id, s := range services {
		file := filepath.Join(dir, id+".json")
		text := fmt.Sprintf(`{"id":"/shop/%s","cmd":%q,"cpus":0.1,"mem":32,"constraints":[["hostname","IS",%q]]}`,
			id, s.cmd, s.node)
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		office.CLI("service", "run", file)
	}

	var file string
	e2e.Await(t, "the task's first lookups", func() bool {
		found, err := filepath.Glob(filepath.Join(shop.Node.Dir, "agent/slaves/*/frameworks/*/executors/*/runs/latest/lookups"))
		if err == nil && len(found) > 0 {
			file = found[0]
		}
		return file != ""
	})
	results := func() []string {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		lines := strings.Split(string(text), "\n")
		return lines[:len(lines)-1]
	}
	var first int
	e2e.Await(t, "all names to resolve to reachable addresses", func() bool {
		lines := results()
		first = len(lines) - 1
		return first >= 0 && !strings.Contains(lines[first], "FAILED") &&
			!strings.Contains(servicePart(lines[first]), "192.168.")
	})
	want := servicePart(results()[first])
	got := strings.Fields(want)
	if !netip.MustParsePrefix("10.192.0.0/10").Contains(netip.MustParseAddr(got[0])) ||
		got[0] == got[1] || got[1] != got[2] || got[1] != got[3] {
		t.Fatalf("got %s, want a virtual IP and then three times the cluster address of shop1", want)
	}
	expectLookups := func(situation string) {
		t.Helper()
		until := len(results()) + 5
		e2e.Await(t, "lookups "+situation, func() bool { return len(results()) >= until })
		for _, line := range results()[first:] {
			if strings.Contains(line, "FAILED") || servicePart(line) != want {
				t.Fatalf("%s: got %s, want %s and a master", situation, line, want)
			}
		}
	}
	awaitDelegation := func() {
		t.Helper()
		e2e.Await(t, "muster-net to answer queries", func() bool { return delegatesDNS(t, shop) })
	}
	awaitDelegation()
	e2e.Await(t, "the records to be saved", func() bool {
		saved, err := os.ReadFile(filepath.Join(shop.Node.Dir, "cluster-network", "dns-records.json"))
		return err == nil && strings.Contains(string(saved), `"master.mesos."`)
	})

	all[1].Node.Kill()
	office.AwaitMembers([]string{"office", "shop2"})
	expectLookups("without the daemon of the database's node")
	office.Node.Kill()
	shop.Node.Kill()
	expectLookups("without any daemon")
	shop.Start()
	awaitDelegation()
	expectLookups("without a leader")
	if err := shop.Kill("muster-net"); err != nil {
		t.Fatal(err)
	}
	expectLookups("after a crash of muster-net, from the records on disk")
	office.Start(keepAgents)
	e2e.Await(t, "a leader", func() bool { return shop.Members().LeaderName() != "" })
	expectLookups("with a leader that does not know the database")
}

// When the cluster network is turned off, the daemon takes over port 53 from muster-net, and the socket stays open
// throughout.
func TestDNSSocketSurvivesTurningTheNetworkOff(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	m := e2e.StartMachines(t, nil, "koeln")[0]
	e2e.AwaitLeader(t, []*e2e.Machine{m})
	e2e.Await(t, "muster-net to answer queries", func() bool { return delegatesDNS(t, m) })
	// The socket's inode would change if the port were closed and bound again.
	socket := func() string {
		var table []byte
		err := m.Do(func() (err error) {
			table, err = os.ReadFile("/proc/thread-self/net/udp")
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(table)) {
			if fields := strings.Fields(line); fields[1] == "9900007F:0035" { // 127.0.0.153:53
				return fields[9]
			}
		}
		return ""
	}
	before := socket()
	m.Node.Kill()
	m.Start("--cluster-network", "off")
	e2e.AwaitLeader(t, []*e2e.Machine{m})
	e2e.Await(t, "the daemon to answer queries", func() bool { return !delegatesDNS(t, m) })
	if after := socket(); before == "" || after != before {
		t.Errorf("the DNS socket has the inode %q, want it to keep the inode %q", after, before)
	}
	resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return m.Node.Dial(ctx, network, "127.0.0.153:53")
	}}
	e2e.Await(t, "leader.mesos to resolve", func() bool {
		found, err := resolver.LookupHost(t.Context(), "leader.mesos.")
		return err == nil && found[0] == m.Address
	})
}

func delegatesDNS(t *testing.T, m *e2e.Machine) bool {
	delegated, err := m.Node.Metric(t.Context(), "dns/delegated")
	return err == nil && delegated == 1
}

// servicePart returns a line of lookupLoop's output without the result for master.mesos. That result is omitted because
// the name has several addresses.
func servicePart(line string) string { return line[:strings.LastIndexByte(line, ' ')] }
