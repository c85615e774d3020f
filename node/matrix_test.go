package node

import (
	"cmp"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"muster/node/peers"
	"muster/node/users/auth"
	"muster/offers/acl"
	"muster/offers/registry"
)

// TestAccessMatrix_Long tries every declared route and operator call as every kind of user and node.
func TestAccessMatrix_Long(t *testing.T) {
	c := startMatrixCluster(t)
	c.asAdmin(`PUT /muster/v1/projects/bank/ledger {"units":[{"kind":"service","definition":{"id":"/bank/ledger/db",
		"cmd":"` + confidential + `","instances":0,
		"labels":{"muster.compose.project":"bank/ledger","muster.compose.service":"db"}}}],"message":"` + confidential + `"}`)
	eventually(t, "the release to succeed", func() bool {
		return strings.Contains(c.asAdmin("GET /muster/v1/projects/bank/ledger"), `"current":1`)
	})

	entries, rows, variables := c.declaredEntries(), readMatrix(t), c.variables()
	for _, entry := range slices.Sorted(maps.Keys(entries)) {
		if !slices.ContainsFunc(rows, func(r matrixRow) bool { return r.entry == entry }) {
			t.Errorf("%s has no expected result for: %s", matrixFile, entry)
		}
	}
	for i, row := range rows {
		if entries[row.entry] == "" {
			t.Fatalf("%s lists %q, which is not declared", matrixFile, row.entry)
		}
		rows[i].request = variables.Replace(cmp.Or(row.request, entries[row.entry]))
	}
	m := newMatrix(c)
	before := m.describeCluster()
	for _, kind := range []string{"anonymous", "group-viewer", "viewer", "worker-root", "worker", "gateway"} {
		m.check(kind, rows)
	}
	if after := m.describeCluster(); after != before {
		t.Errorf("viewers and confined nodes changed the cluster from\n%s\nto\n%s", before, after)
	}
	for _, kind := range []string{"group-deployer", "deployer", "admin", "voter"} {
		m.check(kind, rows)
	}
}

type matrix struct {
	*matrixCluster
	clusterAPIs, agentAPIs map[string][]endpoint // over the mesh, by the sender's node role
}

func newMatrix(c *matrixCluster) matrix {
	m := matrix{c, map[string][]endpoint{}, map[string][]endpoint{}}
	connect := func(role string, to *Node) {
		s, id := c.thief[role], to.mesh.ID()
		m.agentAPIs[role] = append(m.agentAPIs[role], s.endpoint(id, peers.AgentAPIProtocol))
		for _, protocol := range []string{peers.HTTPProtocol, peers.ServicesProtocol, peers.MasterAPIProtocol} {
			m.clusterAPIs[role] = append(m.clusterAPIs[role], s.endpoint(id, protocol))
		}
	}
	for role := range c.thief {
		connect(role, c.Node)
	}
	connect(registry.RoleWorker, c.worker.Node)
	return m
}

func (m matrix) describeCluster() (text string) {
	for _, path := range []string{
		"/muster/v1/secrets", "/muster/v1/configs", "/muster/v1/users", "/muster/v1/tokens", "/v2/apps", "/v1/jobs",
		"/tasks", "/quota", "/weights", "/maintenance/schedule", "/slaves", "/muster/v1/projects",
	} {
		text += m.asAdmin("GET " + path)
	}
	return text
}

func (m matrix) check(kind string, rows []matrixRow) {
	for _, row := range rows {
		want := slices.Contains(row.allowed, kind)
		if want && row.disruptive {
			continue
		}
		onLeader, onWorker := tcpEndpoint(m.cfg.API), tcpEndpoint(m.worker.cfg.API)
		viaWorker, overMesh := row.request, m.clusterAPIs
		if strings.HasPrefix(row.entry, "agent ") {
			onLeader, overMesh = tcpEndpoint(m.cfg.AgentAPI), m.agentAPIs
			viaWorker = strings.Replace(row.request, " /", " "+peers.AgentsPath+"/one/", 1)
		}
		expect := func(want bool, how, request string, header http.Header, at ...endpoint) {
			if got, response := m.try(kind, request, header, at); got != want {
				m.t.Errorf("%s as %s%s: allowed = %v: %s: %.150q", row.entry, kind, how, got, request, response)
			}
		}
		switch token, isUser := m.tokens[kind]; {
		case isUser && slices.Contains(row.allowed, "(mesh)"):
			expect(false, "", row.request, tokenHeader(token), onLeader, onWorker)
			expect(want, " with a worker's keys", row.request, claimRoot(token), overMesh["worker"]...)
		case isUser:
			expect(want, "", row.request, tokenHeader(token), onLeader)
			if viaWorker == row.request || !slices.Contains(row.allowed, "anonymous") { // the proxy is never public
				relayed := want && !slices.Contains(row.allowed, "(direct)")
				expect(relayed, " through a worker", viaWorker, tokenHeader(token), onWorker)
			}
			if !want && token != "" && !slices.Contains(row.allowed, "worker") {
				expect(false, " with a worker's keys", row.request, claimRoot(token), overMesh["worker"]...)
			}
		case kind == "worker-root":
			expect(want, "", viaWorker, tokenHeader(m.worker.auth.RootToken), onWorker)
		default:
			expect(want, "", row.request, claimRoot(""), overMesh[kind]...)
		}
	}
}

// claimRoot returns the headers with which a voter forwards a request of its root.
func claimRoot(token string) http.Header {
	h := tokenHeader(token)
	h.Set(auth.ForwardedRootHeader, "true")
	h.Set("Muster-Principal", acl.Root)
	return h
}

// try reports whether any of the endpoints lets the request reach its handler.
func (m matrix) try(kind, request string, header http.Header, at []endpoint) (allowed bool, response string) {
	for _, e := range at {
		status, body := e.send(m.t, request, header)
		if !slices.Contains([]string{"viewer", "deployer", "admin", "voter"}, kind) {
			m.checkNoLeak(request+" as "+kind, body)
		}
		if !allowed {
			allowed, response = !isRejection(status, body), http.StatusText(status)+": "+body
		}
	}
	return allowed, response
}

var noSuchRoute = regexp.MustCompile(`^(404 page not found|Endpoint \S+ not found|\S+ is part of )`)

func isRejection(status int, body string) bool {
	switch status {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusMethodNotAllowed, http.StatusMisdirectedRequest:
		return true
	case http.StatusOK: // Mesos rejects a subscription with an event
		return strings.Contains(body, `"type":"ERROR"`)
	}
	return status == http.StatusNotFound && noSuchRoute.MatchString(body)
}
