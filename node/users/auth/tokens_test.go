package auth

import (
	"encoding/base64"
	"errors"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

const key = "0123456789abcdef0123456789abcdef"

func tokens(t *testing.T, file string) *Tokens {
	t.Helper()
	name := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(name, []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := TokensFromFile(name, "muster")
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func sign(t *testing.T, method jwt.SigningMethod, key any, header string, claims jwt.MapClaims) string {
	t.Helper()
	token := jwt.NewWithClaims(method, claims)
	if header != "" {
		token.Header[header] = []string{"x"}
	}
	text, err := token.SignedString(key)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func TestOnlyValidSignedTokensAreAccepted(t *testing.T) {
	callers := Authenticator{Credentials: &Basic{}, Tokens: tokens(t, key+"\n")}
	ops := jwt.MapClaims{"sub": "ops", "exp": time.Now().Add(time.Hour).Unix(), "team": "a"}
	good := sign(t, jwt.SigningMethodHS256, []byte(key), "", ops)
	parts := strings.Split(good, ".")
	forged := parts[0] + "." + base64.RawURLEncoding.EncodeToString([]byte(`{"sub":"root"}`)) + "." + parts[2]
	with := func(name string, value any) string {
		return sign(t, jwt.SigningMethodHS256, []byte(key), "", jwt.MapClaims{"sub": "ops", name: value})
	}
	for name, c := range map[string]struct{ token, who, wrong string }{
		"our audience":                     {with("aud", []string{"billing", "muster"}), "ops", ""},
		"another audience":                 {with("aud", "billing"), "", `is ["billing"] and does not include "muster"`},
		"empty audience":                   {with("aud", []string{}), "", "does not include"},
		"upper-case claim":                 {sign(t, jwt.SigningMethodHS256, []byte(key), "", jwt.MapClaims{"SUB": "ops"}), "", "does not name a principal"},
		"issuer's clock ahead":             {with("nbf", time.Now().Add(30*time.Second).Unix()), "ops", ""},
		"just expired":                     {with("exp", time.Now().Add(-2*time.Second).Unix()), "", "it expired"},
		"right":                            {good, "ops", ""},
		"key with the file's exact bytes":  {sign(t, jwt.SigningMethodHS256, []byte(key+"\n"), "", ops), "ops", ""},
		"without an expiry":                {sign(t, jwt.SigningMethodHS256, []byte(key), "", jwt.MapClaims{"sub": "ops"}), "ops", ""},
		"expired":                          {sign(t, jwt.SigningMethodHS256, []byte(key), "", jwt.MapClaims{"sub": "ops", "exp": 1700000000}), "", "it expired at 2023-11-14T22:13:20Z"},
		"a non-numeric expiry":             {sign(t, jwt.SigningMethodHS256, []byte(key), "", jwt.MapClaims{"sub": "ops", "exp": "never"}), "", "not a JSON Web Token"},
		"not yet":                          {sign(t, jwt.SigningMethodHS256, []byte(key), "", jwt.MapClaims{"sub": "ops", "nbf": time.Now().Add(time.Hour).Unix()}), "", "not valid yet"},
		"another key":                      {sign(t, jwt.SigningMethodHS256, []byte(strings.ToUpper(key)), "", ops), "", "not signed with HS256 and the key"},
		"another algorithm":                {sign(t, jwt.SigningMethodHS512, []byte(key), "", ops), "", "not signed with HS256"},
		"none":                             {sign(t, jwt.SigningMethodNone, jwt.UnsafeAllowNoneSignatureType, "", ops), "", "not signed with HS256"},
		"none, with a signature":           {base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`)) + "." + parts[1] + "." + parts[2], "", "not signed with HS256"},
		"forged":                           {forged, "", "not signed with HS256"},
		"cut":                              {parts[0] + "." + parts[1], "", "not a JSON Web Token"},
		"critical header":                  {sign(t, jwt.SigningMethodHS256, []byte(key), "crit", ops), "", "'crit'"},
		"nobody's":                         {sign(t, jwt.SigningMethodHS256, []byte(key), "", jwt.MapClaims{"team": "a"}), "", "its 'sub' claim does not name a principal"},
		"a Mesos-style executor token":     {sign(t, jwt.SigningMethodHS256, []byte(key), "", jwt.MapClaims{"fid": "f", "eid": "e", "cid": "c"}), "", "an executor's"},
		"an executor token with a subject": {sign(t, jwt.SigningMethodHS256, []byte(key), "", jwt.MapClaims{"fid": "f", "eid": "e", "cid": "c", "sub": "ops"}), "", "an executor's"},
		"not a token":                      {"", "", "not a JSON Web Token"},
	} {
		r := httptest.NewRequest("GET", "/", nil)
		r.Header.Set("Authorization", "Bearer "+c.token)
		who, err := callers.Authenticate(r)
		if who != c.who || (err == nil) != (c.wrong == "") || err != nil && (!errors.Is(err, ErrToken) || !strings.Contains(err.Error(), c.wrong)) {
			t.Errorf("%s: verifying the token returned user %q and error %v, want %q and %q",
				name, who, err, c.who, c.wrong)
		}
	}
	callers.Tokens = nil
	r := httptest.NewRequest("GET", "/", nil)
	r.Header.Set("Authorization", "Bearer "+good)
	if who, err := callers.Authenticate(r); who != "" || !errors.Is(err, ErrUnauthenticated) {
		t.Errorf("without a key: got %q, %v, want ErrNobody", who, err)
	}
}

func TestExecutorTokensMatchMesos(t *testing.T) {
	own := tokens(t, key)
	token, err := own.Issue("f", "e", "c")
	if err != nil {
		t.Fatal(err)
	}
	if f, e, c, ok := own.ExecutorOf(token); f != "f" || e != "e" || c != "c" || !ok {
		t.Errorf("ExecutorOf() = %q, %q, %q, %t; want \"f\", \"e\", \"c\", true", f, e, c, ok)
	}
	if payload, err := base64.RawURLEncoding.DecodeString(strings.Split(token, ".")[1]); err != nil || string(payload) != `{"fid":"f","eid":"e","cid":"c"}` {
		t.Errorf("token payload = %s (error %v), want only the claims fid, eid and cid", payload, err)
	}
	if _, _, _, ok := tokens(t, strings.ToUpper(key)).ExecutorOf(token); ok {
		t.Error("a token signed with another key was accepted")
	}
}

func TestShortKeyIsRejected(t *testing.T) {
	name := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(name, []byte("secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := TokensFromFile(name, "muster"); err == nil || !strings.Contains(err.Error(), "but has 6") {
		t.Error(err)
	}
}
