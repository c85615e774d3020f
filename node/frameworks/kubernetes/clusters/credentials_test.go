package clusters

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net/netip"
	"testing"

	"muster/node/frameworks/kubernetes/controlplane"
	"muster/node/frameworks/kubernetes/protocol"
	"muster/node/frameworks/kubernetes/revocation"
	"muster/node/frameworks/kubernetes/spec"
	"muster/node/netmap"
)

func TestNodeGetsNoCertificateForAnotherAgentsAddress(t *testing.T) {
	block := func(text string) []netip.Prefix { return []netip.Prefix{netip.MustParsePrefix(text)} }
	network := &netmap.Map{Ranges: netmap.Ranges{Tasks: block("10.192.0.0/16")}, Nodes: map[netmap.NodeID]*netmap.Node{
		"1": {Agent: "shop", Blocks: block("10.192.1.0/24")}, "2": {Agent: "office", Blocks: block("10.192.2.0/24")},
	}}
	c := &cluster{Config: Config{
		Secrets: fakeSecrets{newTable()}, Network: func() (*netmap.Map, <-chan struct{}) { return network, nil },
	}}
	c.def.Store(new(spec.Default()))
	key, err := x509.MarshalPKIXPublicKey(make(ed25519.PublicKey, ed25519.PublicKeySize))
	if err := errors.Join(err, c.ensureSecret(t.Context(), c.definition(), controlplane.ClusterCA)); err != nil {
		t.Fatal(err)
	}
	for address, want := range map[string]bool{"10.192.1.7": true, "10.192.2.7": false} {
		issued, err := c.signNode("node", "shop", protocol.CertificateRequest{PublicKey: key, Address: address})
		if (err == nil) != want {
			t.Errorf("address %s: got %v", address, err)
		}
		for _, text := range []string{issued.Kubelet, issued.Proxy} {
			if block, _ := pem.Decode([]byte(text)); want && !bytes.Contains(block.Bytes, []byte(revocation.GroupOf("1"))) {
				t.Error("a certificate does not name its member")
			}
		}
	}
}
