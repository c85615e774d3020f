package daemon

import (
	"path/filepath"
	"testing"

	"github.com/spf13/cobra"

	"muster/node/config"
	"muster/p2p/identity"
)

func TestFailedSwitchKeepsIdentityOfTheTokensCluster(t *testing.T) {
	tokenOf := func(dir string) string {
		f, err := identity.Init(dir, identity.InitConfig{Name: "a"})
		if err != nil {
			t.Fatal(err)
		}
		return identity.NewToken(f.CACertificate, f.Secret, nil).String() // no member is reachable
	}
	cfg, c := config.Config{Dir: t.TempDir(), NoMDNS: true}, &cobra.Command{}
	c.SetContext(t.Context())
	admitted := filepath.Join(cfg.Dir, "joining", "identity")
	if _, err := switchCluster(c, &cfg, tokenOf(admitted), nil); err == nil || !identity.HasMembership(admitted) {
		t.Errorf("got %v, want an error that keeps the identity", err)
	}
	if _, err := switchCluster(c, &cfg, tokenOf(t.TempDir()), nil); err == nil || identity.HasMembership(admitted) {
		t.Errorf("got %v for a third cluster, want an error that deletes the identity", err)
	}
}
