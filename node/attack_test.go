package node

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/node/config"
	"muster/node/link"
	"muster/node/membership"
	"muster/node/peers"
	"muster/offers/registry"
	"muster/p2p"
	"muster/p2p/join"
	"muster/telemetry"
)

// These tests check what a compromised worker, a compromised gateway and a removed member can do. Each attacker is a
// mesh endpoint with a valid cluster certificate. It runs no daemon, so it can send requests that a daemon would never
// send.

// logBuffer collects log output for a test to search.
type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (j *logBuffer) Write(p []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.Write(p)
}

func (j *logBuffer) count(text string) int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return strings.Count(j.text.String(), text)
}

// noTelemetry is a telemetry source that measures nothing.
type noTelemetry struct{}

func (noTelemetry) Name() string                               { return "none" }
func (noTelemetry) Add(telemetry.Container) error              { return nil }
func (noTelemetry) Remove(string)                              {}
func (noTelemetry) Read() (map[string]telemetry.Sample, error) { return nil, nil }
func (noTelemetry) Close() error                               { return nil }

// testLeader is the leader of a single-node cluster.
type testLeader struct {
	*Node
	t          *testing.T
	log        *logBuffer
	adminToken string    // API token of the user admin, if the cluster is secured
	stolen     *attacker // an attacker that the test reuses
}

func startCluster(t *testing.T, edit func(*config.Config)) *testLeader {
	t.Helper()
	return startLeader(t, edit, func(cfg config.Config) error { _, err := Init(cfg, "prey"); return err })
}

func startSecuredCluster(t *testing.T, edit func(*config.Config), equip ...func(*Machine)) *testLeader {
	t.Helper()
	var c SecuredCluster
	create := func(cfg config.Config) (err error) { c, err = InitSecured(cfg, "prey", "admin"); return err }
	p := startLeader(t, edit, create, equip...)
	p.adminToken = c.Admin.Token
	eventually(t, "it has the users", func() bool { return p.auth.Users.Table().HasUsers() })
	return p
}

func startLeader(
	t *testing.T, edit func(*config.Config), create func(config.Config) error, equip ...func(*Machine),
) *testLeader {
	t.Helper()
	cfg := config.Config{
		Dir: t.TempDir(), Name: "one", Hostname: "127.0.0.1", Listen: "127.0.0.1", MeshPort: port(t), NoMDNS: true,
		API: fmt.Sprintf("127.0.0.1:%d", port(t)), AgentAPI: fmt.Sprintf("127.0.0.1:%d", port(t)), Resources: "cpus:1;mem:64;disk:64",
	}
	if edit != nil {
		edit(&cfg)
	}
	cfg, err := cfg.WithDefaults()
	if err != nil {
		t.Fatal(err)
	}
	if err := create(cfg); err != nil {
		t.Fatal(err)
	}
	p := &testLeader{t: t, log: &logBuffer{}}
	driver := isolatetest.NewDriver(func(isolate.Spec) isolatetest.Behavior { return isolatetest.Behavior{} })
	machine := Machine{Driver: driver, Source: noTelemetry{}}
	for _, add := range equip {
		add(&machine)
	}
	if p.Node, err = New(cfg, machine, slog.New(slog.NewTextHandler(p.log, nil))); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- p.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("the node stopped with an error: %v", err)
		}
	})
	eventually(t, "it leads", func() bool { _, term := p.master.Leading(); return term != 0 })
	return p
}

// usedPorts holds the ports of the running tests. They appear to be free until their nodes have started.
var usedPorts sync.Map

// port returns a free port. It is below the ephemeral range, so other programs' connections cannot take it before the
// node listens.
func port(t *testing.T) int {
	t.Helper()
	for {
		number := 10000 + rand.N(20000)
		if _, used := usedPorts.LoadOrStore(number, true); used {
			continue
		}
		t.Cleanup(func() { usedPorts.Delete(number) })
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", number))
		if errors.Is(err, syscall.EADDRINUSE) {
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		return number
	}
}

// eventually polls ok until it returns true.
func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(30 * time.Second); !ok(); {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for: %s", what)
		}
		time.Sleep(time.Millisecond) // polling interval
	}
}

