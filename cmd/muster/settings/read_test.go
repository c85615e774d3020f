package settings

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"muster/node/config"
)

// read returns the settings that a daemon would get from the named configuration file and the given flags.
func read(t *testing.T, name, text string, flags ...string) (config.Config, string, error) {
	t.Helper()
	t.Chdir(t.TempDir())
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	printed := &strings.Builder{}
	c := &cobra.Command{Use: "daemon"}
	c.SetErr(printed)
	AddAllFlags(c)
	if err := c.ParseFlags(append(flags, "--config", name)); err != nil {
		return config.Config{}, "", err
	}
	cfg, err := Read(c)
	return cfg, printed.String(), err
}

func TestFlagsOverrideEnvironmentOverridesFile(t *testing.T) {
	t.Setenv("MUSTER_ZONE", "of the variable")
	t.Setenv("MUSTER_REGION", "of the variable")
	t.Setenv("MUSTER_ROLES", "") // an empty variable counts as unset
	cfg, printed, err := read(t, "muster.yaml", "name: of the file\nzone: of the file\nregion: of the file\nroles: web\n", "--region", "of the flag", "--no-mdns")
	if err != nil || printed != "" {
		t.Fatal(err, printed)
	}
	if cfg.Name != "of the file" || cfg.Zone != "of the variable" || cfg.Region != "of the flag" || cfg.Roles != "web" || !cfg.NoMDNS || cfg.OfferTimeout != 5*time.Minute {
		t.Errorf("%+v", cfg)
	}
}

func TestReadAcceptsCommonFileFormats(t *testing.T) {
	for name, text := range map[string]string{
		"muster.yaml": "mesh_port: 5056\nroles: [web, db]\n", "muster.conf": "mesh_port: 5056\nroles: web,db\n", "muster.YAML": "\uFEFFMesh_Port: 5056\nroles: web,db\n",
		"muster.json": "\uFEFF{\n\t\"mesh_port\": 5056,\n\t\"roles\": [\"web\", \"db\"]\n}", "muster.toml": "mesh_port = 5056\nroles = [\"web\", \"db\"]\n",
	} {
		if cfg, _, err := read(t, name, text); err != nil || cfg.MeshPort != 5056 || cfg.Roles != "web,db" {
			t.Errorf("%s: %d, %q, %v", name, cfg.MeshPort, cfg.Roles, err)
		}
	}
}

func TestInvalidValuesAreRejectedWithAnExample(t *testing.T) {
	for text, want := range map[string]string{
		"offer_timeout: 300":     `offer_timeout: "300" in muster.yaml: a duration needs a unit, such as 300s`,
		"fetcher_cache_size: 64": `fetcher_cache_size: "64" in muster.yaml: a size needs a unit, such as 64MB`,
		"no_mdns: perhaps":       `no_mdns: "perhaps" in muster.yaml: expected yes or no`,
		"offer_timeuot: 5m":      `muster.yaml:1: unknown setting "offer_timeuot"; did you mean "offer_timeout"?`,
		"zone: a\ncolour: red":   "muster.yaml:2: unknown setting \"colour\"; see `muster daemon --help` for all settings (write _ instead of - in the file)",
		"Zone: a\nzone: b":       "muster.yaml:2: zone is set twice, in different letter case",
		"zone: a\n---\nname: b":  "muster.yaml:3: the configuration file must contain only one document",
		"dir: [a, b]":            "muster.yaml:1: dir: expected a single value, such as /var/lib/muster",
		"voters: 4":              "voters: 4 must be an odd number no greater than 15",
	} {
		_, _, err := read(t, "muster.yaml", text)
		if err == nil || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%s\n got %v\nwant %s", text, err, want)
		}
	}
	if _, _, err := read(t, "muster.yaml", "", "--offer-timeout", "300"); err == nil || !strings.HasSuffix(err.Error(), "a duration needs a unit, such as 300s") {
		t.Error(err)
	}
}

