package firewall

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/isolate/isolatetest"
	"muster/isolate/network/netns"
)

// dockerFirewall is the filter table of Docker 20.10 with three networks. The container on docker0 has published port
// 80, the network br-0123456789ab is internal, and the bridge of the third has a name that its user has chosen.
const dockerFirewall = `*filter
:FORWARD DROP [0:0]
:DOCKER - [0:0]
:DOCKER-ISOLATION-STAGE-1 - [0:0]
:DOCKER-USER - [0:0]
-A FORWARD -j DOCKER-USER
-A FORWARD -j DOCKER-ISOLATION-STAGE-1
-A FORWARD -o docker0 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A FORWARD -o docker0 -j DOCKER
-A FORWARD -i docker0 ! -o docker0 -j ACCEPT
-A FORWARD -o custom -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A FORWARD -o custom -j DOCKER
-A FORWARD -i custom ! -o custom -j ACCEPT
-A DOCKER ! -i docker0 -o docker0 -p tcp --dport 80 -j ACCEPT
-A DOCKER-ISOLATION-STAGE-1 -i br-0123456789ab ! -o br-0123456789ab -j DROP
-A DOCKER-ISOLATION-STAGE-1 ! -i br-0123456789ab -o br-0123456789ab -j DROP
-A DOCKER-USER -j RETURN
COMMIT
`

const (
	testBridge = "muster-test"
	hostPort   = 31000 // mapped to port 80 behind testBridge
)

var testConfig = DockerConfig{Bridge: testBridge, Tunnel: "muster0", Enabled: true}

// machine is a network namespace that forwards between its interfaces. Each leads to a peer that serves the ports 80
// and 81. muster's own tables are absent, so only the iptables rules decide.
type machine struct {
	t         *testing.T
	table     filterTable
	namespace string
	peers     []string // the names of the interfaces
	rules     *DockerRules
}

// forEachTable runs a test with both backends of iptables, and both IP versions.
func forEachTable(t *testing.T, test func(m *machine)) {
	forTables(t, []filterTable{{}, {ipv6: true}, {legacy: true}, {legacy: true, ipv6: true}}, test)
}

func forTables(t *testing.T, tables []filterTable, test func(m *machine)) {
	isolatetest.NeedRoot(t)
	for _, table := range tables {
		t.Run(table.command(), func(t *testing.T) {
			m := &machine{t: t, table: table, rules: NewDockerRules(testConfig, false)}
			m.namespace = m.createNamespace(filepath.Join(t.TempDir(), "machine"))
			m.shell("cd /proc/sys/net; echo 1 >ipv4/ip_forward; echo 1 >ipv6/conf/all/forwarding")
			test(m)
		})
	}
}

func (m *machine) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *machine) createNamespace(path string) string {
	m.must(netns.Create(path, func() error {
		return os.WriteFile("/proc/sys/net/ipv6/conf/default/accept_dad", []byte("0"), 0)
	}))
	m.t.Cleanup(func() { m.must(netns.Release(path)) })
	return path
}

func (m *machine) do(f func() error) {
	m.t.Helper()
	m.must(netns.Do(m.namespace, f))
}

// shell runs a script on the machine. $IPTABLES is the command for its table.
func (m *machine) shell(script string) (output string) {
	m.t.Helper()
	m.do(func() error {
		cmd := exec.Command("sh", "-ec", script)
		cmd.Env = append(os.Environ(), "IPTABLES="+m.table.command())
		out, err := cmd.CombinedOutput()
		output = string(out)
		if err != nil {
			return fmt.Errorf("%s: %w: %s", script, err, out)
		}
		return nil
	})
	return output
}

func (m *machine) startDocker() { m.shell("$IPTABLES-restore -w <<EOF\n" + dockerFirewall + "EOF") }

func (m *machine) listRules() string { return m.shell("$IPTABLES -w -S") }

// address returns an address on the link to a peer. The machine is host 1, and the peer is host 2.
func (m *machine) address(peer string, host int) string {
	if m.table.ipv6 {
		return fmt.Sprintf("fd00:%d::%d", slices.Index(m.peers, peer), host)
	}
	return fmt.Sprintf("10.9.%d.%d", slices.Index(m.peers, peer), host)
}

func (m *machine) addPeers(names ...string) {
	length := 24
	if m.table.ipv6 {
		length = 64
	}
	for _, name := range names {
		m.peers = append(m.peers, name)
		ns := m.createNamespace(m.namespace + "-" + name)
		m.shell(fmt.Sprintf(`ip link add %[1]s up type veth peer name eth0 netns %[2]s
			ip address add %[3]s/%[5]d dev %[1]s
			nsenter --net=%[2]s sh -ec 'ip link set eth0 up; ip address add %[4]s/%[5]d dev eth0; ip route add default via %[3]s'`,
			name, ns, m.address(name, 1), m.address(name, 2), length))
		for _, port := range []string{"80", "81"} {
			m.must(netns.Do(ns, func() error { return m.listen(port) }))
		}
		if name == testBridge {
			m.shell(fmt.Sprintf("$IPTABLES -w -t nat -A PREROUTING -p tcp --dport %d -j DNAT --to-destination %s",
				hostPort, net.JoinHostPort(m.address(name, 2), "80")))
		}
	}
}

