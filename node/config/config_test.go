package config

import (
	"errors"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/telemetry/estimate"
)

// A new machine has no copy of the users yet, but must be able to join or restore with the settings of the others.
func TestPublicAPIRequiresCredentials(t *testing.T) {
	for _, c := range []Config{{API: "0.0.0.0:5050"}, {AgentAPI: "[::]:5051"}, {API: "192.0.2.1:5050"}, {}} {
		c.Dir = t.TempDir()
		if got, err := c.WithDefaults(); err != nil || got.RequireAuth != (c.API+c.AgentAPI != "") {
			t.Errorf("api %q, agent_api %q: got require_auth %t, %v", c.API, c.AgentAPI, got.RequireAuth, err)
		}
	}
}

func TestDefaultsRejectInvalidSettings(t *testing.T) {
	for name, c := range map[string]Config{
		"an API without port":                   {API: "127.0.0.1"},
		"an even number of voters":              {Voters: 4},
		"invalid mesh port":                     {MeshPort: 65536},
		"host name as listen address":           {Listen: "localhost"},
		"unknown cluster network mode":          {ClusterNetwork: ClusterNetwork{NetworkMode: "yes"}},
		"IPv6 cluster network range":            {ClusterNetwork: ClusterNetwork{NetworkRange: "fd00::/16"}},
		"narrow cluster network range":          {ClusterNetwork: ClusterNetwork{NetworkRange: "10.64.0.0/24"}},
		"cluster network range with host bits":  {ClusterNetwork: ClusterNetwork{NetworkRange: "10.64.0.1/12"}},
		"loopback cluster network range":        {ClusterNetwork: ClusterNetwork{NetworkRange: "127.0.0.0/8"}},
		"host name as ingress address":          {Ingress: Ingress{IngressListen: "localhost"}},
		"one port for HTTP and HTTPS":           {Ingress: Ingress{IngressHTTPPort: 443}},
		"invalid ingress port":                  {Ingress: Ingress{IngressHTTPSPort: 70000}},
		"invalid ACME contact":                  {Ingress: Ingress{ACMEEmail: "Ops <ops@example.org>"}},
		"login URL without TLS":                 {Ingress: Ingress{IngressLoginURL: "http://muster.test"}},
		"login URL with a path":                 {Ingress: Ingress{IngressLoginURL: "https://muster.test/ui"}},
		"ACME directory without TLS":            {Ingress: Ingress{ACMEDirectory: "http://ca.test/dir"}},
		"missing certificate directory":         {Ingress: Ingress{IngressNode: true, IngressCertDir: "/missing"}},
		"a negative heartbeat":                  {Heartbeat: -1},
		"a negative offer timeout":              {OfferTimeout: -1},
		"a negative interval":                   {AllocationInterval: -1},
		"negative recovery timeout":             {RecoveryTimeout: -1},
		"recovery factor above 1":               {RecoveryFactor: 1.1},
		"non-scalar minimum resources":          {MinAllocatable: "cpus:0.01|ports:[1-2]"},
		"zero weight":                           {Weights: "web=2,db=0"},
		"a weight without a role":               {Weights: "=2"},
		"empty minimum resources":               {MinAllocatable: "cpus:0.01|"},
		"non-scalar split size":                 {SplitOffers: "half"},
		"negative pattern size":                 {ConstraintSize: -1},
		"negative number of ping timeouts":      {PingTimeouts: -1},
		"negative re-registration timeout":      {ReregisterTimeout: -1},
		"invalid role":                          {Roles: "web,/db"},
		"history limit too large":               {MaxCompletedTasks: 1 << 40},
		"removal rate limit without a duration": {RemovalRateLimit: "1"},
		"fraction given as a number of CPUs":    {SystemCPUs: "10%"},
		"negative number of CPUs":               {SystemCPUs: "-1"},
		"memory share above 1":                  {RevocableMem: "1.5"},
		"output limit below one page":           {Files: Files{MaxStdout: "2KB"}},
		"compressed output rotation":            {Files: Files{StderrOptions: "rotate 3 compress"}},
		"fixed estimator without an amount":     {Estimator: "fixed"},
		"fixed amount with another estimator":   {EstimateFixed: "cpus:1"},
		"invalid fixed amount":                  {Estimator: "fixed", EstimateFixed: "two"},
		"fixed amount of ports":                 {Estimator: "fixed", EstimateFixed: "cpus:1;ports:[1-2]"},
		"fixed amount reserved for a role":      {Estimator: "fixed", EstimateFixed: "cpus(web):1"},
		"invalid CPU list":                      {Isolation: Isolation{CPUs: "0,x"}},
		"misspelled cpus resource":              {Resources: "cpu:1"},
		"misspelled mem resource":               {Resources: "cpus:1;Memory:512"},
		"ports out of range":                    {Resources: "ports:[0-70000]"},
		"invalid TLS name":                      {TLSNames: "a.example.org,*.example.org"},
		"removal rate limit of zero":            {RemovalRateLimit: "0/10m"},
	} {
		if _, err := c.WithDefaults(); !errors.Is(err, ErrConfig) {
			t.Errorf("%s: Defaults() returned %v, want ErrConfig", name, err)
		}
	}
	if _, err := (Config{API: "0.0.0.0:5050", AgentAPI: "[::]:5051", Secrets: "file"}).WithDefaults(); err != nil {
		t.Error(err)
	}
}

