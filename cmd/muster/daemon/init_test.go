package daemon

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/node"
	"muster/node/config"
)

func TestLoginCommandNamesAReachableAddress(t *testing.T) {
	const pinned = " --fingerprint sha256:00"
	for _, test := range []struct {
		cfg        config.Config
		line, note string
	}{
		{config.Config{API: "127.0.0.1:5050", AdvertiseIP: "203.0.113.1"}, "https://127.0.0.1:5050" + pinned, "`api: 0.0.0.0"},
		{config.Config{API: config.OpenAPI, Listen: "203.0.113.1"}, "https://203.0.113.1:5050" + pinned, "port 5050"},
		{config.Config{API: config.OpenAPI, Listen: "10.0.0.1"}, "https://10.0.0.1:5050" + pinned, "set advertise_ip"},
		{config.Config{API: config.OpenAPI, Listen: "2001:db8::1"}, "'https://[2001:db8::1]:5050'" + pinned, "port 5050"},
		{config.Config{API: "10.0.0.1:6000", AdvertiseName: "muster.test"}, "https://muster.test:6000" + pinned, "port 6000"},
		{config.Config{API: "10.0.0.1:6000", AdvertiseIP: "203.0.113.1"}, "https://203.0.113.1:6000" + pinned, "port 6000"},
		{config.Config{API: config.OpenAPI, AdvertiseAPI: "203.0.113.2:443"}, "https://203.0.113.2:443" + pinned, "port 443"},
		{config.Config{API: config.OpenAPI, Listen: "203.0.113.1", TLSCert: "a.pem", Hostname: "hq"}, "https://hq:5050", "tls_cert"},
	} {
		line, notes := loginCommandLine(test.cfg, "sha256:00")
		if line != "muster login "+test.line || !strings.Contains(strings.Join(notes, " "), test.note) {
			t.Errorf("got %q and %q, want %q and a note with %q", line, notes, test.line, test.note)
		}
	}
}

func TestStartIsRejectedIfTheServiceCannotRunTheNode(t *testing.T) {
	for _, test := range []struct{ systemctl, variable, args, want string }{
		{"", "", "", "Repeat the command without --start, and then run `muster daemon`"},
		{"echo not booted >&2; exit 1", "", "", "not booted\nNothing was changed"},
		{"echo not-found", "", "", `"not-found"`},
		{"echo loaded", "", "--dir data", "does not get --dir"},
		{"echo loaded", "MUSTER_NAME", "", "does not get $MUSTER_NAME"},
	} {
		t.Run(test.want, func(t *testing.T) {
			dir := t.TempDir()
			t.Chdir(dir)
			t.Setenv("PATH", dir)
			if test.variable != "" {
				t.Setenv(test.variable, "value")
			}
			if test.systemctl != "" {
				if err := os.WriteFile(filepath.Join(dir, "systemctl"), []byte("#!/bin/sh\n"+test.systemctl), 0o755); err != nil {
					t.Fatal(err)
				}
			}
			c := joinCommand()
			c.SilenceErrors, c.SilenceUsage = true, true
			c.SetArgs(strings.Fields("--start token " + test.args))
			if err := c.ExecuteContext(t.Context()); err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("got %v", err)
			}
		})
	}
}

func TestInitPrintsALoginThatMatchesTheListener(t *testing.T) {
	for flags, want := range map[string]string{
		"--advertise-ip 203.0.113.1":                      "login https://203.0.113.1:5050",
		"--advertise-ip 203.0.113.1 --api 127.0.0.1:5050": "works only on this machine",
		"--listen 127.0.0.1":                              "works only on this machine",
	} {
		out, c := &strings.Builder{}, initCommand()
		c.SetOut(out)
		c.SetArgs(append(strings.Fields(flags), "--admin", "alice", "--dir", t.TempDir()))
		if err := c.ExecuteContext(t.Context()); err != nil || !strings.Contains(out.String(), want) {
			t.Errorf("%s: got %v, want %q in:\n%s", flags, err, want, out)
		}
	}
}

func TestInitWithoutStartPrintsCommandsForSudo(t *testing.T) {
	t.Setenv("SUDO_USER", "alice")
	dir, out, c := t.TempDir(), &strings.Builder{}, initCommand()
	c.SetOut(out)
	c.SetArgs([]string{"--admin", "alice", "--dir", dir})
	if err := c.ExecuteContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"sudo muster daemon --dir=", "sudo muster join muster2-", "  muster login "} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is not in:\n%s", want, out)
		}
	}
}

func TestInitSecuresTheClusterUnlessRefused(t *testing.T) {
	for flags, want := range map[string]string{
		"":                         "secured, admin",
		"--admin alice":            "secured, alice",
		"--insecure":               "not secured, ",
		"--insecure --admin alice": "no cluster",
		"--admin=":                 "no cluster",
	} {
		dir, out, c := t.TempDir(), &bytes.Buffer{}, initCommand()
		c.SilenceErrors, c.SilenceUsage = true, true
		c.SetOut(out)
		c.SetArgs(append(strings.Fields(flags), "--dir", dir, "-o", "json"))
		initErr := c.ExecuteContext(t.Context())

		got := "no cluster"
		if member, err := node.Membership(config.Config{Dir: dir}); err == nil {
			var created createdCluster
			if err := json.Unmarshal(out.Bytes(), &created); err != nil {
				t.Fatal(err)
			}
			got = map[bool]string{true: "secured, ", false: "not secured, "}[member.Secured] + created.Admin
		}
		if got != want || (initErr != nil) != (want == "no cluster") {
			t.Errorf("%q: got %q and the error %v, want %q", flags, got, initErr, want)
		}
	}
}
