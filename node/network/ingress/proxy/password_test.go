package proxy

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/crypto/bcrypt"

	"muster/node/netmap"
	"muster/node/netmap/route"
	"muster/node/network/ingress/certs"
)

func passwordLine(t *testing.T, user, password string) string {
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	return user + ":" + string(hash) + "\n"
}

func TestPasswordProtectsRoute(t *testing.T) {
	protected := netmap.Route{Host: "a.test"}
	protected.PasswordSecret = "/shop/users"
	r := newRig(t, service(protected, serverBackend(t, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.Header["X-Forwarded-User"], r.Header["Authorization"])
	})))
	responds := func(credentials, want string) bool {
		return strings.HasPrefix(r.get("http://"+credentials+"a.test/"), want)
	}
	setFile := func(text, credentials, want string) {
		t.Helper()
		r.writeJSON(certs.PasswordsFile, map[string]string{"/shop/users": text})
		await(t, want, func() bool { return responds(credentials, want) })
	}

	if !responds("alice:one@", "503") {
		t.Error("a route without its file does not deny the request")
	}
	setFile(passwordLine(t, "alice", "one")+passwordLine(t, "bob", "two"), "alice:one@", "200 [alice] []")
	for _, credentials := range []string{"", "alice:two@", "alice:@", "bob:one@", "eve:one@", "eve:two@"} {
		if !responds(credentials, "401") {
			t.Errorf("%q was not rejected", credentials)
		}
	}
	response, err := r.client.Get("http://a.test/")
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
	if got := response.Header.Get("WWW-Authenticate"); got != `Basic realm="a.test", charset="UTF-8"` {
		t.Errorf("got the challenge %q", got)
	}

	setFile(passwordLine(t, "alice", "three"), "alice:one@", "401")
	setFile("alice:three", "alice:three@", "503")

	setFile(passwordLine(t, "alice", "four"), "alice:four@", "200")
	if err := os.Remove(filepath.Join(r.dir, certs.PasswordsFile)); err != nil {
		t.Fatal(err)
	}
	await(t, "the deleted passwords to be denied", func() bool { return responds("alice:four@", "503") })
}

func TestReadOnlyDiskDeniesOnlyRoutesWithCredentials(t *testing.T) {
	p := &Proxy{passwords: newPasswords(), isReadOnly: func(string) bool { return true }}
	p.passwords.load(map[string]string{"/users": passwordLine(t, "alice", "one")})
	for name, options := range map[string]route.Options{
		"open": {}, "password": {PasswordSecret: "/users"}, "login": {Login: "/shop"},
	} {
		response, request := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil)
		request.SetBasicAuth("alice", "one")
		x := &exchange{ResponseWriter: response, request: request, route: &pool{}}
		x.route.Options = options
		admitted := p.authenticate(x)
		if admitted != (name == "open") || (!admitted && response.Code != http.StatusServiceUnavailable) {
			t.Errorf("%s: got %v and the status %d", name, admitted, response.Code)
		}
	}
}

// slowPasswords has the files /a and /b. Each check takes a second, and its password is appended to checked.
func slowPasswords(t *testing.T) (_ *passwords, files map[string]string, checked *[]string) {
	p, checked := newPasswords(), new([]string)
	p.workers = make(queue, 1)
	p.compare = func(hash, password []byte) error {
		*checked = append(*checked, string(password))
		time.Sleep(time.Second)
		return bcrypt.CompareHashAndPassword(hash, password)
	}
	files = map[string]string{"/a": passwordLine(t, "alice", "right"), "/b": passwordLine(t, "alice", "other")}
	p.load(files)
	return p, files, checked
}

func TestAcceptedPasswordIsCheckedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, files, checked := slowPasswords(t)
		for range 2 {
			var requests sync.WaitGroup
			for range 50 {
				requests.Go(func() {
					if ok, err := p.check(t.Context(), (*p.files.Load())["/a"], netip.Addr{}, "alice", "right"); !ok {
						t.Errorf("the password was rejected: %v", err)
					}
				})
			}
			requests.Wait()
			files["/a"] += passwordLine(t, "bob", "new")
			p.load(files)
			files["/a"], _, _ = strings.Cut(files["/a"], "bob")
		}
		if len(*checked) != 1 {
			t.Errorf("bcrypt ran %d times", len(*checked))
		}
	})
}

func TestFloodOfPasswordsDelaysOthersOnlyByTheirTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _, checked := slowPasswords(t)
		a, b := (*p.files.Load())["/a"], (*p.files.Load())["/b"]
		flooder := netip.MustParseAddr("192.0.2.1")
		other := flooder
		for p.queueOf(other) == p.queueOf(flooder) {
			other = other.Next()
		}

		var requests sync.WaitGroup
		for range 100 {
			requests.Go(func() {
				if ok, _ := p.check(t.Context(), a, flooder, "eve", "guess"); ok {
					t.Error("a guess was accepted")
				}
			})
		}
		synctest.Wait()
		requests.Go(func() { _, _ = p.check(t.Context(), a, other, "alice", "right") })
		requests.Go(func() { _, _ = p.check(t.Context(), b, flooder, "alice", "other") })
		requests.Wait()

		if first := (*checked)[:3]; !slices.Contains(first, "right") || !slices.Contains(first, "other") {
			t.Errorf("another client and another file had to wait for the flood: %q", *checked)
		}
		if len(*checked) > 20 { // the others have timed out
			t.Errorf("bcrypt ran %d times", len(*checked))
		}
	})
}

func TestIPv6NetworkSharesOneQueue(t *testing.T) {
	p := newPasswords()
	first := netip.MustParseAddr("2001:db8::1")
	client := first
	for range 100 {
		client = client.Next()
		if p.queueOf(client) != p.queueOf(first) {
			t.Fatalf("%s and %s have different queues", first, client)
		}
	}
}
