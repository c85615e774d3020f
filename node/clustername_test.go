package node

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"muster/node/config"
	"muster/node/fleet/profile"
	"muster/node/membership"
	"muster/node/peers"
	"muster/offers/registry"
	"muster/p2p/directory"
)

// startNamedCluster starts a secured cluster as `muster init --advertise-name` creates it. Its first token has only the
// name, because the node then moves to another port.
func startNamedCluster(t *testing.T, name string) *testLeader {
	t.Helper()
	var c SecuredCluster
	p := startLeader(t, nil, func(cfg config.Config) (err error) {
		cfg.AdvertiseName, cfg.MeshPort = name, 1
		c, err = InitSecured(cfg, "named", "admin")
		return err
	})
	p.adminToken = c.Admin.Token
	eventually(t, "it has the users", func() bool { return p.auth.Users.Table().HasUsers() })
	return p
}

// setName stores a profile that gives the cluster a DNS name, and returns the status of the response.
func (p *testLeader) setName(profileName, name string) int {
	return p.sendAsAdmin(fmt.Sprintf(`PUT %s/%s {"selector":{},"values":{"advertise_name":%q}}`,
		profile.ProfilesPath, profileName, name)).status
}

func (p *testLeader) presentsCertificateFor(name string) bool {
	conn, err := tls.Dial("tcp", p.cfg.API, &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		return false
	}
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates[0].VerifyHostname(name) == nil
}

func TestClusterNameCanBeChangedAndRemoved(t *testing.T) {
	p := startNamedCluster(t, "Old.test.")
	expect := func(names ...string) {
		t.Helper()
		eventually(t, fmt.Sprint("the cluster's names are ", names), func() bool {
			e := p.peers.Endpoints()
			for _, name := range []string{"old.test", "new.test"} {
				want, inMesh := slices.Contains(names, name), slices.Contains(e.Mesh, fmt.Sprint(name, ":", p.cfg.MeshPort))
				if inMesh != want || p.presentsCertificateFor(name) != want {
					return false
				}
			}
			return slices.Equal(e.Names, names)
		})
	}
	expectToken := func(unreachable bool) {
		t.Helper()
		if got := p.sendAsAdmin("GET " + membership.TokensPath); strings.Contains(got.body, `"unreachable":true`) != unreachable {
			t.Errorf("got the tokens %s, want unreachable to be %v", got.body, unreachable)
		}
	}
	expect("old.test")
	expectToken(false)

	p.setName("cluster-name", "new.test")
	expect("new.test")
	expectToken(true)

	p.sendAsAdmin("DELETE " + profile.ProfilesPath + "/cluster-name")
	expect()
}

func TestClusterHasALimitedNumberOfNames(t *testing.T) {
	p := startSecuredCluster(t, nil)
	for i := range directory.MaxNames + 1 {
		status := p.setName(fmt.Sprint("name", i), fmt.Sprint("name", i, ".test"))
		if (status == http.StatusOK) != (i < directory.MaxNames) {
			t.Errorf("name %d: got status %d", i, status)
		}
	}
}

func TestWorkerCannotCertifyTheClusterName(t *testing.T) {
	p := startSecuredCluster(t, nil)
	worker := p.joinAttacker(registry.RoleWorker)
	p.sendAsAdmin("PATCH " + membership.MembersPath + "/" + string(worker.ID()) +
		` {"labels":{"tls-name":"muster.example.test","tls-name.2":"till.test"}}`)
	p.setName("cluster-name", "muster.example.test")
	if got := worker.certifiedNames("MUSTER.example.test till.test"); got != "till.test" {
		t.Errorf("the certificate is valid for %q", got)
	}
	if !slices.Contains(p.admin.APINames(), "muster.example.test") {
		t.Error("the ingress CA may sign for the name")
	}
}

func TestWorkerCannotOfferItsAPIToClients(t *testing.T) {
	const claimed = "203.0.113.9:5050"
	p := startSecuredCluster(t, nil)
	worker := p.joinAttacker(registry.RoleWorker)
	labels := map[string]string{peers.RoleLabel: registry.RoleAny, peers.APIsLabel: claimed}
	if err := worker.Publish(directory.Record{Name: worker.Certificate().Name, API: claimed, Labels: labels}); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the record", func() bool { n, _ := p.mesh.Directory().Node(worker.ID()); return n.API == claimed })

	if got := p.peers.Endpoints().API; slices.Contains(got, claimed) {
		t.Errorf("the endpoints %v include the worker", got)
	}
	for _, m := range p.reports.Members() {
		if m.Peer == string(worker.ID()) && m.ServesClients {
			t.Error("the worker counts as an API, which would hide a single point of failure")
		}
	}
}
