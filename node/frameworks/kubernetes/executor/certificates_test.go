package executor

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/frameworks/kubernetes/protocol"
)

// sign returns certificates that are valid for two hours.
func sign(t *testing.T, publicKey []byte) protocol.Certificates {
	t.Helper()
	return signAt(t, publicKey, time.Now())
}

func signAt(t *testing.T, publicKey []byte, now time.Time) protocol.Certificates {
	t.Helper()
	key, err := x509.ParsePKIXPublicKey(publicKey)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{NotBefore: now, NotAfter: now.Add(2 * time.Hour)}
	signer := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	der, err := x509.CreateCertificate(rand.Reader, template, template, key, signer)
	if err != nil {
		t.Fatal(err)
	}
	text := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	return protocol.Certificates{CA: text, Kubelet: text, Proxy: text}
}

func TestCertificatesAreRequestedUntilValidAndRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, err := newCertificates(t.TempDir(), discard)
		other, otherErr := newCertificates(t.TempDir(), discard)
		if err != nil || otherErr != nil {
			t.Fatal(err, otherErr)
		}
		requests := make(chan []byte)
		go c.renewLoop(t.Context(), "10.0.0.2", func(_ context.Context, m protocol.Message) error {
			requests <- m.CertificateRequest.PublicKey
			return nil
		})
		<-requests
		c.receive(sign(t, other.publicKey))
		key := <-requests
		if isClosed(c.ready) {
			t.Fatal("accepted certificates for another key")
		}
		c.receive(sign(t, key))
		<-c.ready

		issued := time.Now()
		renewed := sign(t, <-requests)
		if age := time.Since(issued); age < time.Hour || age > time.Hour+renewalInterval {
			t.Errorf("requested a renewal after %v, want 1h", age)
		}
		c.receive(renewed)
		synctest.Wait()
		if got, err := os.ReadFile(filepath.Join(c.dir, kubeletCertFile)); string(got) != renewed.Kubelet {
			t.Errorf("the renewed certificate was not written: %v", err)
		}

		issued = time.Now()
		c.receive(signAt(t, key, issued.AddDate(0, 0, 200)))
		if <-requests; time.Since(issued) > renewalInterval {
			t.Errorf("kept certificates from the future for %v", time.Since(issued))
		}
	})
}
