package node

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/node/api"
	"muster/node/apitypes"
	"muster/node/membership"
	"muster/node/peers"
	"muster/node/users/audit"
	"muster/offers/registry"
	"muster/p2p/directory"
	"muster/p2p/identity"
)

// certifiedNames requests an API certificate, and returns its host names.
func (s *attacker) certifiedNames(names string) string {
	s.t.Helper()
	key, err := x509.MarshalPKIXPublicKey(ed25519.NewKeyFromSeed(identity.NewSecret()).Public())
	if err != nil {
		s.t.Fatal(err)
	}
	body, err := json.Marshal(map[string]any{"key": key, "names": strings.Fields(names)})
	if err != nil {
		s.t.Fatal(err)
	}
	var response struct{ Certificate []byte }
	status, text := s.request(http.MethodPost, "/muster/v1/certify", string(body), "")
	if err := json.Unmarshal([]byte(text), &response); err != nil {
		s.t.Fatalf("status %d: %s", status, text)
	}
	issued, err := x509.ParseCertificate(response.Certificate)
	if err != nil {
		s.t.Fatal(err)
	}
	return strings.Join(issued.DNSNames, " ")
}

// The ingress CA does not sign for the names of nodes, so a worker must not be able to add a route's host to them.
func TestWorkerTakesOnlyApprovedNamesFromTheIngress(t *testing.T) {
	p := startSecuredCluster(t, nil)
	s := p.joinAttacker(registry.RoleWorker)
	p.sendAsAdmin("PATCH " + membership.MembersPath + "/" + string(s.ID()) +
		` {"labels":{"tls-name":"till","tls-domain":"apps.test"}}`)
	record := directory.Record{Name: "worker", Labels: map[string]string{peers.HostLabel: "bank.test"}}
	if err := s.Publish(record); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the leader to see the host name", func() bool {
		d, _ := p.mesh.Directory().Node(s.ID())
		return d.Labels[peers.HostLabel] == "bank.test"
	})

	const own = "till stolen-worker.apps.test"
	if got := s.certifiedNames("BANK.test pay.apps.test *.apps.test stolen-worker.test " + own); got != own {
		t.Errorf("the certificate is valid for %q, want %q", got, own)
	}
	got := p.admin.APINames()
	if slices.Contains(got, "bank.test") || !slices.Contains(got, "stolen-worker.apps.test") {
		t.Errorf("the names of the nodes are %q", got)
	}
}

func TestWorkersWritesAreRateLimited(t *testing.T) {
	p := startSecuredCluster(t, nil)
	worker, voter := p.joinAttacker(registry.RoleWorker), p.joinAttacker(registry.RoleVoter)
	for _, path := range []string{audit.Path, "/muster/v1/certify"} {
		for _, s := range []*attacker{worker, voter} {
			limited := false
			for i := 0; i < 200 && !limited; i++ {
				status, _ := s.request(http.MethodPost, path, "invalid", "")
				limited = status == http.StatusTooManyRequests
			}
			if limited != (s == worker) {
				t.Errorf("%s from a %s: limited = %v", path, s.Certificate().Role, limited)
			}
		}
	}
}

func TestWorkersReportDoesNotAffectOtherReports(t *testing.T) {
	p := startSecuredCluster(t, nil)
	s := p.joinAttacker(registry.RoleWorker)
	reports := map[string]string{
		"/host":  fmt.Sprintf(`{"node":"one","hostname":%q}`, p.cfg.Hostname),
		"/type":  `{"node":"one","volumes":7}`,
		"/depth": `{"volumes":` + strings.Repeat("[", 9999) + strings.Repeat("]", 9999) + `}`,
		"/error": strings.Repeat("x", 1<<20),
	}
	report := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("group") == "/error" {
			w.WriteHeader(http.StatusConflict)
		}
		fmt.Fprint(w, reports[r.FormValue("group")])
	})
	var server sync.WaitGroup
	defer server.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	l := s.Listener(peers.HTTPProtocol)
	server.Go(func() {
		if err := api.Serve(ctx, l, report, 8, nil, nil); err != nil {
			t.Error(err)
		}
	})
	for _, node := range []string{"*", string(s.ID())} { // the web UI does not check types
		body := p.sendAsAdmin("GET " + apitypes.VolumesPath + "?group=/type&node=" + node).body
		if !strings.Contains(body, "invalid report") {
			t.Errorf("node=%s: got %s, want the wrongly typed report to be rejected", node, body)
		}
	}
	for name := range reports {
		var all apitypes.NodeResponses[apitypes.NodeVolumes]
		body := p.sendAsAdmin("GET " + apitypes.VolumesPath + "?node=*&group=" + name).body
		switch err := json.Unmarshal([]byte(body), &all); {
		case err != nil || len(body) > 4096:
			t.Errorf("%s: got %d bytes, %v", name, len(body), err)
		case name == "/host":
			if len(all.Nodes) != 2 || all.Nodes[1].Host != "stolen-worker" {
				t.Errorf("%s: got %+v, want the worker's name as its hostname", name, all)
			}
		case len(all.Nodes) != 1 || len(all.Unreachable) != 1 || all.Unreachable[0].Node != "stolen-worker":
			t.Errorf("%s: got %+v, want only the worker to be unreachable", name, all)
		}
	}
}

func TestReplayedJoinIsRateLimited(t *testing.T) {
	p := startSecuredCluster(t, nil)
	s, token := p.joinAttacker(registry.RoleWorker), p.newJoinToken(registry.RoleWorker)
	eventually(t, "the leader to reject the request", func() bool {
		return strings.Contains(fmt.Sprint(s.forwardJoin(token, s.ID(), s.Certificate().Name)), "too many requests")
	})
}

func TestSecuringAbortsWorkersOpenRequest(t *testing.T) {
	p := startCluster(t, nil)
	s := p.joinAttacker(registry.RoleWorker)
	s.useProtocol(peers.ServicesProtocol)
	eventually(t, "the service scheduler", func() bool {
		status, _ := s.request(http.MethodGet, "/v2/apps", "", "")
		return status == http.StatusOK
	})
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://leader/v2/events", nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Accept", "text/event-stream")
	events, err := s.http.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer events.Body.Close()
	p.auth.Users.MarkSecured()
	if _, err := io.Copy(io.Discard, events.Body); events.StatusCode != http.StatusOK || ctx.Err() != nil {
		t.Errorf("got status %d and %v, want a stream that the leader closes", events.StatusCode, err)
	}
}
