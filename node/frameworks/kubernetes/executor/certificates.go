package executor

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"muster/node/frameworks/kubernetes/protocol"
)

// Names of the credential files.
const (
	keyFile         = "node.key"
	caFile          = "ca.crt"
	kubeletCertFile = "kubelet.crt"
	proxyCertFile   = "proxy.crt"
)

const (
	firstRequestInterval = time.Second
	renewalInterval      = time.Minute // how often expiry is checked, and a renewal is requested again
)

// messageSender sends a message to the scheduler.
type messageSender func(context.Context, protocol.Message) error

// certificates obtains and renews the node's certificates. The components reload the files without a restart. The key
// never changes, so they cannot read a mismatched pair.
type certificates struct {
	dir       string
	log       *slog.Logger
	keyPEM    []byte
	publicKey []byte // PKIX, DER
	received  chan protocol.Certificates
	ready     chan struct{} // closed once the files exist
}

func newCertificates(dir string, log *slog.Logger) (*certificates, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("generate the node's key: %w", err)
	}
	private, privateErr := x509.MarshalPKCS8PrivateKey(key)
	public, publicErr := x509.MarshalPKIXPublicKey(key.Public())
	if err := errors.Join(privateErr, publicErr); err != nil {
		return nil, fmt.Errorf("encode the node's key: %w", err)
	}
	return &certificates{
		dir: dir, log: log, publicKey: public,
		keyPEM:   pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
		received: make(chan protocol.Certificates, 1), ready: make(chan struct{}),
	}, nil
}

// receive passes the scheduler's response to renewLoop. It never blocks.
func (c *certificates) receive(response protocol.Certificates) {
	select {
	case c.received <- response:
	default: // a response to an earlier request is already waiting
	}
}

// renewLoop requests certificates at the start, and whenever they are not in the first half of their lifetime.
func (c *certificates) renewLoop(ctx context.Context, address string, send messageSender) {
	request := &protocol.CertificateRequest{PublicKey: c.publicKey, Address: address, ReloadsMirrors: true}
	signalReady := sync.OnceFunc(func() { close(c.ready) })
	var validFrom, renewAt time.Time
	interval, check := firstRequestInterval, time.After(0)
	for {
		select {
		case <-ctx.Done():
			return
		case <-check:
			check = time.After(interval)
			if now := time.Now(); !now.Before(validFrom) && now.Before(renewAt) {
				continue
			}
			if err := send(ctx, protocol.Message{CertificateRequest: request}); err != nil {
				c.log.Warn("failed to request certificates", "err", err)
			}
		case response := <-c.received:
			leaf, err := c.install(response)
			if err != nil {
				c.log.Warn("failed to install certificates", "err", err)
				continue
			}
			c.log.Info("installed certificates", "expires", leaf.NotAfter)
			validFrom = leaf.NotBefore
			renewAt, interval = leaf.NotBefore.Add(leaf.NotAfter.Sub(leaf.NotBefore)/2), renewalInterval
			signalReady()
		}
	}
}

// install validates and writes the certificates, and returns the kubelet's.
func (c *certificates) install(response protocol.Certificates) (*x509.Certificate, error) {
	kubelet, err := tls.X509KeyPair([]byte(response.Kubelet), c.keyPEM)
	if err != nil {
		return nil, fmt.Errorf("kubelet: %w", err)
	}
	if _, err := tls.X509KeyPair([]byte(response.Proxy), c.keyPEM); err != nil {
		return nil, fmt.Errorf("proxy: %w", err)
	}
	if !x509.NewCertPool().AppendCertsFromPEM([]byte(response.CA)) {
		return nil, errors.New("ca: no PEM certificate")
	}
	return kubelet.Leaf, errors.Join(
		writeFile(filepath.Join(c.dir, keyFile), c.keyPEM),
		writeFile(filepath.Join(c.dir, caFile), []byte(response.CA)),
		writeFile(filepath.Join(c.dir, kubeletCertFile), []byte(response.Kubelet)),
		writeFile(filepath.Join(c.dir, proxyCertFile), []byte(response.Proxy)),
	)
}
