package certs

import (
	"testing"

	"muster/node/feature/featuretest"
	"muster/node/netmap/exposed"
	"muster/node/netmap/route"
	"muster/offers/registry"
)

func TestSecretServesOnlyItsHostOnTrustedNodes(t *testing.T) {
	l := newLeader(t, map[string]route.CertificateSource{"a.test": "secret", "b.test": "secret"})
	l.secrets = map[string]string{"a.test": newPair(t, "b.test")}
	for _, c := range [][3]string{{"a", "a.test", "secret"}, {"a", "b.test", "cluster"}, {"worker", "a.test", "cluster"}} {
		if got := l.sync(c[0], Request{}).Bundle.parse().Select(c[1], route.SecretCertificate); string(got.Source) != c[2] {
			t.Errorf("%v: got %s", c, got.Source)
		}
	}
}

func TestSnapshotOmitsKubernetesSecretsButRetainsPortsAndHosts(t *testing.T) {
	state := featuretest.NewLog().State
	const retained = `{"name":"web","cluster":"k","object":"ns/web","expose":["all"],` +
		`"published":[{"port":31500,"target":80}],"routes":[{"host":"a.test"}]`
	const record = retained + `,"certificates":{"a.test":"key"},"endpoints":[{"pod":"p"}]}`
	entry := &registry.Entry{Store: new(exposed.Store), Key: new("web"), Value: []byte(record)}
	if err := state.Apply(registry.UpdateEntriesOp(entry)); err != nil {
		t.Fatal(err)
	}
	if err := DeleteAll(state); err != nil || string(state.Entries(exposed.Store)["web"]) != retained+"}" {
		t.Errorf("got %q, %v", state.Entries(exposed.Store), err)
	}
}