// attacker simulates a compromised cluster member.
type attacker struct {
	*p2p.Mesh
	t    *testing.T
	http http.Client
	of   *testLeader
}

// joinAttacker joins an attacker with the given role.
func (p *testLeader) joinAttacker(role string) *attacker {
	p.t.Helper()
	token, err := p.admin.NewToken(p.t.Context(), membership.TokenRequest{Role: role, Uses: 1})
	if err != nil {
		p.t.Fatal(err)
	}
	dir := filepath.Join(p.t.TempDir(), role)
	name := "stolen-" + role
	members := p.peers.Members()
	if p.auth.Secured() && slices.ContainsFunc(members, func(m peers.MemberInfo) bool { return m.Name == name }) {
		name += fmt.Sprint("-", len(members))
	}
	if err := join.Join(p.t.Context(), dir, token.Token, join.Config{Name: name, NoMDNS: true, NoQUIC: true}); err != nil {
		p.t.Fatal(err)
	}
	m, err := p2p.New(p2p.Config{Dir: dir, Listen: []string{"127.0.0.1:0"}, NoMDNS: true, NoQUIC: true})
	if err != nil {
		p.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- m.Run(ctx) }()
	s := &attacker{Mesh: m, t: p.t, of: p}
	s.useProtocol(peers.HTTPProtocol)
	p.t.Cleanup(func() {
		s.http.CloseIdleConnections()
		cancel()
		if err := <-ended; err != nil {
			p.t.Error(err)
		}
	})
	eventually(p.t, "the peer to be discovered",
		func() bool { n, ok := p.mesh.Directory().Node(m.ID()); return ok && n.Alive })
	return s
}

// useProtocol makes later requests use the given mesh protocol.
func (s *attacker) useProtocol(protocol string) {
	s.http.CloseIdleConnections()
	s.http.Transport = &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return s.Dial(ctx, s.of.mesh.ID(), protocol)
	}}
}

