package certs

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate/lib/durable"
	"muster/node/feature/featuretest"
	"muster/node/netmap"
	"muster/node/netmap/exposed"
	"muster/node/netmap/route"
	"muster/offers/registry"
)

func TestSecretServesOnlyItsHostOnTrustedNodes(t *testing.T) {
	l := newLeader(t, map[string]route.CertificateSource{"a.test": "secret", "b.test": "secret"})
	l.secrets = NewSecrets()
	l.secrets.AddCertificate("a.test", newPair(t, "b.test"))
	l.secrets.AddPasswords("/shop/users", "hashes")
	if len(l.sync("worker", Request{}).Bundle.Passwords) > 0 || len(l.sync("a", Request{}).Bundle.Passwords) != 1 {
		t.Error("only trusted nodes must receive the password files")
	}
	stored, err := l.table.List()
	text := fmt.Sprintf("%s", stored)
	if err != nil || strings.Contains(text, "hashes") || strings.Contains(text, secretKeys) {
		t.Errorf("the secrets are stored in plain text, or: %v", err)
	}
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

// watchingNode is an ingress node that the test notifies of changes on the leader.
type watchingNode struct {
	*Syncer
	t         *testing.T
	revisions chan string
	stop      func()
}

func startWatchingNode(l *testLeader, peer, dir string, routes ...route.Route) *watchingNode {
	m := &netmap.Map{Services: map[string]*netmap.Service{"a": {Routes: routes}}}
	n := &watchingNode{t: l.t, revisions: make(chan string)}
	n.Syncer = NewSyncer(Config{
		Dir: dir, Listening: func() bool { return true },
		Map:  func() (*netmap.Map, <-chan struct{}) { return m, nil },
		Sync: func(ctx context.Context, r Request) (Response, error) { return l.Sync(ctx, member(peer), r) },
		AwaitChange: func(ctx context.Context, _ string) (string, error) {
			select {
			case revision := <-n.revisions:
				return revision, nil
			case <-ctx.Done():
				return "", ctx.Err()
			}
		},
	}, slog.New(slog.DiscardHandler))

	ctx, cancel := context.WithCancel(l.t.Context())
	var running sync.WaitGroup
	running.Go(func() { n.Run(ctx) })
	n.stop = func() {
		cancel()
		running.Wait()
	}
	l.t.Cleanup(n.stop)
	synctest.Sleep(3 * syncInterval)
	return n
}

func (n *watchingNode) wantProblems(want ...string) {
	n.t.Helper()
	_, problems := n.Status()
	for _, text := range want {
		if !strings.Contains(strings.Join(problems, "\n"), text) {
			n.t.Errorf("the problems lack %q: %q", text, problems)
		}
	}
	if len(problems) != len(want) {
		n.t.Errorf("got the problems %q, want %d", problems, len(want))
	}
}

func TestNodeFollowsSecretsAndKeepsTheLastGoodOnes(t *testing.T) {
	var diskFull atomic.Bool
	t.Cleanup(func() { writeFile = durable.WriteFile })
	writeFile = func(path string, data []byte, mode fs.FileMode) error {
		if diskFull.Load() {
			return &fs.PathError{Op: "write", Path: "temporary", Err: syscall.ENOSPC}
		}
		return durable.WriteFile(path, data, mode)
	}

	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t, map[string]route.CertificateSource{"a.test": "secret"})
		protected := route.Route{Host: "a.test", Certificate: "secret"}
		protected.CertificateSecret = "/shop/tls"
		protected.PasswordSecret = "/shop/users"
		n := startWatchingNode(l, "a", t.TempDir(), protected)
		want := func(pair, passwords string) {
			t.Helper()
			saved, err := readBundle(n.cfg.Dir)
			files, filesErr := LoadPasswords(n.cfg.Dir)
			err = errors.Join(err, filesErr)
			if err != nil || saved.PEM["secret/a.test"] != pair || files["/shop/users"] != passwords {
				t.Errorf("the node has other secrets, such as the passwords %q: %v", files, err)
			}
		}
		change := func(edit func(Secrets)) {
			synctest.Sleep(3 * syncInterval) // the regular exchanges become rare
			l.secrets = NewSecrets()
			edit(l.secrets)
			n.revisions <- time.Now().String()
			synctest.Wait()
		}
		n.wantProblems("its secret yet", "deny all requests")

		var pair string
		for _, passwords := range []string{"first", "second"} {
			pair = newPair(t, "a.test")
			change(func(s Secrets) {
				s.AddCertificate("a.test", pair)
				s.AddPasswords("/shop/users", passwords)
			})
			want(pair, passwords)
			n.wantProblems()
		}

		// A full disk must not preserve a removed password.
		diskFull.Store(true)
		setPasswords := func(text string) {
			change(func(s Secrets) {
				s.AddCertificate("a.test", pair)
				s.AddPasswords("/shop/users", text)
			})
		}
		setPasswords("third")
		want(pair, "")
		n.wantProblems(PasswordsFile+": no space left", "deny all requests: this node failed to save")
		diskFull.Store(false)
		setPasswords("second")
		want(pair, "second")

		change(func(s Secrets) {
			s.FailCertificate("a.test", errors.New("locked"))
			s.FailPasswords("/shop/users", errors.New("locked"), true)
		})
		n.stop()
		n = startWatchingNode(l, "a", n.cfg.Dir, protected)
		want(pair, "second")
		n.wantProblems("a.test keeps its previous certificate: locked", "keep their previous passwords: locked")

		change(func(s Secrets) {
			s.AddCertificate("a.test", pair)
			s.FailPasswords("/shop/users", errors.New("unusable"), false)
		})
		want(pair, "")
		n.wantProblems("deny all requests: unusable")

		n.stop()
		time.Sleep(91 * day)
		n = startWatchingNode(l, "a", n.cfg.Dir, protected)
		n.wantProblems("deny all requests: unusable", "the secret of a.test expired")

		n.stop()
		n = startWatchingNode(l, "worker", n.cfg.Dir, protected)
		want("", "")
		n.wantProblems("deny all requests: a worker", "its secret: a worker")
	})
}
