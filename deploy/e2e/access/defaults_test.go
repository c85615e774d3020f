package access

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/node/client"
)

// TestShortestCommandsGrantTheLeast creates a cluster, adds a shop and saves data, each without a flag for safety.
func TestShortestCommandsGrantTheLeast(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	all := e2e.NewMachines(t, "cloud", "shop", "office")
	cloud := all[0]
	shop := all[1]
	office := all[2]
	var created testbed.Credentials
	e2e.ParseJSON(t, cloud.AsRoot("init", "-o", "json"), &created)
	cloud.Node.Token = created.AdminToken
	cloud.Start()
	e2e.AwaitLeader(t, all[:1])

	t.Run("a local user cannot run tasks", func(t *testing.T) {
		const content = "only for root"
		line := e2e.AsUser(e2e.Nobody, e2e.Binary, "run", "--follow", "--user", "root", "--", "echo", content)
		out, err := testbed.Output(t.Context(), cloud.Host, cloud.Host.Command(cloud.Node.Dir, line[0], line[1:]...))
		if err == nil || strings.Contains(string(out), content) || !strings.Contains(err.Error(), "muster login") {
			t.Errorf("got %q and %v, want a request to log in", out, err)
		}
	})

	t.Run("tokens admit workers", func(t *testing.T) {
		var token e2e.JoinToken
		e2e.ParseJSON(t, cloud.AsRoot("token", "create", "--pool", "shops", "-o", "json"), &token)
		var byAPI e2e.JoinToken
		api := cloud.Node.ClientAt(cloud.Node.API(), client.JSON)
		e2e.NoError(t, api.SendJSON(t.Context(), "POST", "/muster/v1/tokens", struct{}{}, &byAPI))
		if byAPI.Role != "worker" {
			t.Errorf("the API created a token for the role %q", byAPI.Role)
		}

		for m, text := range map[*e2e.Machine]string{shop: token.Token, office: created.Token} {
			var joined struct{ Role string }
			e2e.ParseJSON(t, m.AsRoot("join", text, "-o", "json"), &joined)
			if joined.Role != "worker" {
				t.Errorf("%s got a certificate for the role %q", m.Name, joined.Role)
			}
		}
		shop.Node.Token = created.AdminToken // only for the test's own requests
		shop.Start()
		e2e.AwaitLeader(t, all[:2])
		for _, command := range []string{"user add eve --role admin", "secret key export " + t.TempDir() + "/key"} {
			if out, err := shop.TryAsRoot(strings.Fields(command)...); err == nil {
				t.Errorf("the shop's root ran %s: %s", command, out)
			}
		}
	})

	t.Run("a snapshot needs a key", func(t *testing.T) {
		file, key := filepath.Join(t.TempDir(), "snapshot"), filepath.Join(t.TempDir(), "key")
		_, err := cloud.TryAsRoot("cluster", "snapshot", "save", file)
		if _, statErr := os.Stat(file); err == nil || statErr == nil {
			t.Fatalf("a snapshot was saved without a key (%v)", err)
		}
		cloud.AsRoot("cluster", "snapshot", "key", key)
		cloud.AsRoot("cluster", "snapshot", "save", file, "--key", key)
		saved, err := os.ReadFile(file)
		if err != nil || !strings.HasPrefix(string(saved), "age-encryption.org/") {
			t.Errorf("the snapshot begins with %.30q (%v)", saved, err)
		}
	})

	t.Run("backups to S3 need a key", func(t *testing.T) {
		const backup = `backup: {schedule: "0 3 * * *", to: "s3://backups", secret: s3}`
		for command, text := range map[string]string{
			"service run": `{id: /shop/db, cmd: sleep 999, ` + backup + `,
				container: {volumes: [{containerPath: data, mode: RW, groupVolume: data}]}}`,
			"compose up -d -f": `{name: shop, services: {db: {image: busybox, restart: always, volumes: ["data:/data"]}},
				volumes: {data: {x-muster: {` + backup + `}}}}`,
		} {
			file := filepath.Join(t.TempDir(), "file.yaml")
			e2e.NoError(t, os.WriteFile(file, []byte(strings.ReplaceAll(text, "\t", " ")), 0o600))
			_, err := cloud.TryAsRoot(append(strings.Fields(command), file)...)
			if err == nil || !strings.Contains(err.Error(), "backup.unencrypted") {
				t.Errorf("%s: got %v, want a rejection that names backup.unencrypted", command, err)
			}
		}
		if out := cloud.AsRoot("service", "list"); strings.Contains(string(out), "/shop") {
			t.Errorf("a service was deployed: %s", out)
		}
	})
}