// request sends an HTTP request to the leader over the mesh.
func (s *attacker) request(method, path, body, credentials string) (status int, answer string) {
	s.t.Helper()
	r, err := http.NewRequestWithContext(s.t.Context(), method, "http://leader"+path, strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/json")
	if who, secret, ok := strings.Cut(credentials, ":"); ok {
		r.SetBasicAuth(who, secret)
	}
	response, err := s.http.Do(r)
	if err != nil {
		s.t.Fatal(err)
	}
	defer response.Body.Close()
	raw, err := io.ReadAll(response.Body)
	if err != nil {
		s.t.Fatal(err)
	}
	return response.StatusCode, string(raw)
}

func (p *testLeader) caKey() string {
	var key []byte
	p.quorum.Read(func(s *registry.State) { _, key = s.IssuingCA() })
	raw, _ := json.Marshal(key)
	return strings.Trim(string(raw), `"`)
}

// TestStolenMemberHasLimitedAdminAccess checks the limits on a compromised worker or gateway. It may read listings and
// leave the cluster. It may not obtain the CA key, even with an operator's credentials, and may not create a join token
// for a more privileged role.
func TestStolenMemberHasLimitedAdminAccess(t *testing.T) {
	secrets := filepath.Join(t.TempDir(), "secrets")
	if err := os.WriteFile(secrets, []byte("ops hunter2\nweb framework\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	p := startCluster(t, func(c *config.Config) {
		c.Secrets = secrets
		c.ACLs = `{"permissive": false, "manage_cluster": [{"principals": {"values": ["ops"]}, "nodes": {"type": "ANY"}}]}`
	})
	spare := p.joinAttacker(registry.RoleWorker)
	victim := membership.MembersPath + "/" + string(spare.ID()) + "?force=1"
	const ops, guess, framework = "ops:hunter2", "ops:hunter3", "web:framework"
	for _, role := range []string{registry.RoleWorker, registry.RoleGateway} {
		s := p.joinAttacker(role)
		for _, c := range []struct {
			method, path, body, credentials string
			want                            int
		}{
			{"GET", membership.RegistryPath, "", "", 403},
			{"GET", membership.RegistryPath, "", ops, 403},
			{"POST", membership.CAPath + "/rotate", "{}", ops, 403},
			{"POST", membership.CAPath + "/retire", "", ops, 403},
			{"POST", membership.TokensPath, `{"role":"voter"}`, "", 403},
			{"POST", membership.TokensPath, `{"role":"worker"}`, guess, 403},
			{"POST", membership.TokensPath, `{"role":"worker"}`, framework, 403},
			{"POST", membership.TokensPath, `{"role":"voter"}`, ops, 403},
			{"POST", membership.TokensPath, `{"role":"any"}`, ops, 403},
			{"DELETE", membership.TokensPath + "/00000000", "", "", 403},
			{"DELETE", victim, "", "", 403},
			{"DELETE", victim, "", guess, 403},
			{"GET", membership.TokensPath, "", "", 200},
			{"GET", membership.MembersPath, "", "", 200},
			{"GET", membership.CAPath, "", "", 200},
			{"POST", membership.TokensPath, `{"role":"worker","uses":1}`, ops, 200},
			{"DELETE", membership.TokensPath + "/00000000", "", ops, 404},
		} {
			status, answer := s.request(c.method, c.path, c.body, c.credentials)
			if status != c.want {
				t.Errorf("role %s: request %s %s %s with credentials %q returned %d %s, want status %d",
					role, c.method, c.path, c.body, c.credentials, status, answer, c.want)
			}
			if strings.Contains(answer, p.caKey()) {
				t.Errorf("%s %s reveals the CA's private key", c.method, c.path)
			}
		}
		leave, err := http.NewRequestWithContext(t.Context(), "DELETE", "http://leader"+membership.MembersPath+"/"+string(s.ID())+"?force=1", nil)
		if err != nil {
			t.Fatal(err)
		}
		if response, err := s.http.Do(leave); err == nil { // the response may be lost when the connection closes
			response.Body.Close()
		}
		if p.admin.LookupMember(string(s.ID())) != nil {
			t.Errorf("expected a node with role %s to be removed after leaving, but it is still a member", role)
		}
	}
	if p.admin.LookupMember(string(spare.ID())) == nil {
		t.Error("a member was removed by another member without permission")
	}
	// The leader trusts a voter-eligible node to authenticate the operator, because such a node can obtain the CA key
	// anyway.
	if status, answer := p.joinAttacker(registry.RoleAny).request("GET", membership.RegistryPath, "", ""); status != 200 {
		t.Errorf("admin request through a voter-eligible node returned %d %s, want status 200", status, answer)
	}
}

// TestProxiedAgentAPIRequiresSameCredentials sends requests to an agent through an untrusted member. The requests must
// need the same credentials as direct requests, and must reach only the agent API. Otherwise the member could borrow
// the privileges of the agent's node.
func TestProxiedAgentAPIRequiresSameCredentials(t *testing.T) {
	secrets := filepath.Join(t.TempDir(), "secrets")
	if err := os.WriteFile(secrets, []byte("ops hunter2\nweb framework\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	open, closed := startCluster(t, nil), startCluster(t, func(c *config.Config) {
		c.Secrets = secrets
		c.ACLs = `{"permissive": false, "set_log_level": [{"principals": {"values": ["ops"]}, "level": {"type": "ANY"}}]}`
	})
	const health, louder = `{"type":"GET_HEALTH"}`, `{"type":"SET_LOGGING_LEVEL","set_logging_level":{"level":0,"duration":{"nanoseconds":1}}}`
	for _, c := range []struct {
		of                              *testLeader
		method, path, body, credentials string
		want                            int
	}{
		{open, "GET", "/state", "", "", 200},
		{open, "POST", "/api/v1", health, "", 200},
		{open, "POST", "/api/v1/executor", "{}", "", 404},
		{open, "GET", membership.RegistryPath, "", "", 404},
		{open, "POST", membership.TokensPath, "{}", "", 404},
		{open, "POST", membership.LeavePath, "", "", 404},
		{open, "GET", peers.AgentsPath + "/one" + membership.RegistryPath, "", "", 404},
		{closed, "GET", "/state", "", "", 401},
		{closed, "GET", "/state", "", "ops:hunter3", 401},
		{closed, "GET", "/state", "", "web:framework", 200},
		{closed, "POST", "/api/v1", louder, "web:framework", 403},
		{closed, "POST", "/api/v1", louder, "ops:hunter2", 200},
		{closed, "GET", membership.RegistryPath, "", "ops:hunter2", 404},
	} {
		s := c.of.stolen
		if s == nil {
			s = c.of.joinAttacker(registry.RoleWorker)
			s.useProtocol(peers.AgentAPIProtocol)
			c.of.stolen = s
		}
		if status, answer := s.request(c.method, c.path, c.body, c.credentials); status != c.want {
			t.Errorf("request %s %s %s with credentials %q returned %d %s, want status %d",
				c.method, c.path, c.body, c.credentials, status, answer, c.want)
		}
	}
}

// TestLinksRequireMembership checks that the leader accepts a connection only from a current member with a suitable
// role. A certificate is not enough, because it stays valid after its holder is removed.
func TestLinksRequireMembership(t *testing.T) {
	p := startCluster(t, nil)
	gateway := p.joinAttacker(registry.RoleGateway)
	for _, c := range []struct {
		name string
		peer string
		may  func(string) error
		want string
	}{
		{"a gateway's agent", string(gateway.ID()), p.admin.CheckRunsTasks, "not allowed to run tasks"},
		{"a gateway", string(gateway.ID()), p.admin.CheckMember, ""},
		{"the founder's agent", string(p.mesh.ID()), p.admin.CheckRunsTasks, ""},
		{"a non-member's agent", "12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA", p.admin.CheckRunsTasks, "a member of the cluster"},
		{"a stranger", "12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA", p.admin.CheckMember,
			"a member of the cluster"},
	} {
		err := c.may(c.peer)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: opening the link returned error %v, want %q", c.name, err, c.want)
		}
	}
	if r, _ := p.viewForMember("nobody")(); r != nil {
		t.Error("expected a non-member to be denied the cluster view, but it received one")
	}
	for _, e := range p.peers.VoterCandidates() {
		if e.ID == string(gateway.ID()) && e.Eligible {
			t.Error("a gateway node is listed as eligible for election, want it ineligible")
		}
	}
}

