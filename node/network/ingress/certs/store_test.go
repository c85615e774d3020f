package certs

import (
	"testing"
	"testing/synctest"
	"time"

	"muster/node/netmap/route"
)

func TestNewOrderReplacesPostdatedCertificates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(1000 * day) // advance the virtual clock into the CA's validity period
		l := newLeader(t, map[string]route.CertificateSource{"a.test": "auto", "b.test": "auto"})
		ordered := newPair(t, "a.test")
		time.Sleep(day)
		l.sync("stolen", Request{Directory: "ca", Ordered: map[string]string{
			"other.test": newPair(t, "a.test"), "b.test": newPair(t, "b.test"),
		}})
		l.removed = "stolen"
		l.sync("a", Request{Directory: "ca", Ordered: map[string]string{"a.test": ordered}})
		if !l.served("a", "a.test").Leaf.Equal(leafOf([]byte(ordered))) {
			t.Error("the removed node's certificate is still served")
		}
		if l.served("a", "b.test").Source != route.ACMECertificate {
			t.Error("another host has lost its certificate")
		}
	})
}
