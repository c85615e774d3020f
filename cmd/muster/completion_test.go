package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"muster/cmd/muster/contexts"
)

// completions returns the suggestions for a line, followed by cobra's directive: 0 for files, 4 for no files, and 16
// for directories.
func completions(t *testing.T, line string) string {
	t.Helper()
	var out strings.Builder
	c := root()
	c.SetOut(&out)
	c.SetErr(io.Discard)
	if err := execute(t.Context(), c, strings.Split(cobra.ShellCompNoDescRequestCmd+" "+line, " ")); err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	return strings.Join(strings.Fields(out.String()), " ")
}

func TestCompletionFollowsThePlaceholders(t *testing.T) {
	newFakeCluster(t)
	t.Chdir(t.TempDir())
	writeFile(t, "compose.yaml", "name: shop\nservices: {front: {image: a}, back: {image: b}}\n")

	for line, want := range map[string]string{
		"service logs ":                  "web :4",
		"service logs /":                 "/web :4",
		"service logs web ":              ":4",
		"service rm web w":               "web :4",
		"node list --service ":           "web :4",
		"job show ":                      "report :4",
		"job fetch report ":              ":4",
		"job fetch report out ":          ":16",
		"node drain ":                    "n1 :4",
		"service move web --to ":         "n1 :4",
		"volume rm ":                     "/shop/uploads :4",
		"volume csi rm ":                 "disk :4",
		"secret rm ":                     "token :4",
		"volume backup web --secret ":    "token :4",
		"config show ":                   "token :4",
		"service run --config ":          "token :4",
		"user rm ":                       "ann :4",
		"user add ":                      ":4",
		"user add bob --role ":           "admin deployer viewer :4",
		"user token create ":             "ann :4",
		"cluster audit --user ":          "ann :4",
		"run --user ":                    ":4",
		"rollout status re":              "restart reboot :4",
		"service run ":                   ":0",
		"volume restore web ":            ":0",
		"secret set token --from-file ":  ":0",
		"status --ca ":                   ":0",
		"compose -f ":                    ":0",
		"compose up --env-file ":         ":0",
		"daemon --config ":               ":0",
		"daemon --dir ":                  ":16",
		"daemon --role ":                 ":4",
		"apply ":                         ":16",
		"compose logs ":                  "back front :4",
		"compose exec front ":            ":4",
		"compose cp ":                    ":0",
		"task logs --node ":              "n1 :4",
		"volume csi create a --fs-type ": ":4",
	} {
		if got := completions(t, line); got != want {
			t.Errorf("%q: got %q, want %q", line, got, want)
		}
	}
}

func TestEveryObjectInAUsageLineIsCompleted(t *testing.T) {
	newFakeCluster(t)
	object := regexp.MustCompile(`^\S+ \[?(SERVICE|JOB|NODE|MACHINE|VOLUME|USER|TASK|FRAMEWORK|FILE|DIR)\b`)
	for _, c := range visibleCommands(root())[1:] {
		path := strings.TrimPrefix(c.CommandPath(), "muster ")
		isLocal := c.Flag("principal") == nil && !strings.HasPrefix(c.Use, c.Name()+" FILE")
		if !object.MatchString(c.Use) || isLocal || strings.HasPrefix(path, "compose") {
			continue
		}
		if got := completions(t, path+" "); got == ":4" {
			t.Errorf("%s: nothing is offered for %q", path, c.Use)
		}
	}
}

func TestContextsAreCompletedWithoutACluster(t *testing.T) {
	isolateFromUser(t)
	if err := (contexts.File{Contexts: map[string]contexts.Context{"prod": {}}}).Save(); err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"context use ", "context rm p", "status --context "} {
		if got := completions(t, line); got != "prod :4" {
			t.Errorf("%q: got %q, want the context", line, got)
		}
	}
}

func TestCompletionGivesUpOnANodeThatDoesNotRespond(t *testing.T) {
	isolateFromUser(t)
	release := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-release }))
	defer server.Close()
	defer close(release)

	if got := completions(t, "service logs --api "+server.URL+" "); got != ":4" {
		t.Errorf("got %q, want no suggestions", got)
	}
}

func writeFile(t *testing.T, name, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}
