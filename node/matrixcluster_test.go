package node

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"muster/isolate/image"
	"muster/node/membership"
	"muster/node/recordio"
	"muster/node/users"
	"muster/offers/registry"
	"muster/p2p/identity"
)

// confidential is in the command and labels of the service /bank/db, and in a secret and a config of its group.
const confidential = "only-for-the-bank"

// userGrants defines one user of each kind.
var userGrants = map[string]string{
	"group-viewer": `"viewer","group":"/shop"`, "viewer": `"viewer"`,
	"group-deployer": `"deployer","group":"/shop"`, "deployer": `"deployer"`,
}

// matrixCluster is a secured cluster with every kind of user and node. Its leader runs the service /bank/db.
type matrixCluster struct {
	*testLeader
	worker *member
	tokens map[string]string    // by user
	thief  map[string]*attacker // by node role
}

func startMatrixCluster(t *testing.T) *matrixCluster {
	c := &matrixCluster{thief: map[string]*attacker{}}
	c.testLeader = startSecuredCluster(t, nil, func(m *Machine) { m.Images = newImageStore(t) })
	c.addUsers()
	data := base64.StdEncoding.EncodeToString([]byte(confidential))
	c.asAdmin(`PUT /muster/v1/secrets/bank/password {"files":[{"data":"` + data + `"}]}`)
	c.asAdmin(`PUT /muster/v1/configs/bank/settings {"files":[{"data":"` + data + `"}]}`)
	c.asAdmin(fmt.Sprintf(`POST /v2/apps {"id":"/bank/db","cmd":%q,"labels":{"KEY":%[1]q},"cpus":0.1,"mem":32}`, confidential))
	eventually(t, "the service to run", func() bool { return strings.Contains(c.asAdmin("GET /tasks"), "TASK_RUNNING") })

	c.addWorker()
	for _, role := range []string{registry.RoleWorker, registry.RoleGateway, registry.RoleVoter} {
		c.thief[role] = c.joinAttacker(role)
		eventually(t, "the peer to discover the worker", func() bool {
			_, known := c.thief[role].Directory().Node(c.worker.mesh.ID())
			return known
		})
	}
	return c
}

// addUsers adds the users of userGrants.
func (c *matrixCluster) addUsers() {
	c.tokens = map[string]string{"anonymous": "", "admin": c.adminToken}
	for name, grant := range userGrants {
		var issued users.IssuedToken
		response := c.asAdmin(fmt.Sprintf(`POST %s {"name":%q,"role":%s}`, users.Path, name, grant))
		if err := json.Unmarshal([]byte(response), &issued); err != nil {
			c.t.Fatal(err)
		}
		c.tokens[name] = issued.Token
	}
}

func (c *matrixCluster) addWorker() {
	t := c.t
	c.worker = newMember(t, "two", registry.RoleWorker)
	token, err := c.admin.NewToken(t.Context(), membership.TokenRequest{Role: registry.RoleWorker})
	if err == nil {
		_, err = Join(t.Context(), c.worker.settings, token.Token)
	}
	if err != nil {
		t.Fatal(err)
	}
	c.worker.imageStore = newImageStore(t)
	c.worker.start(t)
	eventually(t, "the worker to register", func() bool {
		return c.worker.auth.Users.Table().HasUsers() && c.worker.agentID.Load() != ""
	})
}

func newImageStore(t *testing.T) *image.Store {
	store, err := image.Open(image.Config{Dir: t.TempDir(), Registry: t.TempDir()}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return store
}

// endpoint is an HTTP server as one client reaches it.
type endpoint struct {
	host      string
	transport http.RoundTripper
}

func tcpEndpoint(address string) endpoint { return endpoint{address, http.DefaultTransport} }

func (s *attacker) endpoint(to identity.PeerID, protocol string) endpoint {
	transport := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return s.Dial(ctx, to, protocol)
	}}
	s.t.Cleanup(transport.CloseIdleConnections)
	return endpoint{"127.0.0.1", transport}
}

// send sends a request of the form "METHOD PATH [BODY]". It returns at most the first event of a stream.
func (e endpoint) send(t *testing.T, request string, header http.Header) (status int, body string) {
	t.Helper()
	parts := append(strings.SplitN(request, " ", 3), "")
	r, err := http.NewRequestWithContext(t.Context(), parts[0], "http://"+e.host+parts[1], strings.NewReader(parts[2]))
	if err != nil {
		t.Fatal(err)
	}
	r.Header = header.Clone()
	r.Header.Set("Content-Type", "application/json")
	if parts[1] == "/v2/events" {
		r.Header.Set("Accept", "text/event-stream")
	}
	r.Header["Idempotency-Key"] = nil // retry if the server has just closed an idle connection
	response, err := e.transport.RoundTrip(r)
	if err != nil {
		t.Fatalf("%s: %v", request, err)
	}
	defer response.Body.Close()
	var text []byte
	switch {
	case strings.Contains(response.Header.Get("Content-Type"), "event-stream"):
	case strings.Contains(request, "SUBSCRIBE") && response.StatusCode == http.StatusOK:
		text, err = recordio.NewReader(response.Body, 1<<20).Next()
	default:
		text, err = io.ReadAll(response.Body)
	}
	if err != nil {
		t.Fatalf("%s: %v", request, err)
	}
	return response.StatusCode, string(text)
}

func tokenHeader(token string) http.Header {
	if token == "" {
		return http.Header{}
	}
	return http.Header{"Authorization": {"Bearer " + token}}
}

func (c *matrixCluster) asAdmin(request string) string {
	c.t.Helper()
	status, body := tcpEndpoint(c.cfg.API).send(c.t, request, tokenHeader(c.adminToken))
	if status/100 != 2 {
		c.t.Fatalf("%s: %d %s", request, status, body)
	}
	return body
}

// checkNoLeak fails the test if a response contains data of /bank or a key.
func (c *matrixCluster) checkNoLeak(what, response string) {
	c.t.Helper()
	for _, secret := range []string{
		confidential, base64.StdEncoding.EncodeToString([]byte(confidential)), c.caKey(), c.adminToken, c.auth.RootToken,
	} {
		if strings.Contains(response, secret) {
			c.t.Errorf("%s reveals %q", what, secret)
		}
	}
}
