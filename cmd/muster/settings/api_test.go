package settings

import (
	"encoding/json"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"muster/node/config"
	"muster/node/fleet/nodesettings"
	"muster/node/fleet/profile"
	"muster/p2p/identity"
)

// newMember returns a daemon command for a node with a role, in a new cluster.
func newMember(t *testing.T, cluster identity.InitConfig, role, flags string) (*cobra.Command, config.Config) {
	t.Helper()
	node, c := config.Config{Dir: t.TempDir()}, &cobra.Command{}
	AddAllFlags(c)
	cluster.Name = "a"
	f, err := identity.Init(node.IdentityDir(), cluster)
	if err != nil {
		t.Fatal(err)
	}
	ca := identity.CA{CACertificate: f.CACertificate, CAKey: f.CAKey, Secured: cluster.Secured}
	certificate, err := ca.IssueCertificate(f.Peer, "a", role)
	if err == nil {
		err = identity.Install(node.IdentityDir(), identity.Membership{CACertificate: f.CACertificate, Certificate: certificate})
	}
	if err := errors.Join(err, c.ParseFlags(append(strings.Fields(flags), "--dir", node.Dir))); err != nil {
		t.Fatal(err)
	}
	return c, node
}

func readAPI(t *testing.T, c *cobra.Command, stored profile.Values) (string, nodesettings.Sources) {
	t.Helper()
	cfg, sources, err := ReadWithStored(c, func(string) ([]byte, error) { return json.Marshal(nodesettings.Stored{Values: stored}) })
	if err != nil {
		t.Fatal(err)
	}
	return cfg.API, sources
}

const anonymousReads = "--secrets /dev/null --authenticate-http-readonly off"

func TestOnlyPossibleVotersOfSecuredClustersOpenTheirAPI(t *testing.T) {
	current := identity.InitConfig{Secured: true}
	adopted := profile.Values{"api": {Text: config.OpenAPI, Profile: profile.Defaults}}
	opened, closed := profile.Values{"api": {Text: config.OpenAPI, Profile: "p"}}, profile.Values{"api": {Text: config.LocalAPI, Profile: "p"}}
	for name, tc := range map[string]struct {
		cluster     identity.InitConfig
		role, flags string
		stored      profile.Values
		open        bool
	}{
		"voter":                 {cluster: current, open: true},
		"specific mesh address": {cluster: current, flags: "--listen 192.0.2.1", open: true},
		"loopback mesh":         {cluster: current, flags: "--listen ::1"},
		"worker":                {cluster: current, role: "worker"},
		"gateway":               {cluster: current, role: "gateway"},
		"worker by its setting": {cluster: current, flags: "--role worker"},
		"anonymous reads":       {cluster: current, flags: anonymousReads},
		"unsecured":             {cluster: identity.InitConfig{}},
		"adopted on a worker":   {cluster: current, role: "worker", stored: adopted},
		"adopted but unsecured": {cluster: identity.InitConfig{}, stored: adopted},
		"opened worker":         {cluster: current, role: "worker", stored: opened, open: true},
		"closed voter":          {cluster: current, stored: closed},
		"closed by its flag":    {cluster: current, flags: "--api " + config.LocalAPI, stored: opened},
	} {
		c, _ := newMember(t, tc.cluster, tc.role, tc.flags)
		want := config.LocalAPI
		if tc.open {
			want = config.OpenAPI
		}
		if got, _ := readAPI(t, c, tc.stored); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}

func TestVoterOpensItsAPIAfterTheClusterWasSecured(t *testing.T) {
	c, node := newMember(t, identity.InitConfig{}, "", "")
	if err := os.WriteFile(node.UsersFile()+".secured", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if got, _ := readAPI(t, c, nil); got != config.OpenAPI {
		t.Errorf("got %s", got)
	}
}

func TestProfileCannotOpenAnUnprotectedAPI(t *testing.T) {
	stored := profile.Values{"api": {Text: "0.0.0.0:5050", Profile: "p"}}
	for want, flags := range map[string]string{"not secured": "", "without credentials": anonymousReads} {
		c, _ := newMember(t, identity.InitConfig{Secured: flags != ""}, "", flags)
		got, sources := readAPI(t, c, stored)
		if _, err := sources.Preview(stored); got != config.LocalAPI || err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %s and the preview's error %v, want loopback and %q", got, err, want)
		}
	}
}
