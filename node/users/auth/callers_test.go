package auth

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/node/users"
)

func TestCredentialsFileIsParsed(t *testing.T) {
	for name, c := range map[string]struct {
		text  string
		wrong string // expected in the error; "" means no error
	}{
		"pairs, blanks and comments": {"# who\n\n  a\t s1  \nb s2\r\n", ""},
		"nobody":                     {"# nobody\n", "no credentials found"},
		"no secret":                  {"a s1\nb\n", "credentials: line 2: expected a principal and its secret"},
		"too much":                   {"a s1 x\n", "line 1"},
		"twice":                      {"a s1\na s2\n", `credentials: line 2: principal "a" is listed twice`},
		"a colon":                    {"a:b s\n", "must not contain a colon"},
		"a hash":                     {"a sha256:e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855\nb s2\n", ""},
		"half a hash":                {"a sha256:e3b0c44298fc1c149afbf4c8996fb924\n", "credentials: line 1: expecting 64 hexadecimal digits"},
		"Mesos's JSON":               {"\uFEFF" + `{"credentials":[{"principal":"marathon","secret":"m s"},{"principal":"ops","secret":"o"}]}`, ""},
		"no secret in it":            {`{"credentials":[{"principal":"a"}]}`, "credentials[0]: expecting a principal and its secret"},
		"other JSON":                 {`{"principals":[]}`, `expecting JSON as {"credentials"`},
		"a table header":             {"principal secret\nops s3cret\n", "line 1: this looks like a table header"},
		"a hash in capitals":         {"a SHA256:41242B9FAE56FAD4E6E77DFE33CB18D1C3FC583F988CF25EF9F2D9BE0D440BBB\nb s2\n", ""},
		"an htpasswd hash":           {"a $2y$05$x\n", `the secret of "a" uses an unsupported hash`},
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "secrets")
			if err := os.WriteFile(file, []byte(c.text), 0o600); err != nil {
				t.Fatal(err)
			}
			b, err := LoadCredentials(file)
			if c.wrong == "" {
				if err != nil || len(b.digests) != 2 {
					t.Fatal(b, err)
				}
				return
			}
			if !errors.Is(err, ErrCredentials) || !strings.Contains(err.Error(), c.wrong) || !strings.Contains(err.Error(), file) {
				t.Fatal(err)
			}
		})
	}
	if _, err := LoadCredentials("/nonexistent"); !errors.Is(err, os.ErrNotExist) {
		t.Fatal(err)
	}
}

func TestAuthenticate(t *testing.T) {
	const sumOfS3 = "sha256:41242b9fae56fad4e6e77dfe33cb18d1c3fc583f988cf25ef9f2d9be0d440bbb"
	b, err := read([]byte("a s1\nb s2:with:colons\nh " + sumOfS3 + "\nu SHA256:" + strings.ToUpper(sumOfS3[7:]) + "\n"))
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		user, secret string
		header       string
		ok           bool
	}{
		"right":                        {"a", "s1", "", true},
		"colons":                       {"b", "s2:with:colons", "", true},
		"secret of a hashed entry":     {"h", "s3", "", true},
		"secret of an upper-case hash": {"u", "s3", "", true},
		"the hash itself":              {"h", sumOfS3, "", false},
		"another's secret":             {"a", "s2:with:colons", "", false},
		"a prefix of it":               {"a", "s", "", false},
		"nobody known":                 {"c", "s1", "", false},
		"empty credentials":            {"", "", "Basic Og==", false},
		"none":                         {"", "", "", false},
		"another scheme":               {"", "", "Bearer YTpzMQ==", false},
		"no base64":                    {"", "", "Basic !!", false},
	} {
		t.Run(name, func(t *testing.T) {
			r := httptest.NewRequest("GET", "/", nil)
			if c.header != "" {
				r.Header.Set("Authorization", c.header)
			} else if c.user != "" {
				r.SetBasicAuth(c.user, c.secret)
			}
			who, ok := b.Authenticate(r)
			if ok != c.ok || ok && who != c.user || !ok && who != "" {
				t.Fatalf("authentication returned user %q, ok = %t; want %q, %t", who, ok, c.user, c.ok)
			}
		})
	}
}

func TestExceptedPathIsOpenOnlyToTrustedMembersWithoutUsers(t *testing.T) {
	for _, difference := range []string{"", "path", "local", "untrusted", "required", "secured"} {
		c := &Authenticator{
			Users:    users.Open(filepath.Join(t.TempDir(), "users"), slog.New(slog.DiscardHandler)),
			Required: difference == "required", TrustsRootOf: func(string) bool { return difference != "untrusted" },
		}
		c.RequireExceptFor("/repair")
		path, local := "/repair", net.Addr(&net.UnixAddr{})
		switch difference {
		case "path":
			path = "/shell"
		case "local":
			local = &net.TCPAddr{}
		case "secured":
			c.Users.MarkSecured()
		}
		ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, local)
		_, err := c.Authenticate(httptest.NewRequestWithContext(ctx, "POST", path, nil))
		if !c.Enabled() || (err == nil) != (difference == "") {
			t.Errorf("%q: enabled %t, error %v", difference, c.Enabled(), err)
		}
	}
}
