package certs

import (
	"context"
	"crypto/x509"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/feature/featuretest"
	"muster/node/netmap"
	"muster/node/netmap/route"
	"muster/node/tlscert"
	"muster/offers/registry"
)

const day = 24 * time.Hour

func newAuthority(t *testing.T, secret string) *tlscert.CA {
	a, err := tlscert.NewCA("test", 0, []byte(secret))
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func newIngressCA(t *testing.T, parent *tlscert.CA) *tlscert.IngressCA {
	a, err := parent.DeriveIngressCA([]string{"test"})
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// newPair returns a certificate and its key from a CA other than the cluster's.
func newPair(t *testing.T, host string) string {
	key, err := newKey()
	if err != nil {
		t.Fatal(err)
	}
	der, err := newIngressCA(t, newAuthority(t, "public")).IssueForHost(key.Public(), host, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	text, err := encodePair([][]byte{der}, key)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

type testLeader struct {
	*Store
	t         *testing.T
	hosts     map[string]route.CertificateSource
	secrets   Secrets
	nodeNames []string
	upgrading bool
	authority *tlscert.CA
	removed   string // a node that is no longer a member
	disabled  string // a member that is no longer an ingress node
	demoted   string // an ingress node that may no longer hold the keys
	writes    int
}

func newLeader(t *testing.T, hosts map[string]route.CertificateSource) *testLeader {
	l, log := &testLeader{t: t, hosts: hosts, authority: newAuthority(t, "first")}, featuretest.NewLog()
	log.Before = func(*registry.Op) error { l.writes++; return nil }
	l.Store = NewStore(featuretest.Leading(t, log), func() (Cluster, error) {
		isMember := func(peer string) bool { return peer != l.removed }
		isIngress := func(peer string) bool { return isMember(peer) && peer != l.disabled }
		mayHold := func(peer string) bool { return isMember(peer) && peer != l.demoted }
		return Cluster{
			Hosts: l.hosts, Secrets: l.secrets, Authority: l.authority, IngressCA: newIngressCA(t, l.authority),
			NodeNames: NewNodeNames(l.nodeNames), Upgrading: l.upgrading, IsIngress: isIngress, MayHoldKeys: mayHold,
		}, nil
	})
	return l
}

func member(peer string) Member { return Member{Peer: peer, Trusted: peer != "worker"} }

func (l *testLeader) sync(peer string, r Request) Response {
	l.t.Helper()
	response, err := l.Sync(l.t.Context(), member(peer), r)
	if err != nil {
		l.t.Fatal(err)
	}
	return response
}

// served returns the certificate that an ingress node serves for a host if the node has no certificate files.
func (l *testLeader) served(peer, host string) *Certificate {
	return l.sync(peer, Request{}).Bundle.parse().Select(host, route.AutoCertificate)
}

func TestClusterCertificatesAreSharedAndRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(1000 * day) // advance the virtual clock into the CA's validity period
		l := newLeader(t, map[string]route.CertificateSource{"*.a.test": "auto", "b.test": "file"})
		verified := func() *x509.Certificate {
			t.Helper()
			roots, leaf := x509.NewCertPool(), l.served("a", "x.a.test").Leaf
			roots.AppendCertsFromPEM(newIngressCA(t, l.authority).PEM())
			if _, err := leaf.Verify(x509.VerifyOptions{DNSName: "x.a.test", Roots: roots}); err != nil {
				t.Fatal(err)
			}
			return leaf
		}
		first := verified()
		if !l.served("b", "x.a.test").Leaf.Equal(first) || l.served("b", "b.test") != nil {
			t.Error("the second node must get the same certificate, and none for b.test")
		}
		// Expect two writes in total, one for each node.
		if r := l.sync("b", Request{Have: l.sync("b", Request{}).Digest}); r.Bundle != nil || l.writes != 2 {
			t.Errorf("without changes: %d writes, bundle sent: %t", l.writes, r.Bundle != nil)
		}
		time.Sleep(61 * day)
		if verified().Equal(first) {
			t.Error("the certificate was not renewed")
		}
		l.authority = newAuthority(t, "rotated")
		verified()
		if l.hosts = nil; l.served("a", "x.a.test") != nil {
			t.Error("the certificate outlived its route")
		}
	})
}

func TestWorkerGetsAndUploadsNoPublicCertificate(t *testing.T) {
	l := newLeader(t, map[string]route.CertificateSource{"a.test": "auto", "b.test": "auto", "leader.mesos": "auto"})
	l.sync("a", Request{
		Files:     map[string]string{"a": newPair(t, "a.test")},
		Directory: "ca", Ordered: map[string]string{"a.test": newPair(t, "a.test")},
	})
	r := l.sync("worker", Request{Files: map[string]string{"b": newPair(t, "b.test")}, Directory: "ca", CanOrder: true})
	if len(r.Bundle.PEM) != 2 || r.Bundle.PEM["cluster/a.test"] == "" || r.Bundle.PEM["cluster/b.test"] == "" {
		t.Errorf("the worker got %d certificates, want only the ingress CA's for a.test and b.test", len(r.Bundle.PEM))
	}
	if r.AccountKey != nil || !r.Restricted || l.served("b", "b.test").Source != route.ClusterCertificate {
		t.Error("the worker got the account key or could upload a certificate")
	}
	if got := l.served("b", "a.test").Source; got != route.FileCertificate {
		t.Errorf("another node serves the %s certificate, want the file", got)
	}
	if l.removed = "a"; l.served("b", "a.test").Source != route.ACMECertificate {
		t.Error("after the removal of the node with the file, the ACME certificate must be served")
	}
}

func TestAccountKeyIsReplacedAfterRemovalAndRotation(t *testing.T) {
	for name, change := range map[string]func(*testLeader){
		"removal": func(l *testLeader) { l.removed = "stolen" },
		"demotion": func(l *testLeader) {
			l.demoted = "stolen"
			if _, err := l.Sync(t.Context(), Member{Peer: "stolen"}, Request{}); err != nil {
				t.Fatal(err)
			}
		},
		"rotation": func(l *testLeader) { l.authority = newAuthority(t, "rotated"); l.sync("stolen", Request{}) },
	} {
		l := newLeader(t, map[string]route.CertificateSource{"a.test": "auto"})
		order := Request{Directory: "ca", CanOrder: true}
		before := l.sync("stolen", Request{Directory: "ca", Ordered: map[string]string{"a.test": newPair(t, "a.test")}})
		if r := l.sync("a", order); r.Order != "" || r.Bundle.Thumbprint != before.Bundle.Thumbprint {
			t.Errorf("before the %s: the account key changed, or %q was ordered", name, r.Order)
		}
		change(l)
		if r := l.sync("a", order); r.Order != "a.test" || r.Bundle.Thumbprint == before.Bundle.Thumbprint {
			t.Errorf("after the %s: want a new account key and a new order", name)
		}
		if got := l.served("a", "a.test").Source; got != route.ACMECertificate {
			t.Errorf("after the %s: the %s certificate is served while the order runs", name, got)
		}
	}
}

func TestOrdersAreAssignedOnceAndPaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t, map[string]route.CertificateSource{
			"a.test": "auto", "*.a.test": "auto", "b.test": "cluster", "x.files.test": "auto",
		})
		l.sync("files", Request{Files: map[string]string{"f": newPair(t, "*.files.test")}})
		order := Request{Directory: "staging", CanOrder: true}
		var assigned []string
		for range 60 {
			assigned = append(assigned, l.sync("a", order).Order, l.sync("b", order).Order)
			time.Sleep(time.Minute)
		}
		got := strings.Fields(strings.Join(assigned, " "))
		if !slices.Equal(got, slices.Repeat([]string{"a.test"}, 5)) {
			t.Errorf("orders in the first hour: %v, want five for a.test", got)
		}
		l.sync("a", Request{Directory: "staging", Ordered: map[string]string{"a.test": newPair(t, "a.test")}})
		if time.Sleep(30 * day); l.sync("b", order).Order != "" {
			t.Error("a certificate that is not due was ordered again")
		}
		if l.sync("b", Request{Directory: "production", CanOrder: true}).Order != "a.test" {
			t.Error("a new CA caused no order")
		}
		if time.Sleep(31 * day); l.sync("b", order).Order != "a.test" {
			t.Error("the certificate was not renewed")
		}
	})
}

