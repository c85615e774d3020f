package network

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"

	"muster/deploy/e2e"
)

// writeCertificateSecret returns the path of a file with a new key and its certificate, and that certificate.
func writeCertificateSecret(t *testing.T, host string) (path string, certificate []byte) {
	base := filepath.Join(t.TempDir(), "tls")
	certificate = e2e.WriteSelfSigned(t, base, host)
	key, err := os.ReadFile(base + ".key")
	if err := errors.Join(err, os.WriteFile(base+".pem", append(key, certificate...), 0o600)); err != nil {
		t.Fatal(err)
	}
	return base + ".pem", certificate
}

func writePasswordSecret(t *testing.T, user, password string) string {
	path := filepath.Join(t.TempDir(), "htpasswd")
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
	if err := errors.Join(err, os.WriteFile(path, fmt.Appendf(nil, "%s:%s\n", user, hash), 0o600)); err != nil {
		t.Fatal(err)
	}
	return path
}

// A certificate is replaced under load, bad values leave the route as it is, and it works without the daemons. The
// ingress node is not the leader.
func TestRouteTakesCertificateAndPasswordsFromSecrets_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	all := e2e.StartReachableMachines(t, nil, []string{"--ingress"})
	admin, ingress := all[0], all[1]
	rejected := func(want string, args ...string) {
		t.Helper()
		if out, err := admin.TryCLI(args...); err == nil || !strings.Contains(fmt.Sprint(string(out), err), want) {
			t.Errorf("%s: got %s, %v; want %q", args, out, err, want)
		}
	}
	service := func(host string) string {
		return echoService(t, "v1", `instances: 1, expose: [{host: shop.corp.lan},
  {host: `+host+`, certificateSecret: /shop/tls, passwordSecret: /shop/users}]`)
	}

	first, firstRoot := writeCertificateSecret(t, "own.test")
	second, secondRoot := writeCertificateSecret(t, "own.test")
	admin.CLI("secret", "set", "/shop/tls", "--from-file", first)
	admin.CLI("secret", "set", "/shop/users", "--from-file", writePasswordSecret(t, "alice", "one"))
	admin.CLI("service", "run", service("own.test"))
	const url = "https://alice:one@own.test"
	e2e.AwaitBody(t, e2e.IngressClient(t, ingress, firstRoot), url, "v1")
	tasks := listTaskIDs(t, admin)

	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	for _, reconnects := range []bool{false, true} {
		c := e2e.IngressClient(t, ingress, slices.Concat(firstRoot, secondRoot))
		c.Transport.(*http.Transport).DisableKeepAlives = reconnects
		clients.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
				if got := e2e.BodyOrError(c.Get(url)); got != "v1" {
					t.Errorf("a request has failed: %s", got)
					return
				}
			}
		})
	}
	rejected("/expose(1)/certificateSecret", "service", "run", service("other.test"))
	rejected("no certificate", "secret", "set", "/shop/tls", "--from-file", writePasswordSecret(t, "a", "b"))
	rejected("line 1", "secret", "set", "/shop/users", "--from-file", first)
	rejected("in use by service /shop/web", "secret", "rm", "/shop/tls")
	admin.CLI("secret", "set", "/shop/tls", "--from-file", second)
	c := e2e.IngressClient(t, ingress, secondRoot)
	e2e.AwaitBody(t, c, url, "v1")

	e2e.Await(t, "the status to name the missing domain", func() bool {
		out, _ := admin.TryCLI("status") // fails because of the problem
		return strings.Contains(strings.Join(strings.Fields(string(out)), " "), "ca domain add shop.corp.lan")
	})
	admin.CLI("cluster", "ca", "domain", "add", "corp.lan")
	ingressRoot := admin.CLI("cluster", "ca", "export", "--ingress")
	e2e.AwaitBody(t, e2e.IngressClient(t, ingress, ingressRoot), "https://shop.corp.lan", "v1")
	trustsCluster := e2e.IngressClient(t, ingress, admin.CLI("cluster", "ca", "export"))
	if got := e2e.BodyOrError(trustsCluster.Get("https://shop.corp.lan")); !strings.Contains(got, "unknown authority") {
		t.Errorf("a client that trusts only the cluster CA got %q", got)
	}
	stop()
	clients.Wait()

	admin.CLI("secret", "set", "/shop/users", "--from-file", writePasswordSecret(t, "alice", "two"))
	e2e.Await(t, "the old password to be rejected", func() bool {
		return strings.HasPrefix(e2e.BodyOrError(c.Get(url)), "401")
	})
	if now := listTaskIDs(t, admin); !slices.Equal(now, tasks) {
		t.Errorf("the tasks have changed from %q to %q", tasks, now)
	}
	var saved struct{ Registry []byte }
	e2e.ParseJSON(t, []byte(admin.HTTPGet("/muster/v1/registry")), &saved)
	if bytes.Contains(saved.Registry, []byte("alice:$2")) || !bytes.Contains(saved.Registry, []byte(`"corp.lan"`)) {
		t.Error("a snapshot must contain the domains of the ingress CA, but no password file")
	}

	for _, m := range all {
		m.Node.Kill()
	}
	e2e.AwaitBody(t, e2e.IngressClient(t, ingress, secondRoot), "https://alice:two@own.test", "v1")
}

func listTaskIDs(t *testing.T, m *e2e.Machine) (ids []string) {
	var list struct{ Tasks []struct{ ID string } }
	e2e.ParseJSON(t, []byte(m.HTTPGet("/v2/tasks")), &list)
	for _, task := range list.Tasks {
		ids = append(ids, task.ID)
	}
	return ids
}
