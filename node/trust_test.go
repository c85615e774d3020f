package node

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"regexp"
	"testing"

	"muster/node/membership"
	"muster/node/peers"
	"muster/offers/registry"
	"muster/p2p/directory"
	"muster/p2p/join"
)

// TestStolenCredentials has a case for each credential in the manual. TestAccessMatrix_Long and
// TestStolenWorkerObtainsNothingOfOtherNodes cover the remaining requests.
func TestStolenCredentials(t *testing.T) {
	c := startMatrixCluster(t)
	const (
		readService = "GET /v2/apps/bank/db"
		readConfig  = "GET /muster/v1/configs/bank/settings"
		readCAKey   = "GET " + membership.RegistryPath
		listUsers   = "GET /muster/v1/users"
		setGroup    = "PUT /muster/v1/groups/shop {}"
	)
	deploy := func(id, secret, volumes string) string {
		return fmt.Sprintf(`PUT /v2/apps%s?force=true {"instances":0,"env":{"S":{"secret":"s"}},"secrets":{"s":{"source":%q}},
			"container":{"docker":{"image":"app"},"volumes":[%s]}}`, id, secret, volumes)
	}
	c.asAdmin(`PUT /muster/v1/secrets/shop/password {"files":[{"data":"eA=="}]}`)
	// only checks that the first request succeeds, unless it is "", and that the others are denied.
	only := func(t *testing.T, at endpoint, header http.Header, requests ...string) {
		for i, request := range requests {
			if request == "" {
				continue
			}
			status, body := at.send(t, request, header)
			if denied := status == http.StatusUnauthorized || status == http.StatusForbidden; i > 0 && !denied ||
				i == 0 && status/100 != 2 {
				t.Errorf("%s: got %d %.200s", request, status, body)
			}
		}
	}
	user := func(name string, requests ...string) func(*testing.T) {
		return func(t *testing.T) { only(t, tcpEndpoint(c.cfg.API), tokenHeader(c.tokens[name]), requests...) }
	}
	confined := func(role string) func(*testing.T) {
		return func(t *testing.T) {
			s := c.thief[role]
			services := s.endpoint(c.mesh.ID(), peers.ServicesProtocol)
			only(t, services, claimRoot(""), "", readService, readConfig, deploy("/thief", "/bank/password", ""))
			only(t, services, claimRoot(c.tokens["viewer"]), readService, readConfig)
			only(t, s.endpoint(c.mesh.ID(), peers.HTTPProtocol), claimRoot(""), "", readCAKey, listUsers)
			if err := c.admin.CheckRunsTasks(string(s.ID())); (err == nil) != (role == registry.RoleWorker) {
				t.Errorf("permission to run tasks: %v", err)
			}
		}
	}
	joinAsVoter := func(tokenRole string, want bool) func(*testing.T) {
		return func(t *testing.T) {
			token, err := c.admin.NewToken(t.Context(), membership.TokenRequest{Role: tokenRole})
			if err != nil {
				t.Fatal(err)
			}
			m := newMember(t, "joined-"+tokenRole, registry.RoleVoter)
			_, joinErr := Join(t.Context(), m.settings, token.Token)
			if certificate, err := Membership(m.settings); (err == nil && registry.MayVote(certificate.Role)) != want {
				t.Errorf("got role %q and error %v", certificate.Role, joinErr)
			}
		}
	}
	cases := map[string]func(*testing.T){
		"a viewer's token": user("viewer", readService, readConfig, "DELETE /v2/apps/bank/db"),
		"a group deployer's token": user("group-deployer", deploy("/shop/a", "/shop/password", ""),
			readService, readConfig, setGroup, deploy("/shop/b", "/bank/password", ""),
			deploy("/shop/c", "/shop/password", `{"hostPath":"/srv","containerPath":"/srv","mode":"RW"}`)),
		"a deployer's token": user("deployer", deploy("/bank/any", "/bank/password", ""), listUsers, setGroup, readCAKey),
		"an admin's token":   user("admin", readCAKey),
		"a worker's root token": func(t *testing.T) {
			root := tokenHeader(c.worker.auth.RootToken)
			only(t, tcpEndpoint(c.worker.cfg.API), root,
				"GET "+peers.AgentsPath+"/two/state", "GET "+peers.AgentsPath+"/one/state", readConfig)
			only(t, tcpEndpoint(c.cfg.API), root, "", readService)
		},
		"a worker's keys":  confined(registry.RoleWorker),
		"a gateway's keys": confined(registry.RoleGateway),
		"the keys of a gateway with `ingress=true`": func(t *testing.T) {
			const syncCertificates = "POST /muster/v1/ingress-certificates {}"
			const reportRequests = "POST /muster/v1/ingress-requests {}"
			s := c.joinAttacker(registry.RoleGateway)
			at := s.endpoint(c.mesh.ID(), peers.HTTPProtocol)
			only(t, at, http.Header{}, "", syncCertificates, reportRequests)
			if err := s.Publish(directory.Record{Name: "ingress", Labels: map[string]string{peers.IngressLabel: "yes"}}); err != nil {
				t.Fatal(err)
			}
			eventually(t, "the leader to see an ingress node", func() bool {
				d, _ := c.mesh.Directory().Node(s.ID())
				return d.Labels[peers.IngressLabel] != ""
			})
			only(t, at, http.Header{}, "", syncCertificates, reportRequests)
			c.asAdmin("PATCH " + membership.MembersPath + "/" + string(s.ID()) + ` {"labels":{"ingress":"true"}}`)
			only(t, at, http.Header{}, syncCertificates, readCAKey)
			only(t, at, http.Header{}, reportRequests)
			if c.admin.CheckRunsTasks(string(s.ID())) == nil {
				t.Error("the gateway may run tasks")
			}
		},
		"a token from `muster node replace`": func(t *testing.T) {
			old := c.joinAttacker(registry.RoleWorker)
			var issued struct{ Token string }
			response := c.asAdmin("POST " + membership.MembersPath + "/" + string(old.ID()) + `/replace {"force":true}`)
			if err := json.Unmarshal([]byte(response), &issued); err != nil {
				t.Fatal(err)
			}
			joinAs := func(name string) error {
				return join.Join(t.Context(), t.TempDir(), issued.Token, join.Config{Name: name, NoMDNS: true, NoQUIC: true})
			}
			if err := joinAs(c.worker.cfg.Name); err == nil {
				t.Error("the token has replaced another node")
			}
			if err := joinAs(old.Certificate().Name); err != nil || c.admin.CheckMember(string(old.ID())) == nil {
				t.Errorf("the token has not replaced its node: %v", err)
			}
		},
		"a voter's keys": func(t *testing.T) {
			only(t, c.thief[registry.RoleVoter].endpoint(c.mesh.ID(), peers.HTTPProtocol), claimRoot(""), readCAKey)
		},
		"a join token for workers":                    joinAsVoter(registry.RoleWorker, false),
		"a join token with the role `any` or `voter`": joinAsVoter(registry.RoleAny, true),
		"a decrypted snapshot": func(t *testing.T) {
			var key []byte
			c.quorum.Read(func(s *registry.State) { _, key = s.IssuingCA() })
			var snapshot struct{ Registry []byte }
			if err := json.Unmarshal([]byte(c.asAdmin(readCAKey)), &snapshot); !bytes.Contains(snapshot.Registry, key) {
				t.Errorf("the snapshot lacks the CA key (error %v)", err)
			}
		},
	}
	maps.Copy(cases, foreignCredentialCases(t, c))
	manual, err := os.ReadFile("../deploy/docs/operations/trust.md")
	if err != nil {
		t.Fatal(err)
	}
	manual = bytes.ReplaceAll(manual, []byte("| stolen credential"), nil) // the headers
	rows := regexp.MustCompile(`(?m)^\| (.+?) \|`).FindAllStringSubmatch(string(manual), -1)
	for _, row := range rows {
		if cases[row[1]] == nil || len(rows) != len(cases) {
			t.Fatalf("the cases do not match the %d rows of trust.md, such as %q", len(rows), row[1])
		}
		t.Run(row[1], cases[row[1]])
	}
}
