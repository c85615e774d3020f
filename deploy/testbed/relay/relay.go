package relay

import (
	"bufio"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"muster/deploy/testbed/hosts"
)

// Config configures a Relay.
type Config struct {
	Host      *hosts.Host   // network to listen in [this machine's]
	NodeHost  *hosts.Host   // network to reach the node from [this machine's]
	Target    string        // ip:port of the node's API
	CA        string        // PEM certificate of the CA that signs the node's certificate
	RoundTrip time.Duration // added to each exchange, including the TCP and TLS handshakes
	PlainHTTP bool          // clients do not use TLS, so a browser needs no certificate
}

// Relay forwards connections to a node. It terminates TLS with a certificate of its own, so that it can list the
// requests, and passes them on unchanged.
type Relay struct {
	URL string
	CA  []byte // PEM certificate that clients must trust

	cfg      Config
	toClient *tls.Config
	toNode   *tls.Config
	meter    meter
	cancel   context.CancelFunc
	work     sync.WaitGroup
}

// Start listens on a loopback address until Close is called.
func Start(cfg Config) (*Relay, error) {
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(cfg.CA)) {
		return nil, errors.New("the node's CA is not a PEM certificate")
	}
	certificate, err := newCertificate()
	if err != nil {
		return nil, err
	}
	var listener net.Listener
	err = cfg.Host.Do(func() (err error) {
		listener, err = net.Listen("tcp", "127.0.0.1:0")
		return err
	})
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithCancel(context.Background())
	r := &Relay{
		URL: "https://" + listener.Addr().String(),
		CA:  pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Certificate[0]}),
		cfg: cfg, cancel: cancel,
		toClient: &tls.Config{Certificates: []tls.Certificate{certificate}},
		toNode:   &tls.Config{RootCAs: roots},
	}
	if cfg.PlainHTTP {
		r.URL = "http://" + listener.Addr().String()
	}
	context.AfterFunc(ctx, func() { _ = listener.Close() }) // Accept reports it
	r.work.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			r.work.Go(func() { r.serve(ctx, conn) })
		}
	})
	return r, nil
}

// Close closes the listener and all connections.
func (r *Relay) Close() {
	r.cancel()
	r.work.Wait()
}

// Reset starts a new measurement.
func (r *Relay) Reset() { r.meter.reset() }

// Traffic returns the traffic since the last Reset.
func (r *Relay) Traffic() Traffic { return r.meter.read() }

// serve forwards one connection until either side closes it. It reports no errors, because the client sees them.
func (r *Relay) serve(ctx context.Context, client net.Conn) {
	defer client.Close()
	defer context.AfterFunc(ctx, func() { _ = client.Close() })()
	outer, inner := net.Pipe()
	var work sync.WaitGroup
	defer work.Wait()
	defer inner.Close()
	work.Go(func() { carry(client, outer, r.cfg.RoundTrip, &r.meter) })

	var node net.Conn
	err := r.cfg.NodeHost.Do(func() (err error) {
		node, err = (&tls.Dialer{Config: r.toNode}).DialContext(ctx, "tcp", r.cfg.Target)
		return err
	})
	if err != nil {
		return
	}
	defer node.Close()
	defer context.AfterFunc(ctx, func() { _ = node.Close() })()

	decrypted := inner
	if !r.cfg.PlainHTTP {
		decrypted = tls.Server(inner, r.toClient)
	}
	work.Go(func() {
		defer node.Close()
		r.recordRequests(bufio.NewReaderSize(io.TeeReader(decrypted, io.MultiWriter(&r.meter, node)), chunkSize))
	})
	_, _ = io.Copy(io.MultiWriter(&r.meter, decrypted), node)
	_ = decrypted.Close()
}

// recordRequests reads a client's stream to its end.
func (r *Relay) recordRequests(stream *bufio.Reader) {
	for {
		request, err := http.ReadRequest(stream)
		if err != nil {
			break
		}
		r.meter.addRequest(request.Method + " " + request.RequestURI)
		if _, err := io.Copy(io.Discard, request.Body); err != nil || request.Header.Get("Upgrade") != "" {
			break
		}
	}
	_, _ = io.Copy(io.Discard, stream)
}

func newCertificate() (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	template := &x509.Certificate{
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, NotAfter: time.Now().Add(24 * time.Hour),
		IsCA: true, BasicConstraintsValid: true,
	}
	template.Subject.CommonName = "relay"
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, err
}
