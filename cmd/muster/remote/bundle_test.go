package remote

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestSanitizeRemovesCredentials(t *testing.T) {
	const secret = "hunter2hunter2hunter2hunter2"
	for _, format := range []string{
		"https://u:p@%s@host/x", "https://host/x?X-Amz-Signature=%s", "muster_abcd1234_%s", "muster_root_%s", "muster2-%s",
		"Bearer %s", "PGPASSWORD=%s", `token="a %s"`, `err="password=\"a %s\""`, `{"flags":{"join_token":"%s"}}`,
		`[{"cause":"zk://u:%s@host"}]`, "-----BEGIN PRIVATE KEY-----\n%s\n-----END PRIVATE KEY-----",
		"SECRET_KEY=%s", "DB_PASS=%s", "passphrase=%s", "db --password %s", "password: %s", "X-Api-Key: %s",
		`{"auth":"%s"}`, `config="{\"auth\":\"%s\"}"`, "-----BEGIN RSA PRIVATE KEY-----\n%s…",
	} {
		in := fmt.Appendf(nil, format, secret)
		if got := sanitize(in); strings.Contains(got, "hunter") || json.Valid(in) != json.Valid([]byte(got)) {
			t.Errorf("got %s", got)
		}
	}
}

// runAgainstMock runs a command against a node whose name and responses contain control characters.
func runAgainstMock(t *testing.T, c *cobra.Command, args ...string) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch path.Base(r.URL.Path) {
		case "nodes":
			fmt.Fprint(w, `{"nodes":[{"peer":"p","name":"../../x"}]}`)
		case "doctor":
			fmt.Fprint(w, `[{"what":"\u001b[2J"}]`)
		case "system":
			http.NotFound(w, r)
		default:
			fmt.Fprint(w, "\x1b[2J token=hunter2\n")
		}
	}))
	defer server.Close()
	var out strings.Builder
	c.SetOut(&out)
	c.SetErr(&out)
	c.SetArgs(append(args, "../../x", "--api", server.URL))
	if err := c.ExecuteContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestNodeTextIsEscaped(t *testing.T) {
	for _, c := range []*cobra.Command{logsCommand(), doctorCommand()} {
		if out := runAgainstMock(t, c); !strings.Contains(out, `\x1b[2J`) {
			t.Errorf("%s printed %q", c.Name(), out)
		}
	}
}

func TestBundleHasOnlySanitizedFilesInItsDirectory(t *testing.T) {
	file := filepath.Join(t.TempDir(), "b.tar.gz")
	runAgainstMock(t, bundleCommand(), "--file", file)
	names, err := exec.Command("tar", "-tzf", file).Output()
	if err != nil || bytes.Contains(names, []byte("..")) {
		t.Errorf("got the files %s, %v", names, err)
	}
	text, err := exec.Command("tar", "-xzOf", file).Output()
	if regexp.MustCompile("\x1b|hunter2").Match(text) || !bytes.Contains(text, []byte("system.txt is missing: ")) {
		t.Errorf("got %q, %v", text, err)
	}
}
