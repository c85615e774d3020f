package p2p_test

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"muster/p2p"
	"muster/p2p/host"
	"muster/p2p/join"
	"muster/p2p/p2ptest"
)

var (
	firstRelease  = host.Release{Name: "1.0", Format: 1}
	secondRelease = host.Release{Name: "2.0", Format: 2}
	thirdRelease  = host.Release{Name: "3.0", Format: 3}
)

// thirdRule takes a peer that states no release for the second one if it serves "marker/1", and else for the first.
var thirdRule = host.ReleaseRule{Own: thirdRelease, Oldest: secondRelease, Infer: func(protocols []string) host.Release {
	if slices.ContainsFunc(protocols, func(id string) bool { return strings.HasSuffix(id, "/marker/1") }) {
		return secondRelease
	}
	return firstRelease
}}

// remedyCounter counts the log messages that tell how to upgrade a node.
type remedyCounter struct{ atomic.Int32 }

func (c *remedyCounter) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "stop its daemon, install 3.0 by hand") {
		c.Add(1)
	}
	return len(line), nil
}

func TestOldReleaseIsRejectedAndReportedOnce(t *testing.T) {
	for name, old := range map[string]int{"voter": 1, "worker": voters} {
		t.Run(name, func(t *testing.T) {
			var logged [voters + 1]remedyCounter
			rule := thirdRule
			inFleet(t, voters+1, func(i int, cfg *p2p.Config) {
				cfg.Releases, cfg.Log = rule, slog.New(slog.NewTextHandler(&logged[i], nil))
			}, func(t *testing.T, f fleet) {
				restart := func(release host.Release) {
					f.Stop(old)
					rule = host.ReleaseRule{Own: release}
					f.Start(old)
					elapse(5 * time.Minute)
				}
				leader, p := f.Mesh(0), f.Mesh(old).ID()

				restart(firstRelease)
				if got := leader.OldReleases(); len(got) != 1 || got[p].Release != "1.0" || f.alive(0, old) {
					t.Errorf("the leader lists %v, and considers the node alive = %t", got, f.alive(0, old))
				}
				if leader.CertificateOf(p) != nil {
					t.Error("the node can still open streams with the certificate from its earlier handshake")
				}
				if err := f.Mesh(old).RejectionBy(leader.ID()); !errors.Is(err, host.ErrOldRelease) {
					t.Errorf("the node has received %v, want ErrOldRelease", err)
				}
				if logged[0].Load() != 1 || logged[old].Load() != 1 {
					t.Errorf("the leader has logged the remedy %d times, and the node %d times, want once each",
						logged[0].Load(), logged[old].Load())
				}

				restart(secondRelease)
				if got := leader.OldReleases(); len(got) > 0 || !f.alive(0, old) {
					t.Errorf("after an upgrade, the leader lists %v, and considers the node alive = %t", got, f.alive(0, old))
				}
			})
		})
	}
}

func TestUnstatedReleaseIsInferredFromProtocols(t *testing.T) {
	var rule host.ReleaseRule
	inFleet(t, voters, func(_ int, cfg *p2p.Config) { cfg.Releases = rule }, func(t *testing.T, f fleet) {
		f.Mesh(1).Listener("marker/1")
		f.Stop(0)
		rule = thirdRule
		f.Start(0)
		elapse(time.Minute)
		if got := f.Mesh(0).OldReleases(); len(got) != 1 || got[f.Mesh(2).ID()].Release != "1.0" {
			t.Errorf("got the old releases %v, want only that of the node without the marker", got)
		}
		if !f.alive(0, 1) || f.alive(0, 2) {
			t.Errorf("alive = %t with the marker and %t without it, want true and false", f.alive(0, 1), f.alive(0, 2))
		}
	})
}

func TestJoinRejectsOldReleases(t *testing.T) {
	first := host.ReleaseRule{Own: firstRelease}
	for name, c := range map[string]struct {
		member, joiner host.ReleaseRule
		want           string
	}{
		"old joiner":      {thirdRule, first, "1.0 cannot share a cluster with 3.0: install 3.0, and join again"},
		"unstated joiner": {thirdRule, host.ReleaseRule{}, "install 3.0, and join again"},
		"old member":      {first, thirdRule, "runs muster 1.0, which cannot share a cluster with 3.0: upgrade the cluster"},
		"unstated member": {host.ReleaseRule{}, thirdRule, "runs muster 1.0"},
		"previous joiner": {thirdRule, host.ReleaseRule{Own: secondRelease}, ""},
		"previous member": {host.ReleaseRule{Own: secondRelease}, thirdRule, ""},
	} {
		t.Run(name, func(t *testing.T) {
			cluster := p2ptest.New(t, 1, func(cfg *p2p.Config) { cfg.Releases = c.member })
			cluster.Lead(0, 1)
			cfg := join.Config{Name: "new", NoMDNS: true, NoQUIC: true, Releases: c.joiner}
			err := join.Join(t.Context(), t.TempDir(), cluster.Mesh(0).TokenWith(cluster.InitResult.Secret).String(), cfg)
			if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
				t.Errorf("got %v, want %q", err, c.want)
			}
			if err != nil && strings.Contains(err.Error(), "\n") {
				t.Errorf("got several messages: %v", err)
			}
		})
	}
}
