package node

import (
	"testing"

	"muster/node/config"
)

// TestFlagsUseMesosNames checks that the port and the log directory are reported under their Mesos flag names, which
// tools read. It also checks that settings that may contain secrets are omitted.
func TestFlagsUseMesosNames(t *testing.T) {
	p := startCluster(t, func(c *config.Config) { c.Images.Auth = `{"auths": {"r.example": {"auth": "c2VjcmV0"}}}` })
	flags := p.flags("127.0.0.1:5050")
	for key, value := range map[string]string{"ip": "127.0.0.1", "port": "5050", "api": p.cfg.API, "quorum": "2", "offer_timeout": p.cfg.OfferTimeout.String(), "authenticate_http": "false"} {
		if flags[key] != value {
			t.Errorf("%s is %q, want %q", key, flags[key], value)
		}
	}
	if reported, there := flags["docker_config"]; there {
		t.Errorf("the flags include docker_config = %s, want it omitted because it may contain secrets", reported)
	}
}

func TestFlagsRedactCredentialsInURLs(t *testing.T) {
	p := startCluster(t, nil)
	n := &Node{cfg: p.cfg, mesh: p.mesh, auth: p.auth}
	n.cfg.Announce, n.cfg.Images.Registry = "zk://u:p/a@ss@a:1,b:2/mesos", "https://token@r.example"
	n.cfg.JoinToken = "secret"
	flags := n.flags(p.cfg.API)
	if flags["join_token"] != "" {
		t.Error("the flags include the join token")
	}
	const zk = "zk://REDACTED@a:1,b:2/mesos"
	for key, want := range map[string]string{"zk": zk, "announce": zk, "docker_registry": "https://REDACTED@r.example"} {
		if flags[key] != want {
			t.Errorf("%s is %q, want %q", key, flags[key], want)
		}
	}
}
