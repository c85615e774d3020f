package engine

import (
	"crypto/ecdh"
	"crypto/rand"
	"net/netip"
	"reflect"
	"slices"
	"testing"
	"time"

	"muster/p2p/tunnel"
)

func TestProbeIsAcceptedOnlyUnchangedAndByItsRecipient(t *testing.T) {
	var keys [3]*ecdh.PrivateKey
	for i := range keys {
		var err error
		keys[i], err = ecdh.X25519().GenerateKey(rand.Reader)
		must(t, err)
	}
	open := func(recipient int, packet []byte) (probe, error) {
		aead, err := probeCipher(keys[recipient], Key(keys[0].PublicKey().Bytes()))
		must(t, err)
		return openProbe(aead, slices.Clone(packet))
	}
	aead, err := probeCipher(keys[0], Key(keys[1].PublicKey().Bytes()))
	must(t, err)
	sent := probe{
		flags: flagWanted, sent: time.Unix(5, 6), to: netip.MustParseAddrPort("192.0.2.1:5055"),
		addresses: []netip.AddrPort{netip.MustParseAddrPort("[2001:db8::1]:7")},
	}
	packet := sent.seal(aead, keyID{1})
	if got, err := open(1, packet); err != nil || !reflect.DeepEqual(got, sent) || len(packet) != tunnel.MaxPacket {
		t.Errorf("got %+v, %v from %d bytes", got, err, len(packet))
	}
	if _, err := open(2, packet); err == nil {
		t.Error("a third node accepted the probe")
	}
	for _, i := range []int{1, probeHeader, probeHeader + probeNonce, len(packet) - 1} {
		changed := slices.Clone(packet)
		changed[i]++
		if _, err := open(1, changed); err == nil {
			t.Errorf("accepted a probe in which byte %d was changed", i)
		}
	}
}

func FuzzParseProbe(f *testing.F) {
	f.Add(make([]byte, minProbeBody))
	f.Add(append(append(make([]byte, minProbeBody-1), 2), make([]byte, addressSize)...))
	f.Fuzz(func(t *testing.T, body []byte) {
		if p, err := parseProbe(body); err == nil && len(p.addresses) > maxLearned {
			t.Fatalf("accepted %d addresses", len(p.addresses))
		}
	})
}

func TestTunnelDoesNotSendThroughItself(t *testing.T) {
	self := Node{ID: "a", Key: Key{1}, Blocks: []netip.Prefix{netip.MustParsePrefix("10.213.0.0/24")}}
	other := Node{ID: "b", Key: Key{2}, Blocks: []netip.Prefix{netip.MustParsePrefix("10.213.4.0/24")}}
	m := (&Tunnel{publicKey: self.Key}).indexMembers([]Node{self, other}, &members{})
	for endpoint, want := range map[string]bool{
		"192.168.1.10:5055": true, "[2001:db8::1]:5055": true, "10.213.5.1:5055": true, "10.213.0.1:5055": false,
		"10.213.4.9:5055": false, "224.0.0.1:5055": false, "0.0.0.0:5055": false, "192.168.1.10:0": false,
	} {
		if got := m.usable(netip.MustParseAddrPort(endpoint)); got != want {
			t.Errorf("usable(%s) = %t, want %t", endpoint, got, want)
		}
	}
}

func TestOneNodeCannotDisplaceObservedAddresses(t *testing.T) {
	o, actual := observed{voters: []string{"voter"}}, netip.MustParseAddrPort("192.0.2.1:5055")
	for _, reporter := range []string{"worker", "voter", "worker"} {
		o.add(reporter, actual)
	}
	for port := range uint16(2 * maxLearned) {
		o.add("worker", netip.AddrPortFrom(actual.Addr(), 1+port))
	}
	if got := o.list(); !slices.Contains(got, actual) {
		t.Errorf("got %v, want it to include %s", got, actual)
	}
}
