package e2e

import (
	"crypto/sha256"
	"encoding/base32"
	"os"
	"strings"
	"testing"

	"muster/isolate/isolatetest"
)

func TestInvalidJoinTokensAreRejected(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	d := c.nodes[0]
	token := field(t, d.muster("init", "--dir", t.TempDir(), "--listen", d.IP, "-o", "json"), "token") // another cluster's token that points to this node's address
	join := func(token, want string) {
		t.Helper()
		dir := t.TempDir()
		_, err := command("join", token, "--dir", dir, "--no-mdns")
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("join: %v, want %q", err, want)
		}
		if _, err := command("daemon", "--dir", dir, "--listen", "127.0.0.1"); err == nil || !strings.Contains(err.Error(), "does not belong to a cluster yet") {
			t.Errorf("a daemon that was not admitted returned %v, want an error that it belongs to no cluster", err)
		}
	}
	join("nonsense", "join token")
	join(token[:len(token)-3], "damaged or incomplete")
	join(token, "another cluster")
	own := c.Token
	join(tampered(t, own), "revoked or used up, or belongs to another cluster")
	if log := d.logged(); !strings.Contains(log, "revoked or used up") {
		t.Errorf("the daemon did not log that the token was rejected: %s", log)
	}

	_, err := command("daemon", "--dir", d.Dir, "--listen", d.IP, "--api", d.IP+":6050", "--agent-api", d.IP+":6051", "--mesh-port", "6055")
	if err == nil || !strings.Contains(err.Error(), "a daemon is already running in "+d.Dir) {
		t.Errorf("second daemon in the same directory: got %v, want an error", err)
	}
	for _, args := range [][]string{{"init", "--dir", d.Dir, "--listen", d.IP}, {"join", own, "--dir", d.Dir}} {
		if _, err := command(args...); err == nil || !strings.Contains(err.Error(), "is already a member of a cluster") {
			t.Errorf("repeating %s: got %v, want an already-a-member error", args[0], err)
		}
	}
	if _, err := command("purge", "--dir", d.Dir); err == nil || !strings.Contains(err.Error(), "already running") {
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
	parse(t, object, &fields)
	return fields[name]
}

func (d *daemon) logged() string {
	d.t.Helper()
	text, err := os.ReadFile(d.Log)
	if err != nil {
		d.t.Fatal(err)
	}
	return string(text)
}

// A service manager starts the daemon without the flags that init and join were given.
func TestDaemonUsesFlagsOfInitAndJoin(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	wan(t)
	dir := t.TempDir()
	first, second := newMachine(t, dir, "first", "198.18.0.1"), newMachine(t, dir, "second", "198.18.0.2")
	var founded struct{ Token string }
	parse(t, first.runLocal("init", "--mesh-port", "6000", "-o", "json"), &founded)
	first.begin()
	second.runLocal("join", founded.Token, "--no-mdns", "--zone", "north", "--attributes", "rack:top-shelf")
	second.begin()
	await(t, "the zone and the attribute", func() bool {
		return strings.Contains(first.runWithInput("", "node", "status"), "north") &&
			strings.Contains(first.runWithInput("", "node", "agents", "-o", "json"), "top-shelf")
	})
}
