package node

import (
	"net/http"
	"path/filepath"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/node/config"
	"muster/node/feature"
	"muster/node/membership"
	"muster/offers/registry"
	"muster/p2p/host"
	"muster/p2p/identity"
)

func (p *testLeader) newJoinToken(role string) identity.Token {
	p.t.Helper()
	created, err := p.admin.NewToken(p.t.Context(), membership.TokenRequest{Role: role})
	if err != nil {
		p.t.Fatal(err)
	}
	token, err := identity.ParseToken(created.Token)
	if err != nil {
		p.t.Fatal(err)
	}
	return token
}

func TestJoinRoleLimitsCertificate(t *testing.T) {
	p := startCluster(t, nil)
	for _, c := range [][3]string{{"any", "worker", "worker"}, {"worker", "any", "worker"}, {"any", "", "any"}} {
		cfg := config.Config{Dir: t.TempDir(), Name: "new", Role: c[1], NoMDNS: true}
		if _, err := Join(t.Context(), cfg, p.newJoinToken(c[0]).String()); err != nil {
			t.Fatal(err)
		}
		got, err := Membership(cfg)
		if err != nil || got.Role != c[2] || p.admin.LookupMember(string(got.Peer)).GetRole() != c[2] {
			t.Errorf("token for %q with --role %q: got %q, %v; want %q", c[0], c[1], got.Role, err, c[2])
		}
	}
}

// forwardJoin sends the leader a join request in the name of peer, and returns the leader's refusal.
func (s *attacker) forwardJoin(token identity.Token, peer identity.PeerID, name string) *host.Refusal {
	s.t.Helper()
	proof, err := token.Proof(peer, name, "")
	if err != nil {
		s.t.Fatal(err)
	}
	stream, err := s.Dial(s.t.Context(), s.of.mesh.ID(), "relay/1")
	if err != nil {
		s.t.Fatal(err)
	}
	defer stream.Close()
	request := map[string]any{"peer": peer, "claim": proof, "name": name, "addresses": []string{"/ip4/127.0.0.9/tcp/1"}}
	var response struct{ Refusal *host.Refusal }
	if err = host.WriteFrame(stream, 1<<16, request); err == nil {
		err = host.ReadFrame(stream, 1<<16, &response)
	}
	if err != nil {
		s.t.Fatal(err)
	}
	return response.Refusal
}

func TestForwardedJoinChangesNoMember(t *testing.T) {
	p := startSecuredCluster(t, nil)
	worker, other := p.joinAttacker(registry.RoleWorker), p.joinAttacker(registry.RoleWorker)
	newcomer, err := identity.Prepare(filepath.Join(t.TempDir(), "identity"))
	if err != nil {
		t.Fatal(err)
	}
	forWorkers, forVoters := p.newJoinToken(registry.RoleWorker), p.newJoinToken(registry.RoleAny)
	for what, c := range map[string]struct {
		token   identity.Token
		peer    identity.PeerID
		name    string
		refused bool
	}{
		"no valid token":        {worker.Token(), newcomer, "new", true},
		"another member's name": {forWorkers, newcomer, "ONE", true},
		"demoting the leader":   {forWorkers, p.mesh.ID(), "one", true},
		"renaming itself":       {forWorkers, worker.ID(), "office", true},
		"widening its own role": {forVoters, worker.ID(), worker.Certificate().Name, false},
		"moving another worker": {forWorkers, other.ID(), other.Certificate().Name, false},
	} {
		before := p.admin.LookupMember(string(c.peer))
		if refusal := worker.forwardJoin(c.token, c.peer, c.name); (refusal != nil) != c.refused {
			t.Errorf("%s: refusal = %+v, want one: %v", what, refusal, c.refused)
		}
		after := proto.CloneOf(p.admin.LookupMember(string(c.peer)))
		if before != nil {
			after.TokenId = before.TokenId
		}
		if !proto.Equal(before, after) {
			t.Errorf("%s: the member changed from %v to %v", what, before, after)
		}
	}
}

func TestWorkerGetsNoCertificateForVotersNames(t *testing.T) {
	p := startSecuredCluster(t, func(c *config.Config) { c.TLSNames = "api.cluster.test" })
	worker := p.joinAttacker(registry.RoleWorker)
	eventually(t, "the leader's certificate", func() bool { return !p.tls.Expires().IsZero() })
	if got := worker.certifiedNames("api.cluster.test one master.mesos till stolen-worker"); got != "stolen-worker" {
		t.Errorf("the certificate is valid for %q, want only its own name", got)
	}
	if !slices.Contains(p.admin.APINames(), "api.cluster.test") {
		t.Error("the ingress CA may sign for the name of the leader's API")
	}
}

func TestRenewedCertificateStaysSecuredAndLimited(t *testing.T) {
	p := startSecuredCluster(t, nil)
	worker := p.joinAttacker(registry.RoleWorker)
	rotate := feature.Request{Method: http.MethodPost, Path: membership.CAPath + "/rotate"}
	if _, err := feature.Call[membership.CAView](t.Context(), p.forwarder, rotate, membership.RotateRequest{}); err != nil {
		t.Fatal(err)
	}
	eventually(t, "a certificate from the new CA", func() bool { c := worker.Certificate(); _, by := c.Issued(); return by == 1 })
	if c := worker.Certificate(); !c.Secured || c.Role != registry.RoleWorker {
		t.Errorf("renewed certificate = %+v, want that of a worker in a secured cluster", c)
	}
}
