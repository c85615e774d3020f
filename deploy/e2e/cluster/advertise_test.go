package cluster

import (
	"crypto/tls"
	"crypto/x509"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed/hosts"
	"muster/node/apitypes"
)

// Two nodes share a subnet behind a 1:1 NAT without hairpinning. The cluster's name also has a dead address, and one
// that now belongs to another cluster.
func TestNodesBehindOneToOneNATHaveBothAddressesAndAName_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	dir, ip := t.TempDir(), netip.MustParseAddr
	e2e.NoError(t, hosts.Bridge("wan", e2e.InternetGateway+"/24"))
	h, err := hosts.OneToOneRouter(dir, "vpc", "198.18.0.100/24", "wan", "10.0.0.1/24")
	router := e2e.AdoptHost(t, h, err)
	e2e.NoError(t, router.MapAddress(ip("198.18.0.11"), ip("10.0.0.11")))
	e2e.NoError(t, router.MapAddress(ip("198.18.0.12"), ip("10.0.0.12")))
	a := e2e.PowerOn(t, dir, "a", "10.0.0.11", "10.0.0.1", router)
	b := e2e.PowerOn(t, dir, "b", "10.0.0.12", "10.0.0.1", router)
	shop := e2e.PowerOn(t, dir, "shop", "198.18.0.20", e2e.InternetGateway, nil)
	foreign := e2e.PowerOn(t, dir, "foreign", "198.18.0.21", e2e.InternetGateway, nil)
	records := filepath.Join(dir, "hosts")
	setRecords := func(ips ...string) {
		e2e.NoError(t, os.WriteFile(records, []byte(strings.Join(ips, " muster.test\n")+" muster.test\n"), 0o644))
	}
	setRecords("198.18.0.99")
	for _, m := range []*e2e.Site{a, b, shop} {
		e2e.NoError(t, m.Shell(`mount --bind "$HOSTS" /etc/hosts`, "HOSTS="+records)) // in the machine's mount namespace
	}

	foreign.InitCluster()
	foreign.Start()
	created := a.InitCluster("--advertise-ip", "198.18.0.11", "--advertise-name", "muster.test")
	a.Start()
	b.Join(a.Machine, "--advertise-ip", "198.18.0.12")
	b.Start()

	want := []string{"muster.test:5050", "198.18.0.11:5050", "10.0.0.11:5050", "198.18.0.12:5050", "10.0.0.12:5050"}
	e2e.Await(t, "both addresses of both nodes", func() bool {
		var e apitypes.Endpoints
		return b.Node.GetJSON(t.Context(), apitypes.EndpointsPath, &e) == nil && slices.Equal(e.API, want)
	})
	e2e.Await(t, "the neighbors to form one site", func() bool {
		var table struct {
			Rows []struct{ Site, Address string }
		}
		return a.Node.GetJSON(t.Context(), "/muster/v1/browse/node-table", &table) == nil && len(table.Rows) == 2 &&
			table.Rows[0].Site != "" && table.Rows[0].Site == table.Rows[1].Site && strings.HasPrefix(table.Rows[1].Address, "10.")
	})
	e2e.Await(t, "leader.mesos to have the private address", func() bool {
		return strings.Contains(b.HTTPGet("/v1/hosts/leader.mesos"), "10.0.0.11")
	})

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(created.CA))
	for _, name := range []string{"muster.test", "198.18.0.12", "10.0.0.12"} {
		conn, err := shop.Node.Dial(t.Context(), "tcp", "198.18.0.12:5050")
		e2e.NoError(t, err)
		if err := tls.Client(conn, &tls.Config{RootCAs: roots, ServerName: name}).HandshakeContext(t.Context()); err != nil {
			t.Errorf("the certificate of b: %v", err)
		}
		conn.Close()
	}

	// Apart from the name, the first token has only the addresses of a.
	setRecords("198.18.0.99", "198.18.0.21", "198.18.0.12")
	shop.PartitionFrom(ip("198.18.0.11"))
	shop.AsRoot("join", created.Token)

	shop.PartitionFrom(ip("198.18.0.11"), ip("198.18.0.12"))
	shop.Start()
	shop.AwaitOutput("status", e2e.AnyExit, "muster join TOKEN")
	shop.AwaitOutput("doctor", e2e.AnyExit, "muster join TOKEN")

	a.CLI("node", "settings", "set", "new-name", "--all", "advertise_name=new.test")
	a.CLI("node", "settings", "rm", "cluster-name")
	e2e.Await(t, "only the new name", func() bool {
		var e apitypes.Endpoints
		return b.Node.GetJSON(t.Context(), apitypes.EndpointsPath, &e) == nil && slices.Equal(e.Names, []string{"new.test"}) &&
			e.Mesh[0] == "new.test:5055" && e.Mesh[1] == "198.18.0.11:5055"
	})
}