func TestZeroThatSelectsDefaultIsReported(t *testing.T) {
	cfg, printed, err := read(t, "muster.yaml", "gc_delay: 0\nadvertise_port: 0\n", "--framework-qps=0")
	if err != nil || cfg.GCDelay > time.Second || cfg.FrameworkQPS != 5000 || printed != "muster: framework_qps: 0 in --framework-qps selects the default value, 5000\n" {
		t.Errorf("%v, %d, %q, %v", cfg.GCDelay, cfg.FrameworkQPS, printed, err)
	}
}

func TestSettingsKeepTheirText(t *testing.T) {
	cfg, _, err := read(t, "muster.yaml", `
name: 007
zone: 1.10
region: 2024-03-05
hostname:
roles: [010, no]
mesh_port: 05056
voters: 3.0
secrets: secrets.txt
attributes: {Rack: 0x1F, os: v22.10}
executor_environment_variables: {JAVA_Version: 1.10, umask: 0022, 80: yes}
acls: {permissive: false, run_tasks: [{principals: {values: [007]}, users: {values: [0100]}}]}
rate_limits: {limits: [{principal: 007, qps: 1.5}]}
`)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range [][2]any{
		{cfg.Name, "007"}, {cfg.Zone, "1.10"}, {cfg.Region, "2024-03-05"}, {cfg.Roles, "010,no"}, {cfg.MeshPort, 5056},
		{cfg.Voters, 3}, {cfg.Attributes, "Rack:0x1F;os:v22.10"},
		{cfg.ExecutorEnvironment, `{"80":"yes","JAVA_Version":"1.10","umask":"0022"}`},
		{cfg.ACLs, `{"permissive":false,"run_tasks":[{"principals":{"values":["007"]},"users":{"values":["0100"]}}]}`},
		{cfg.RateLimits, `{"limits":[{"principal":"007","qps":1.5}]}`},
	} {
		if c[0] != c[1] {
			t.Errorf("got %v, want %v", c[0], c[1])
		}
	}
	if _, _, err := read(t, "muster.toml", "zone = 1.10"); err == nil || !strings.Contains(err.Error(), "quotes") {
		t.Errorf("reading a TOML number as a string setting returned %v, want an error that suggests quotes", err)
	}
}

func TestReadSubsetSurvivesMistakesInOtherSettings(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("MUSTER_VOTERS", "many")
	for _, c := range []struct{ name, text string }{
		{"a.yaml", "zoen: a\ndir: /data\noffer_timeout: 300\napi: 0.0.0.0:5050"},
		{"a.yaml", "zone: [a\n\tname: b\ndir: /data # comment\n"},
		{"a.yaml", "zone: a\nzone: b\ndir: /data"},
		{"a.json", "{\n  \"zone\": \"a\" \"b\",\n  \"dir\": \"/data\",\n}"},
		{"a.toml", "zone = a\ndir = \"/data\""},
	} {
		if err := os.WriteFile(c.name, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		command := &cobra.Command{}
		command.SetErr(&strings.Builder{})
		AddFlags(command, "dir")
		if err := command.ParseFlags([]string{"--config", c.name}); err != nil {
			t.Fatal(err)
		}
		if cfg, err := ReadSubset(command, "dir"); err != nil || cfg.Dir != "/data" {
			t.Errorf("%q: got %q, %v", c.text, cfg.Dir, err)
		}
	}
}

func TestDaemonLineQuotesValues(t *testing.T) {
	c := &cobra.Command{}
	AddAllFlags(c)
	if err := c.ParseFlags([]string{"--attributes=rack:a;zone:b", "--dir=/data", "--name=it's"}); err != nil {
		t.Fatal(err)
	}
	if got, want := DaemonCommandLine(c), `muster daemon --attributes='rack:a;zone:b' --dir=/data --name='it'"'"'s'`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
