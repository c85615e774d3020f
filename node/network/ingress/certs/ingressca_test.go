package certs

import (
	"crypto/x509"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/feature"
	"muster/node/netmap/route"
)

func TestIngressCASignsOnlyForItsDomainsAndNotForNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t, map[string]route.CertificateSource{})
		var routes []route.Route
		for _, host := range []string{"a.test", "bank.com", "one.nodes.test", "*.nodes.test", "two.nodes.test"} {
			routes = append(routes, route.Route{Host: host, Certificate: "auto"})
		}
		AddHosts(l.hosts, routes)
		l.sync("a", Request{})
		l.nodeNames = []string{"one.nodes.test"} // it has joined after its name was signed

		n := startWatchingNode(l, "a", t.TempDir(), routes...)
		n.wantProblems("`muster cluster ca domain add bank.com`",
			"one.nodes.test has no certificate: the ingress CA does not sign for the name of a node",
			"*.nodes.test has no certificate: the ingress CA does not sign for the name of a node")
		if saved, err := readBundle(n.cfg.Dir); err != nil || len(saved.PEM) != 2 {
			t.Errorf("got %d certificates, want those of a.test and two.nodes.test: %v", len(saved.PEM), err)
		}
	})
}

// storeAs070 stores a certificate of the cluster CA for each host.
func (l *testLeader) storeAs070(tx *feature.Tx[[]byte]) error {
	for host := range l.hosts {
		key, err := newKey()
		if err != nil {
			return err
		}
		public, err := x509.MarshalPKIXPublicKey(key.Public())
		if err != nil {
			return err
		}
		der, err := l.authority.IssueForNode(public, []string{host}, time.Now())
		if err != nil {
			return err
		}
		text, err := encodePair([][]byte{der}, key)
		if err != nil {
			return err
		}
		tx.Put(clusterKeys+host, []byte(text))
	}
	return nil
}

func TestCertificatesOfTheClusterCAEndWithTheUpgrade(t *testing.T) {
	l := newLeader(t, map[string]route.CertificateSource{"a.test": "auto", "bank.com": "auto", "node.test": "auto"})
	if err := l.table.Update(t.Context(), l.storeAs070); err != nil {
		t.Fatal(err)
	}
	l.upgrading = true
	l.nodeNames = []string{"node.test"}
	l.hosts["new.test"] = "auto"
	l.hosts["new.com"] = "auto"
	want := func(issuers map[string]string) {
		t.Helper()
		for host := range l.hosts {
			got := ""
			if c := l.served("worker", host); c != nil {
				got = c.Leaf.Issuer.CommonName
			}
			if got != issuers[host] {
				t.Errorf("upgrading: %t: the issuer for %s is %q, want %q", l.upgrading, host, got, issuers[host])
			}
		}
	}

	const cluster, ingress = "muster cluster test", "muster ingress CA"
	want(map[string]string{"a.test": cluster, "bank.com": cluster, "new.test": ingress})
	l.upgrading = false
	want(map[string]string{"a.test": ingress, "new.test": ingress})
}
