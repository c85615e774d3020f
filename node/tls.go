package node

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"sync"
	"time"

	"muster/node/config"
	"muster/node/tlscert"
	"muster/offers/registry"
	"muster/p2p/backoff"
	"muster/p2p/directory"
	"muster/telemetry/metrics"
)

// Both APIs serve TLS and plain HTTP on the same port. Unless the operator supplies a certificate, the leader issues
// one to each member, because only the leader is guaranteed to have the CA key.

const (
	rootsPath = "/muster/v1/ca.pem"

	certifyRetry         = 2 * time.Second // delay before the first retry of a failed request
	certifyCheckInterval = time.Minute     // average interval between checks for renewal
	// certifySpreadEach staggers the first certificate requests in a large cluster, so that the leader can handle agent
	// registrations first. Each node waits a random time of up to certifySpreadEach times the number of nodes.
	certifySpreadEach = 20 * time.Millisecond
	// maxCertifyPostponement is how long a new node waits for a leader that is busy.
	maxCertifyPostponement = 5 * time.Minute
)

// certificates provides the TLS certificate that the API ports present.
type certificates interface {
	Certificate() (*tls.Certificate, error)
}

// openTLS loads the node's TLS certificate.
func (n *Node) openTLS() (err error) {
	if n.cfg.TLSCert == "" {
		n.issued, err = tlscert.LoadStored(n.cfg.TLSDir())
		n.certificate = n.issued
		return err
	}
	if n.certificate, err = tlscert.Open(n.cfg.TLSCert, n.cfg.TLSKey, n.log); err != nil {
		return fmt.Errorf("%w: tls_cert, tls_key: %w", config.ErrConfig, err)
	}
	return nil
}

// withTLS wraps l so that it serves TLS to clients that start a TLS handshake, and plain HTTP to the others.
func (n *Node) withTLS(l net.Listener) net.Listener {
	return tlscert.Listener(l, &tls.Config{
		MinVersion: tls.VersionTLS12, NextProtos: []string{"http/1.1"},
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return n.certificate.Certificate() },
	})
}