// TestRaftRequiresVoterRole checks that the leader ignores Raft messages from a worker, but responds to Raft messages
// from a voter-eligible member.
func TestRaftRequiresVoterRole(t *testing.T) {
	p := startCluster(t, nil)
	for role, want := range map[string]bool{registry.RoleWorker: false, registry.RoleGateway: false, registry.RoleVoter: true} {
		s := p.joinAttacker(role)
		c, err := s.Dial(t.Context(), p.mesh.ID(), raftProtocol)
		if err != nil && !want {
			continue // the stream was reset while it was being opened
		}
		if err != nil {
			t.Fatal(err)
		}
		if err := c.SetDeadline(time.Now().Add(10 * time.Second)); err != nil {
			t.Fatal(err)
		}
		// Send a pre-vote in the encoding of hashicorp/raft. It changes no state.
		var request bytes.Buffer
		request.WriteByte(4)
		id := []byte(s.ID())
		if err := codec.NewEncoder(&request, &codec.MsgpackHandle{}).Encode(map[string]any{
			"ProtocolVersion": 3, "ID": id, "Addr": id, "Term": 1 << 20, "LastLogIndex": 0, "LastLogTerm": 0,
		}); err != nil {
			t.Fatal(err)
		}
		_, _ = c.Write(request.Bytes()) // the stream may have been reset
		n, _ := c.Read(make([]byte, 1))
		if (n > 0) != want {
			t.Errorf("Raft request from a node with role %s: got a response = %v, want %v", role, n > 0, want)
		}
		_ = c.Reset()
	}
}