// listen accepts nothing, because the kernel completes the handshakes.
func (m *machine) listen(port string) error {
	network := "tcp4"
	if m.table.ipv6 {
		network = "tcp6"
	}
	l, err := net.Listen(network, ":"+port)
	if err == nil {
		m.t.Cleanup(func() { l.Close() })
	}
	return err
}

// path is a connection between two peers. With hostPort, it goes to the machine, which translates it.
type path struct {
	from, to string
	port     int
}

// expect checks which connections succeed. The open paths come first, so that the links are known to be up.
func (m *machine) expect(open, closed []path) {
	m.t.Helper()
	connect := func(p path, timeout time.Duration) error {
		host := m.address(p.to, 2)
		if p.port == hostPort {
			host = m.address(p.from, 1)
		}
		return netns.Do(m.namespace+"-"+p.from, func() error {
			conn, err := net.DialTimeout("tcp", net.JoinHostPort(host, fmt.Sprint(p.port)), timeout)
			if err != nil {
				return err
			}
			return conn.Close()
		})
	}
	var wg sync.WaitGroup
	for _, p := range open {
		wg.Go(func() {
			if err := connect(p, 20*time.Second); err != nil {
				m.t.Errorf("%v is closed: %v", p, err)
			}
		})
	}
	wg.Wait()
	for _, p := range closed {
		wg.Go(func() {
			if err, ok := errors.AsType[net.Error](connect(p, 100*time.Millisecond)); !ok || !err.Timeout() {
				m.t.Errorf("%v is not dropped: %v", p, err)
			}
		})
	}
	wg.Wait()
	if m.t.Failed() {
		m.t.Fatal(m.listRules())
	}
}

// check runs the checks, and fails unless they make the given number of repairs, and a second run makes none.
func (m *machine) check(rules *DockerRules, want int) {
	m.t.Helper()
	for _, want := range []int{want, 0} {
		repairs := 0
		for check := range maps.Values(rules.Checks()) {
			m.do(func() error {
				return check(func(_ string, repair func() error) error {
					repairs++
					return repair()
				})
			})
		}
		if repairs != want {
			m.t.Fatalf("got %d repairs, want %d:\n%s", repairs, want, m.listRules())
		}
	}
}

func TestDockerRulesOpenOnlyTheNodesOwnTraffic(t *testing.T) {
	forEachTable(t, func(m *machine) {
		const internal, later = "br-0123456789ab", "br-ba9876543210"
		m.addPeers("eth0", "eth1", testBridge, "muster0", "docker0", "custom", internal)
		own := []path{{testBridge, "eth0", 80}, {testBridge, "muster0", 80}, {"muster0", testBridge, 81}, {"eth0", testBridge, hostPort}}
		dockers := []path{{"eth0", "docker0", 80}, {"custom", "eth0", 80}, {testBridge, "docker0", 80}, {"docker0", testBridge, hostPort}}
		closed := []path{
			{testBridge, "docker0", 81}, {testBridge, "custom", 80}, {testBridge, internal, 80}, {internal, testBridge, hostPort},
			{"eth0", "eth1", 80}, {"eth0", testBridge, 80}, {"eth0", "muster0", 80}, {"muster0", "eth0", 80},
		}
		m.expect(slices.Concat(own, dockers, closed), nil)
		m.startDocker()
		m.expect(nil, slices.Concat(own, closed))
		before := m.listRules()

		m.do(m.rules.Add)
		m.addPeers(later, "docker1") // networks that Docker creates before the next check
		m.expect(slices.Concat(own, dockers), append(closed, path{testBridge, later, 80}, path{testBridge, "docker1", 80}))
		m.shell("$IPTABLES-save | $IPTABLES-restore -w; nft list ruleset")
		m.check(m.rules, 0)

		// The closed paths must drop the first packet, and not only its reply.
		const acceptReplies = " DOCKER-USER -m conntrack --ctstate ESTABLISHED -j ACCEPT"
		m.shell("$IPTABLES -w -I" + acceptReplies)
		m.expect(nil, closed)
		m.shell("$IPTABLES -w -D" + acceptReplies)

		// A bridge of the machine itself is not Docker's, although its name starts in the same way.
		m.addPeers("br-lan")
		m.check(m.rules, 1)
		m.expect([]path{{testBridge, "br-lan", 80}}, closed)

		m.do(m.rules.Remove)
		m.check(m.rules, 0)
		if after := m.listRules(); after != before {
			m.t.Errorf("the rules were\n%s\nand are now\n%s", before, after)
		}
	})
}