// requireTLS wraps h so that it rejects plain HTTP requests from other machines if TLSOnly is set.
func (n *Node) requireTLS(h http.Handler) http.Handler {
	if !n.cfg.TLSOnly {
		return h
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.TLS == nil && !n.isLocal(r) {
			http.Error(w, "this node requires TLS for requests from other machines: use https://"+r.Host, http.StatusForbidden)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// isLocal reports whether a request comes from this machine, including its containers.
func (n *Node) isLocal(r *http.Request) bool {
	local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	client, err := netip.ParseAddrPort(r.RemoteAddr)
	if !ok || err != nil {
		return false
	}
	server := local.AddrPort()
	if client.Addr().Unmap().IsLoopback() || client.Addr().Unmap() == server.Addr().Unmap() {
		return true
	}
	if n.caller == nil {
		return false
	}
	container, err := n.caller(client, server)
	return err == nil && container != ""
}

// renewCertificateLoop obtains this node's TLS certificate and renews it when it is due. It also requests a new
// certificate when the node's names change and at each step of a CA rotation.
//
// A restart alone does not trigger a request. Otherwise the leader would have to sign a certificate for every node
// after a power failure.
func (n *Node) renewCertificateLoop(ctx context.Context) error {
	if n.issued == nil {
		return nil
	}
	fullName, warned, first := "", false, true
	retries := backoff.Backoff{Min: certifyRetry, Max: certifyCheckInterval / 4}
	wait := n.certificateDelay()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(wait):
		}
		changed := n.mesh.Directory().Changed()
		l, _ := n.mesh.Directory().Leadership()
		if l.Leader == "" {
			select {
			case <-ctx.Done():
			case <-changed:
			}
			continue
		}
		if n.mesh.LeaderBusy() && time.Since(n.started) < maxCertifyPostponement {
			wait = n.certificateDelay()
			continue
		}
		if fullName == "" {
			fullName = fullHostname(ctx)
		}
		names := n.certificateNames(fullName)
		request := n.describeCertificateRequest(l, names)
		wait = backoff.Jitter(certifyCheckInterval)
		// If the certificate lacks some of this node's names, request them again after a restart. The leader omits a
		// hostname that another member owns, but that member may have been removed since.
		withheld := first && !n.issued.Covers(names)
		if n.issued.IssuedFor(request) && !withheld && !n.issued.Due(time.Now()) {
			first = false
			continue
		}
		if err := n.requestCertificate(ctx, names, request); err != nil {
			wait = retries.Next()
			if !warned && ctx.Err() == nil {
				n.log.Warn("failed to obtain a TLS certificate for the HTTP APIs", "err", err)
				warned = true
			}
			continue
		}
		warned, first = false, false
		retries.Reset()
	}
}

// certificateDelay returns a random delay for this node's first certificate request.
func (n *Node) certificateDelay() time.Duration {
	wait := certifyRetry / 4
	if size := n.mesh.Directory().Size(); size > directory.SmallCluster {
		wait += rand.N(time.Duration(size) * certifySpreadEach)
	}
	return wait
}

// describeCertificateRequest returns a digest of the inputs to a certificate request. When the digest changes, the node
// needs a new certificate.
func (n *Node) describeCertificateRequest(l directory.Leadership, names []string) []byte {
	digest := sha256.Sum256(fmt.Appendln(nil, n.mesh.ClusterID(), n.mesh.ID(), l.Epoch, names,
		l.Issuing, len(l.Retirement), l.Handover)) // the last three fields change with each step of a CA rotation
	return digest[:]
}

func (n *Node) requestCertificate(ctx context.Context, names []string, request []byte) error {
	key, err := n.issued.Key()
	if err != nil {
		return err
	}
	certificate, roots, err := n.leader.Certify(ctx, key, names)
	if err != nil {
		return err
	}
	return n.issued.Take(certificate, roots, request)
}

// fullHostname returns the machine's canonical name, as `hostname -f` does, or "" if it cannot be resolved now.
func fullHostname(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	name, err := os.Hostname()
	if err == nil {
		name, err = net.DefaultResolver.LookupCNAME(ctx, name)
	}
	if err != nil {
		return ""
	}
	return strings.TrimSuffix(name, ".")
}

// certificateNames returns the host names and IP addresses to request for this node's TLS certificate. The leader omits
// any name that the node is not entitled to.
func (n *Node) certificateNames(fullName string) []string {
	names := append([]string{
		n.cfg.Hostname, n.cfg.Name, fullName, "localhost", "127.0.0.1", "::1", n.cfg.AdvertiseIP,
		"master.mesos", "marathon.mesos", "metronome.mesos",
	}, n.cfg.ExtraTLSNames()...)
	if registry.MayVote(n.role()) {
		names = append(names, "leader.mesos")
	}
	for _, listen := range []string{n.cfg.API, n.cfg.AgentAPI, n.cfg.AdvertiseAPI, n.cfg.AdvertiseAgentAPI} {
		if ap, err := netip.ParseAddrPort(listen); err == nil && !ap.Addr().IsUnspecified() {
			names = append(names, ap.Addr().String())
		}
	}
	for _, a := range config.InterfaceAddresses() {
		names = append(names, a.String())
	}
	return tlscert.Names(names)
}

// hostNames returns a function that lists this node's names. They are resolved on first use.
func (n *Node) hostNames() func() []string {
	return sync.OnceValue(func() []string { return n.certificateNames(fullHostname(context.Background())) })
}

// roots serves the CA certificates that clients need to verify this cluster's nodes.
func (n *Node) roots(w http.ResponseWriter, _ *http.Request) {
	if n.issued == nil {
		http.Error(w, "this node uses a certificate provided by its operator (tls_cert): trust the CA that signed it", http.StatusNotFound)
		return
	}
	pem := n.issued.Roots()
	if pem == nil {
		http.Error(w, tlscert.ErrNone.Error(), http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "application/x-pem-file")
	_, _ = w.Write(pem) // the client may have disconnected
}

// tlsGauges reports the remaining lifetime of the APIs' TLS certificate, or 0 if there is none.
func (n *Node) tlsGauges(emit metrics.Emit) {
	var left time.Duration
	if c, err := n.certificate.Certificate(); err == nil {
		left = time.Until(c.Leaf.NotAfter)
	}
	emit("tls/certificate_remaining_secs", left.Seconds())
}
