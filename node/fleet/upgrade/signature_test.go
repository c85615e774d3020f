package upgrade

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"aead.dev/minisign"

	"muster/node/fleet/release"
	"muster/node/fleet/release/releasetest"
	"muster/node/fleet/waves"
	"muster/node/problems"
	"muster/offers/registry"
)

// signRelease signs a release with a new key. The simulated nodes download the one whose binary is newVersion.
func signRelease(t *testing.T, binary string) (minisign.PublicKey, string) {
	tarball, err := releasetest.Tarball(newVersion, []byte(binary))
	if err != nil {
		t.Fatal(err)
	}
	key, signature, err := releasetest.Sign(tarball)
	if err != nil {
		t.Fatal(err)
	}
	return key, signature
}

// The leader does not know of the requirement here, so each rejection is the node's own.
func TestNodeWithKeysStagesOnlySignedRelease(t *testing.T) {
	key, valid := signRelease(t, newVersion)
	secondKey, ofOtherFile := signRelease(t, "other")
	_, untrusted := signRelease(t, newVersion)
	simulate(t, "a", func(f *fakeFleet) {
		f.node("a").installer.cfg.Keys = []minisign.PublicKey{secondKey, key}
		start := func(edit func(*release.Tarball)) {
			r := validRequest()
			r.Tarballs[0].Signature, r.Tarballs[0].Operations = valid, registry.NewestKind()
			edit(&r.Tarballs[0])
			f.request(http.MethodPut, "", r, "")
		}
		for want, edit := range map[string]func(*release.Tarball){
			"requires a signature": func(t *release.Tarball) { t.Signature = "" },
			"not in release_keys":  func(t *release.Tarball) { t.Signature = untrusted },
			"does not match":       func(t *release.Tarball) { t.Signature = ofOtherFile },
			"describes it as":      func(t *release.Tarball) { t.Version = "9.0.0" },
			"is older than":        func(t *release.Tarball) { t.Operations = registry.PreviousKind() - 1 },
		} {
			start(edit)
			if got := f.expect(waves.Stopped, "").Nodes[0].Reason; !strings.Contains(got, want) {
				f.t.Errorf("got the reason %q, want %q", got, want)
			}
			if !f.observeUpgrade().Unverified {
				f.t.Errorf("%s: the problem would suggest resuming", want)
			}
		}
		start(func(*release.Tarball) {})
		f.expect(waves.Complete, "a")
	})
}

func TestDryRunReportsMissingOrMalformedSignature(t *testing.T) {
	key, secret, err := minisign.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	simulate(t, "a", func(f *fakeFleet) {
		n := f.node("a")
		n.installer.cfg.Keys = []minisign.PublicKey{key}
		consent := n.installer.Consent()
		f.change(func() { n.Consent = consent })
		for want, signature := range map[string]string{
			"requires a signature": "", "invalid signature": "x", "larger than": strings.Repeat("x", 2000),
			"legacy format": string(minisign.Sign(secret, nil)),
		} {
			r := validRequest()
			r.Tarballs[0].Signature = signature
			f.request(http.MethodPut, "?dryRun=true", r, want)
		}
	})
}

// daemonAfterOlderRelease has replaced a binary from before the previous release.
type daemonAfterOlderRelease struct{ Daemon }

func (daemonAfterOlderRelease) OpenPrevious(operationKind int) (io.ReadCloser, error) {
	if operationKind >= registry.PreviousKind() {
		return nil, registry.ErrUnknown
	}
	return http.NoBody, nil
}

// Such a binary could not rejoin the cluster, and might ignore release_keys.
func TestWorkerDoesNotRollBackBeyondThePreviousRelease(t *testing.T) {
	i := NewInstaller(InstallerConfig{Daemon: daemonAfterOlderRelease{}})
	if _, err := i.install(t.Context(), instruction{Rollback: true}); !errors.Is(err, registry.ErrUnknown) {
		t.Errorf("got %v, want the daemon's refusal", err)
	}
}

func (f *fakeFleet) observeUpgrade() problems.Upgrade {
	var s problems.Snapshot
	if err := f.feature.Observe(f.t.Context(), &s); err != nil {
		f.t.Fatal(err)
	}
	return s.Upgrade
}

func TestUnsignedReleaseIsRejectedIfAnySelectedNodeHasKeys(t *testing.T) {
	simulate(t, "a b", func(f *fakeFleet) {
		n, r, before := f.node("b"), validRequest(), f.observeUpgrade().WithoutKeys
		f.change(func() { n.Consent = signedOnly })
		if got := f.observeUpgrade().WithoutKeys; before != nil || len(got) != 1 || got[0].Name != "a" {
			f.t.Errorf("nodes without keys: got %v and then %v, want none and then a", before, got)
		}
		f.request(http.MethodPut, "", r, "b: its setting release_keys")
		r.Selector.Nodes = []string{"a"}
		f.request(http.MethodPut, "?dryRun=true", r, "")
	})
}
