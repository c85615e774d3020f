package node

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	"muster/node/api"
	"muster/node/api/logstream"
	"muster/node/apitypes"
	"muster/node/membership"
	"muster/node/peers"
	"muster/node/users"
	"muster/node/users/audit"
	"muster/node/users/auth"
	"muster/offers/acl"
	"muster/offers/registry"
)

type forwardedResponse struct {
	status int
	header http.Header
	body   string
}

// sendWithHeader sends "METHOD PATH [BODY]" to the leader, as a client or over an attacker's mesh.
func (p *testLeader) sendWithHeader(c *http.Client, request string, header http.Header) forwardedResponse {
	p.t.Helper()
	parts := append(strings.SplitN(request, " ", 3), "")
	r, err := http.NewRequestWithContext(p.t.Context(), parts[0], "http://"+p.cfg.API+parts[1], strings.NewReader(parts[2]))
	if err != nil {
		p.t.Fatal(err)
	}
	r.Header, r.Close = header, true
	response, err := c.Do(r)
	if err != nil {
		p.t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		p.t.Fatal(err)
	}
	return forwardedResponse{response.StatusCode, response.Header, string(body)}
}

func (p *testLeader) sendAsAdmin(request string) forwardedResponse {
	p.t.Helper()
	header := http.Header{"Authorization": {"Bearer " + p.adminToken}, "Cookie": {"token=" + p.adminToken}}
	return p.sendWithHeader(http.DefaultClient, request, header)
}

func TestLeaderIgnoresClaimsOfConfinedMember(t *testing.T) {
	p := startSecuredCluster(t, nil)
	s := p.joinAttacker(registry.RoleWorker)
	var viewer users.IssuedToken
	added := p.sendAsAdmin("POST " + users.Path + ` {"name":"val","role":"viewer"}`)
	if err := json.Unmarshal([]byte(added.body), &viewer); err != nil {
		t.Fatal(added)
	}
	for _, tc := range []struct{ protocol, request string }{
		{peers.HTTPProtocol, "POST " + users.Path + "/val/tokens"},
		{peers.ServicesProtocol, `PUT /v2/apps/web?force=true {"cmd":"true","instances":0}`},
		{peers.AgentAPIProtocol, "GET /logging/toggle"},
		{peers.AgentAPIProtocol, "GET " + peers.AgentsPath + "/one/logging/toggle"},
	} {
		s.useProtocol(tc.protocol)
		send := func(credentials string) forwardedResponse {
			return p.sendWithHeader(&s.http, tc.request, http.Header{
				"Authorization": {credentials}, auth.ForwardedRootHeader: {"true"}, "Muster-Principal": {"admin"},
			})
		}
		eventually(t, "the admin may "+tc.request, func() bool { return send("Bearer "+p.adminToken).status/100 == 2 })
		for credentials, want := range map[string]int{
			"": 403, "Bearer " + viewer.Token: 403, "Bearer " + p.auth.RootToken: 403, "Bearer " + p.adminToken + "x": 401,
			p.auth.Vouch(&http.Request{}, "admin", ""): 401, p.auth.Vouch(&http.Request{}, acl.Root, ""): 401,
		} {
			if got := send(credentials); got.status != want {
				t.Errorf("%v with %q: got %v, want %d", tc, credentials, got, want)
			}
		}
	}
	if log := p.sendAsAdmin("GET " + audit.Path + "?user=val").body; !strings.Contains(log, "via=stolen-worker") {
		t.Errorf("the audit log does not name the worker: %s", log)
	}
}

func TestConfinedMemberGetsNoTokenAndCannotServePages(t *testing.T) {
	p := startSecuredCluster(t, nil)
	s := p.joinAttacker(registry.RoleWorker)
	echo := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		if w.Header().Set("Set-Cookie", "a=b"); r.URL.Path == "/login" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		if r.URL.Path == logstream.Path {
			w.WriteHeader(http.StatusTeapot) // the stream repeats the text of a rejection
		}
		fmt.Fprintf(w, `{"Node":"forged","peer":"forged","source":%q}`, fmt.Sprint("echo", r.Header))
	})
	var servers sync.WaitGroup
	defer servers.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for _, protocol := range []string{peers.HTTPProtocol, peers.AgentAPIProtocol} {
		l := s.Listener(protocol)
		servers.Go(func() {
			if err := api.Serve(ctx, l, echo, 8, nil, nil); err != nil {
				t.Error(err)
			}
		})
	}
	agent, all := peers.AgentsPath+"/"+string(s.ID()), "/muster/v1/usage?node=*"
	for path, want := range map[string]int{
		agent + "/state": 200, agent + "/login": 502, "/muster/v1/usage?node=" + string(s.ID()): 200, all: 200,
	} {
		got := p.sendAsAdmin("GET " + path)
		if got.status != want || !strings.Contains(got.body, "echo") || strings.Contains(got.body, p.adminToken) ||
			got.header.Get("Set-Cookie") != "" || strings.Contains(got.header.Get("Content-Type"), "html") ||
			path == all && strings.Contains(got.body, "forged") {
			t.Errorf("%s: got %v", path, got)
		}
	}
	logs := p.sendAsAdmin(fmt.Sprintf(`POST %s {"files":[{"agent":%q,"path":"stdout"}]}`, logstream.Path, s.ID()))
	if !strings.Contains(logs.body, "principal=") || strings.Contains(logs.body, p.adminToken) {
		t.Errorf("the request for logs needs a voucher instead of the token: got %v", logs)
	}
	for _, n := range p.peers.Nodes(ctx).Nodes {
		if n.Confined == n.Self {
			t.Errorf("node %s: confined = %v", n.Name, n.Confined)
		}
	}
}

func TestConfinedNodeNeedsLabelForIngressKeys(t *testing.T) {
	p := startSecuredCluster(t, nil)
	for _, role := range []string{registry.RoleWorker, registry.RoleGateway} {
		s := p.joinAttacker(role)
		for _, want := range []string{"--label ingress=true", "has not announced"} {
			if _, got := s.request("POST", "/muster/v1/ingress-certificates", "{}", ""); !strings.Contains(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
			request := "PATCH " + membership.MembersPath + "/" + string(s.ID()) + ` {"labels":{"ingress":"true"}}`
			if got := p.sendAsAdmin(request); got.status != http.StatusOK {
				t.Fatal(got)
			}
		}
	}
}

func TestVolumeChangeIsAuditedOnce(t *testing.T) {
	p := startSecuredCluster(t, nil)
	for _, node := range []string{"one", "unknown"} {
		entry := apitypes.TrashPath + "/of-" + node
		p.sendAsAdmin("DELETE " + entry + "?node=" + node)
		if log := p.sendAsAdmin("GET " + audit.Path).body; strings.Count(log, entry) != 1 {
			t.Errorf("node %s: want one record, got %s", node, log)
		}
	}
}