// TestMalformedFramesCloseOnlyTheirStream sends malformed frames on every protocol from an authorized member. The
// leader must keep running, allocate almost nothing for frames that claim to be large, and not flood its log.
func TestMalformedFramesCloseOnlyTheirStream(t *testing.T) {
	p := startCluster(t, nil)
	_, term := p.master.Leading()
	s := p.joinAttacker(registry.RoleAny)
	hello := []byte{2, 8, 1} // the first frame of a connection to the leader, which carries the Raft term
	varint := binary.AppendUvarint(nil, 64<<20)
	frames := map[string][]byte{
		"nothing":        {},
		"a huge length":  bytes.Repeat([]byte{0xff}, 64),
		"a large length": varint,
		"garbage":        bytes.Repeat([]byte{0xa5, 0x5a, 0x00}, 5000),
		"garbage later":  slices.Concat(hello, []byte{4, 0xff, 0xff, 0xff, 0xff}),
		"larger later":   slices.Concat(hello, varint, []byte{1, 2, 3}),
		"HTTP":           []byte("GET /muster/v1/quorum HTTP/1.1\r\nHost: x\r\nContent-Length: 99999999999999999999\r\n\r\n"),
		"a long header":  slices.Concat([]byte("GET / HTTP/1.1\r\nHost: "), bytes.Repeat([]byte{'x'}, 128<<10)),
	}
	random := rand.New(rand.NewPCG(1, 2))
	for i := range 30 {
		junk := slices.Clone(hello)
		for range random.IntN(200) {
			junk = append(junk, byte(random.Uint32()))
		}
		frames[fmt.Sprint("chance ", i)] = junk
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	lines := p.log.count("\n")
	for _, protocol := range []string{raftProtocol, peers.HTTPProtocol, peers.AgentAPIProtocol, agentProtocol, gatewayProtocol, link.ViewProtocol} {
		for name, raw := range frames {
			c, err := s.Dial(t.Context(), p.mesh.ID(), protocol)
			if err != nil {
				t.Fatalf("%s after %s: %v", protocol, name, err)
			}
			_ = c.SetDeadline(time.Now().Add(30 * time.Second))
			_, _ = c.Write(raw) // the stream may already be closed
			_ = c.CloseWrite()
			_, err = io.Copy(io.Discard, c)
			var late net.Error
			if errors.As(err, &late) && late.Timeout() {
				t.Errorf("protocol %s: expected the leader to close the stream after the malformed frame %q, but it "+
					"stayed open", protocol, name)
			}
			_ = c.Reset()
		}
	}
	runtime.ReadMemStats(&after)
	if _, now := p.master.Leading(); now != term {
		t.Errorf("the leader's term changed from %d to %d, want it unaffected by malformed frames", term, now)
	}
	grown, reported := (after.TotalAlloc-before.TotalAlloc)>>20, p.log.count("\n")-lines
	t.Logf("sent %d malformed frames per protocol; the leader allocated %d MB and logged %d lines",
		len(frames), grown, reported)
	if grown > 256 || reported > 20 {
		t.Errorf("handling malformed frames allocated %d MB and logged %d lines, want at most 256 MB and 20 lines",
			grown, reported)
	}
}
