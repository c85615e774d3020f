package network

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"muster/node/netmap"
	"muster/node/network/rules"
	"muster/node/users"
)

func TestLinkLocalAddressesOpenOnlyForAKnownAllowance(t *testing.T) {
	m := &netmap.Map{Groups: map[string]*netmap.Group{"/shop": {}, "/infra": {HostNetwork: true}}}
	for _, c := range []struct {
		path       string
		staleUsers bool
		want       string
	}{
		{"/shop/web", false, "closed"},
		{"/shop/web", true, "closed"},
		{"/infra/web", false, "opened"},
		{"/infra/web", true, "unchanged"},
		{"/former-team/web", false, "unchanged"},
	} {
		file := filepath.Join(t.TempDir(), "users.json")
		if c.staleUsers {
			if err := os.WriteFile(file, []byte("damaged"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		f := &Feature{Local: NewLocalMap(m), cfg: Config{Users: users.Open(file, slog.New(slog.DiscardHandler))}}
		f.cfg.Users.MarkSecured()
		got := "unchanged"
		f.cfg.Machine.FilterLinkLocal = func(_ string, closed bool) error {
			got = map[bool]string{true: "closed", false: "opened"}[closed]
			return nil
		}

		if err := f.applyLinkLocalRule(rules.LocalTask{Path: c.path, Container: "c1"}); err != nil || got != c.want {
			t.Errorf("%+v: got %s, %v", c, got, err)
		}
	}
}