func TestOperatorsRulesInDockerUserDecideFirst(t *testing.T) {
	forEachTable(t, func(m *machine) {
		m.addPeers("eth0", "eth1", testBridge)
		m.startDocker()
		m.shell("$IPTABLES -w -I DOCKER-USER -p tcp --dport 81 -j DROP")
		m.do(m.rules.Add)
		m.expect([]path{{testBridge, "eth0", 80}, {testBridge, "eth1", 80}}, []path{{testBridge, "eth0", 81}})

		// Recent releases of Docker have no final RETURN rule, so operators can append theirs.
		m.shell("$IPTABLES -w -D DOCKER-USER -j RETURN; $IPTABLES -w -A DOCKER-USER -o eth1 -j DROP")
		m.check(m.rules, 1)
		m.expect([]path{{testBridge, "eth0", 80}}, []path{{testBridge, "eth0", 81}, {testBridge, "eth1", 80}})

		// An allow list returns the permitted packets to Docker's rules, and drops the others.
		m.shell(`$IPTABLES -w -F DOCKER-USER
			$IPTABLES -w -A DOCKER-USER -m conntrack --ctstate ESTABLISHED -m comment --comment 'all "replies"' -j RETURN
			$IPTABLES -w -A DOCKER-USER -i eth1 -j RETURN
			$IPTABLES -w -A DOCKER-USER -i eth+ -j DROP`)
		m.check(m.rules, 1)
		m.expect([]path{{testBridge, "eth0", 80}, {"eth1", testBridge, hostPort}},
			[]path{{"eth0", testBridge, hostPort}, {"eth1", "eth0", 80}})
		m.do(m.rules.Remove)
	})
}

func TestRateLimitsAreNotEvaluatedTwice(t *testing.T) {
	limit := "-m hashlimit --hashlimit-upto 5/sec --hashlimit-name web -j RETURN"
	if got, want := testConfig.insertJumps([]string{limit}), []string{limit, "-j " + testBridge}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestDockerRulesFollowTheMachine(t *testing.T) {
	forEachTable(t, func(m *machine) {
		m.do(m.rules.Add)
		m.check(m.rules, 0)
		m.startDocker()
		m.check(m.rules, 1)
		want := m.listRules()

		for _, change := range []string{"-F DOCKER-USER; $IPTABLES -w -A DOCKER-USER -j RETURN", "-F " + testBridge,
			"-I " + testBridge + " -j ACCEPT", "-I DOCKER-USER -j " + testBridge} {
			m.shell("$IPTABLES -w " + change)
			m.check(m.rules, 1)
			if got := m.listRules(); got != want {
				m.t.Errorf("after %s, the rules are\n%s\nwant\n%s", change, got, want)
			}
		}
		m.check(NewDockerRules(testConfig, true), 0) // a restarted daemon

		second := NewDockerRules(DockerConfig{Bridge: "muster-second", Tunnel: "muster0", Enabled: true}, true)
		m.check(second, 1)
		m.check(m.rules, 0)
		m.do(second.Remove)
		m.check(m.rules, 0)

		m.check(NewDockerRules(DockerConfig{Bridge: testBridge, Tunnel: "muster0"}, true), 1) // the setting is turned off
		if got := m.listRules(); strings.Contains(got, ownPrefix) {
			m.t.Errorf("rules were left behind:\n%s", got)
		}
	})
}

func TestDockerRulesOverrideNoOtherFirewall(t *testing.T) {
	forEachTable(t, func(m *machine) {
		for _, change := range []string{
			"-N ufw-user-forward; $IPTABLES -w -A FORWARD -j ufw-user-forward",
			"-N FORWARD_ZONES; $IPTABLES -w -A FORWARD -j FORWARD_ZONES",
			"-A FORWARD -j REJECT", "-P FORWARD ACCEPT", "-D FORWARD -j DOCKER-USER",
		} {
			m.startDocker()
			m.expectDockerPolicy(!m.table.ipv6) // BlockingChains reads only IPv4
			m.do(m.rules.Add)
			m.shell("$IPTABLES -w " + change)
			m.check(m.rules, 1)
			if got := m.listRules(); strings.Contains(got, ownPrefix) {
				m.t.Errorf("after %s, the exception remains:\n%s", change, got)
			}
			m.expectDockerPolicy(false)
		}
	})
}

func (m *machine) expectDockerPolicy(want bool) {
	m.t.Helper()
	m.do(func() error {
		chains, err := BlockingChains(m.t.Context())
		if got := slices.ContainsFunc(chains, Chain.HasDockerPolicy); err == nil && got != want {
			return fmt.Errorf("HasDockerPolicy of %v = %v, want %v", chains, got, want)
		}
		return err
	})
}

func TestOnlyMachinesWithDockerNeedIptables(t *testing.T) {
	forEachTable(t, func(m *machine) {
		path := os.Getenv("PATH")
		m.shell("$IPTABLES -w -P FORWARD DROP")
		m.t.Setenv("PATH", "")
		m.do(m.rules.Add)
		m.check(m.rules, 0)

		m.t.Setenv("PATH", path)
		m.startDocker()
		m.t.Setenv("PATH", "")
		if err := netns.Do(m.namespace, m.rules.Add); !errors.Is(err, exec.ErrNotFound) {
			m.t.Errorf("got %v, want an error that names the missing command", err)
		}
	})
}