func TestSyncerSharesFilesAndKeepsThemWithoutLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t, map[string]route.CertificateSource{"a.test": "file"})
		routes := []route.Route{{Host: "a.test", Certificate: "file"}}
		m := &netmap.Map{Services: map[string]*netmap.Service{"a": {Routes: routes}}}
		start := func(peer, dir, files string, leaderErr error) (s *Syncer, stop func()) {
			s = NewSyncer(Config{
				Dir: dir, FileDir: files, Listening: func() bool { return true },
				Map: func() (*netmap.Map, <-chan struct{}) { return m, nil },
				Sync: func(ctx context.Context, r Request) (Response, error) {
					if leaderErr != nil {
						return Response{}, leaderErr
					}
					return l.Sync(ctx, member(peer), r)
				},
			}, slog.New(slog.DiscardHandler))
			ctx, cancel := context.WithCancel(t.Context())
			var running sync.WaitGroup
			running.Go(func() { s.Run(ctx) })
			return s, func() { cancel(); running.Wait() }
		}
		want := func(s *Syncer, hasCertificate bool, problem string) {
			t.Helper()
			synctest.Sleep(3 * syncInterval)
			set, err := Load(s.cfg.Dir)
			if err != nil || (set.Select("a.test", "file") != nil) != hasCertificate {
				t.Errorf("has a certificate: %t (%v), want %t", !hasCertificate, err, hasCertificate)
			}
			_, problems := s.Status()
			if got := strings.Join(problems, "; "); !strings.Contains(got, problem) || problem == "" && got != "" {
				t.Errorf("problems: %q, want %q", got, problem)
			}
		}
		files := t.TempDir()
		write := func(name, text string) {
			if err := os.WriteFile(filepath.Join(files, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		a, stopA := start("a", t.TempDir(), files, nil)
		defer stopA()
		b, stopB := start("b", t.TempDir(), "", nil)
		want(b, false, "no file in ingress_cert_dir matches")
		pair := newPair(t, "a.test")
		write("a.crt", pair)
		write("a.key", pair)
		want(b, true, "")
		write("a.key", newPair(t, "a.test"))
		want(a, true, "a.crt: tls: private key does not match")

		stopB()
		b, stopB = start("b", b.cfg.Dir, "", errors.New("no leader"))
		want(b, true, "no leader")
		stopB()
		b, stopB = start("b", b.cfg.Dir, "", nil)
		defer stopB()
		if err := os.Remove(filepath.Join(files, "a.crt")); err != nil {
			t.Fatal(err)
		}
		want(b, false, "has no certificate")
	})
}