func set(t *testing.T, c Config) Config {
	t.Helper()
	c, err := c.WithDefaults()
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// TestEveryFieldDeclaresUniqueSetting checks that every field has the tags from which the help and the manual are
// generated.
func TestEveryFieldDeclaresUniqueSetting(t *testing.T) {
	known := map[string]bool{}
	for _, s := range Settings() {
		if s.Section == "" || s.Help() == "" || known[s.Key] || strings.Trim(s.Key, "abcdefghijklmnopqrstuvwxyz0123456789_") != "" {
			t.Errorf("setting %q has section %q and help %q, want a unique lower-case key, a section and help text",
				s.Key, s.Section, s.Help())
		}
		known[s.Key] = true
	}
	fields := 0
	for _, f := range reflect.VisibleFields(reflect.TypeFor[Config]()) {
		if !f.Anonymous && f.Name != "_" && f.Name != "Version" && f.Name != "File" {
			fields++
		}
	}
	if fields != len(known) {
		t.Errorf("the config has %d fields but %d settings, want one setting per field", fields, len(known))
	}
}

// TestZeroShareIsNotDefault checks that an explicit share of 0 is distinct from the default.
func TestZeroShareIsNotDefault(t *testing.T) {
	none, err := Config{RevocableMem: "0", RevocableMargin: "0"}.OversubscriptionConfig()
	if err != nil || none.MemShare == nil || *none.MemShare != 0 || none.Margin == nil || *none.Margin != 0 {
		t.Errorf("oversubscription config = %+v, %v; want an explicit zero memory share and margin", none, err)
	}
	if unset, err := (Config{}).OversubscriptionConfig(); err != nil || unset.MemShare != nil {
		t.Errorf("default oversubscription config = %+v, %v; want the memory share unset", unset, err)
	}
}

func TestHiddenIncludesConfiguredPaths(t *testing.T) {
	c := Config{Dir: "/data", File: "/root/muster.yaml", Secrets: "/root/secrets", Auth: "file:///root/config.json"}
	want := []string{"/data", "/etc/muster", "/root/muster.yaml", "/root/secrets", "/root/config.json"}
	if got := c.HiddenPaths(); !slices.Equal(got, want) {
		t.Errorf("Hidden() = %v, want %v", got, want)
	}
	if got := (Config{Dir: "/data", Auth: ` {"auths":{}}`}).HiddenPaths(); len(got) != 2 {
		t.Errorf("Hidden() = %v, want 2 paths", got)
	}
}

func TestFetcherFollowsDiskQuotaSetting(t *testing.T) {
	for _, enforce := range []bool{false, true} {
		if c, err := set(t, Config{EnforceDisk: enforce}).FetcherConfig(); err != nil || c.Quota != enforce {
			t.Errorf("with enforce_container_disk_quota = %v, the fetcher has Quota = %v (error %v); want the same "+
				"value", enforce, c.Quota, err)
		}
	}
}

func TestWeightsAreRead(t *testing.T) {
	p, err := (Config{Weights: "web=2, db/x=0.5"}).MasterConfig()
	if err != nil || len(p.Weights) != 2 || p.Weights["web"] != 2 || p.Weights["db/x"] != 0.5 {
		t.Errorf("weights = %v, %v; want web=2 and db/x=0.5", p.Weights, err)
	}
}

func TestAdvertisedAddressIsDialable(t *testing.T) {
	if got := AdvertisedAddress("127.0.0.2:5050"); got != "127.0.0.2:5050" {
		t.Errorf("Advertised(\"127.0.0.2:5050\") = %s, want the address unchanged", got)
	}
	for _, listen := range []string{"0.0.0.0:5050", "[::]:5050"} {
		got, err := netip.ParseAddrPort(AdvertisedAddress(listen))
		if err != nil || got.Addr().IsUnspecified() || got.Port() != 5050 {
			t.Errorf("Advertised(%s) = %s (error %v), want a specific IP address with port 5050",
				listen, AdvertisedAddress(listen), err)
		}
	}
}

func TestAdvertiseAPIOverridesListenAddress(t *testing.T) {
	c := set(t, Config{AdvertiseAPI: "203.0.113.5:80"})
	if _, err := c.WithDefaults(); err != nil || c.APIAddresses()[0] != "203.0.113.5:80" || c.AdvertisedAgentAPI() != "127.0.0.1:5051" {
		t.Errorf("advertised API addresses are %s and %s (error %v), want 203.0.113.5:80 and 127.0.0.1:5051",
			c.APIAddresses()[0], c.AdvertisedAgentAPI(), err)
	}
	for _, bad := range []string{"203.0.113.5", "0.0.0.0:5050", "name:5050", "203.0.113.5:0"} {
		if _, err := (Config{AdvertiseAgentAPI: bad}).WithDefaults(); !errors.Is(err, ErrConfig) || !strings.Contains(err.Error(), "advertise_agent_api") {
			t.Errorf("Defaults() with address %s returned %v, want ErrConfig that names advertise_agent_api", bad, err)
		}
	}
}

func TestContainerEnvironmentIsValidated(t *testing.T) {
	got, err := (Config{ExecutorEnvironment: `{"JAVA_HOME":"/jdk"}`}).ContainerEnvironment()
	if err != nil || len(got) != 1 || got["JAVA_HOME"] != "/jdk" {
		t.Errorf("container environment = %v, %v; want only JAVA_HOME=/jdk", got, err)
	}
	for _, bad := range []string{"JAVA_HOME=/jdk", `{"A=B":"c"}`, `{"A":1}`} {
		if _, err := (Config{ExecutorEnvironment: bad}).WithDefaults(); !errors.Is(err, ErrConfig) || !strings.Contains(err.Error(), "executor_environment_variables") {
			t.Errorf("Defaults() with environment %s returned %v, want ErrConfig that names the setting", bad, err)
		}
	}
}

func TestRemovalRateLimits(t *testing.T) {
	for text, want := range map[string]time.Duration{"": 0, "1/10m": 10 * time.Minute, "2/10mins": 5 * time.Minute, "1/90secs": 90 * time.Second} {
		c, err := (Config{RemovalRateLimit: text}).MasterConfig()
		if err != nil || c.AgentRemovalInterval != want {
			t.Errorf("rate limit %q gives a removal interval of %s (error %v), want %s",
				text, c.AgentRemovalInterval, err, want)
		}
	}
}

func TestAgentTimeoutIsMultipleOfPingTimeout(t *testing.T) {
	c, err := set(t, Config{PingTimeouts: 2}).MasterConfig()
	if err != nil || c.AgentTimeout != 30*time.Second {
		t.Errorf("AgentTimeout = %s (error %v), want 30s", c.AgentTimeout, err)
	}
}

func TestFixedEstimatorUsesConfiguredResources(t *testing.T) {
	l, err := (Config{Estimator: "fixed", EstimateFixed: "cpus:1.5;mem:64"}).OversubscriptionConfig()
	if want := (estimate.Amounts{estimate.CPU: 1.5, estimate.Mem: 64 << 20}); err != nil || l.Estimate.Fixed != want {
		t.Errorf("%v, %v, want %v", l.Estimate.Fixed, err, want)
	}
}
