package cluster

import (
	"crypto/sha256"
	"encoding/base32"
	"os"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

func TestInvalidJoinTokensAreRejected(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 1)
	d := c.Nodes[0]
	token := field(t, d.CLI("init", "--dir", t.TempDir(), "--listen", d.IP, "-o", "json"), "token") // another cluster's token that points to this node's address
	join := func(token, want string) {
		t.Helper()
		dir := t.TempDir()
		_, err := e2e.TryCLI("join", token, "--dir", dir, "--no-mdns")
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("join: %v, want %q", err, want)
		}
		if _, err := e2e.TryCLI("daemon", "--dir", dir, "--listen", "127.0.0.1"); err == nil || !strings.Contains(err.Error(), "does not belong to a cluster yet") {
			t.Errorf("a daemon that was not admitted returned %v, want an error that it belongs to no cluster", err)
		}
	}
	join("nonsense", "join token")
	join(token[:len(token)-3], "damaged or incomplete")
	join(token, "another cluster")
	own := c.Token
	join(tampered(t, own), "revoked or used up, or belongs to another cluster")
	if log := logged(d); !strings.Contains(log, "revoked or used up") {
		t.Errorf("the daemon did not log that the token was rejected: %s", log)
	}

	_, err := e2e.TryCLI("daemon", "--dir", d.Dir, "--listen", d.IP, "--api", d.IP+":6050", "--agent-api", d.IP+":6051", "--mesh-port", "6055")
	if err == nil || !strings.Contains(err.Error(), "a daemon is already running in "+d.Dir) {
		t.Errorf("second daemon in the same directory: got %v, want an error", err)
	}
	for _, args := range [][]string{{"init", "--dir", d.Dir, "--listen", d.IP}, {"join", own, "--dir", d.Dir}} {
		if _, err := e2e.TryCLI(args...); err == nil || !strings.Contains(err.Error(), "is already a member of a cluster") {
			t.Errorf("repeating %s: got %v, want an already-a-member error", args[0], err)
		}
	}
	if _, err := e2e.TryCLI("node", "purge", "--dir", d.Dir); err == nil || !strings.Contains(err.Error(), "already running") {
		t.Errorf("purge while the daemon runs: got %v, want an error", err)
	}
	if m, err := d.Members(t.Context()); err != nil || len(m.Nodes) != 1 {
		t.Errorf("members: %+v %v", m, err)
	}
}

// tampered returns the token with a different secret and a valid checksum.
func tampered(t *testing.T, token string) string {
	t.Helper()
	const prefix, digest, checksum = "muster2-", 32, 4
	coding := base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)
	raw, err := coding.DecodeString(strings.TrimPrefix(token, prefix))
	if err != nil {
		t.Fatal(err)
	}
	raw = raw[:len(raw)-checksum]
	raw[digest] ^= 1
	sum := sha256.Sum256(raw)
	return prefix + coding.EncodeToString(append(raw, sum[:checksum]...))
}

func field(t *testing.T, object []byte, name string) string {
	t.Helper()
	fields := map[string]string{}
	e2e.ParseJSON(t, object, &fields)
	return fields[name]
}

func logged(d *e2e.Node) string {
	d.T.Helper()
	text, err := os.ReadFile(d.Log)
	if err != nil {
		d.T.Fatal(err)
	}
	return string(text)
}

// A service manager starts the daemon without the flags that init and join were given.
func TestDaemonUsesFlagsOfInitAndJoin(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	e2e.CreateInternet(t)
	dir := t.TempDir()
	first, second := e2e.NewMachine(t, dir, "first", "198.18.0.1"), e2e.NewMachine(t, dir, "second", "198.18.0.2")
	founded := first.InitCluster("--mesh-port", "6000")
	first.Start()
	second.AsRoot("join", founded.Token, "--no-mdns", "--zone", "north", "--attributes", "rack:top-shelf")
	second.Start()
	e2e.Await(t, "the zone and the attribute", func() bool {
		return strings.Contains(first.RunWithInput("", "status"), "north") &&
			strings.Contains(first.RunWithInput("", "node", "list", "-o", "json"), "top-shelf")
	})
}
