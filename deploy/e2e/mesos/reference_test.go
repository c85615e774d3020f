package mesos

import (
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

var codeSpanPattern = regexp.MustCompile("`([^`]+)`")

// referenceRows parses the tables of a manual page. It maps each code span in a row's first cell to the text of the
// row's second cell.
func referenceRows(t *testing.T, page string) map[string]string {
	t.Helper()
	text, err := os.ReadFile("../../docs/" + page)
	if err != nil {
		t.Fatal(err)
	}
	rows := map[string]string{}
	for line := range strings.Lines(string(text)) {
		if cells := strings.Split(line, "|"); strings.HasPrefix(line, "| `") {
			for _, span := range codeSpanPattern.FindAllStringSubmatch(cells[1], -1) {
				rows[span[1]] = strings.TrimSpace(cells[2])
			}
		}
	}
	return rows
}

func TestMetricsPageListsEveryExportedMetric(t *testing.T) {
	t.Parallel()
	d := e2e.StartCluster(t, 1).AwaitLeader()
	d.CLI("role", "quota", "set", "web", "--limit", "cpus:1", "--api", d.API())
	d.CLI("run", "--detach", "--api", d.API(), "--", "sleep", "600")

	var patterns []string
	placeholder := regexp.MustCompile(`[A-Z]+`)
	syntax := strings.NewReplacer("RESOURCE", "(cpus|mem|disk|gpus)", "{", "(", ",", "|", "}", ")")
	for name, kind := range referenceRows(t, "reference/metrics.md") {
		patterns = append(patterns, placeholder.ReplaceAllString(syntax.Replace(name), `\w+`)+" "+kind)
	}
	documented := regexp.MustCompile("^(" + strings.Join(patterns, "|") + ")$")

	_, text := e2e.Get(t, d.URL()+"/metrics?legacy=false")
	exported := regexp.MustCompile(`(?m)^# TYPE muster_(.*)`).FindAllStringSubmatch(text, -1)
	if len(exported) == 0 {
		t.Fatalf("found no metrics in the response:\n%s", text)
	}
	for _, metric := range exported {
		if !documented.MatchString(metric[1]) {
			t.Errorf("metric %s is not documented in metrics.md", metric[1])
		}
	}
}

// TestAPIPageMatchesRoutes checks that the API page of the manual lists every endpoint that /help lists. It also checks
// that each path on the page exists, unless the path has placeholders.
func TestAPIPageMatchesRoutes(t *testing.T) {
	t.Parallel()
	d := e2e.StartCluster(t, 1).AwaitLeader()
	rows := referenceRows(t, "reference/api.md")
	for _, address := range []string{d.URL(), d.AgentURL()} {
		_, help := e2e.Get(t, address+"/help")
		endpoints := regexp.MustCompile("(?m)^> `(?:/master|/slave\\(1\\))?(/[^`]+)`").FindAllStringSubmatch(help, -1)
		if len(endpoints) == 0 {
			t.Fatalf("found no endpoints in the help response:\n%s", help)
		}
		for _, endpoint := range endpoints {
			if rows[endpoint[1]] == "" {
				t.Errorf("endpoint %s is not documented in api.md", endpoint[1])
			}
		}
	}
	for path, methods := range rows {
		if !strings.Contains(methods, "GET") || path != strings.ToLower(path) || path == "/v2/events" {
			continue // skip endpoints that change state, have a path placeholder, or stream
		}
		code, body := e2e.Get(t, d.URL()+path)
		if code == http.StatusNotFound {
			code, body = e2e.Get(t, d.AgentURL()+path)
		}
		if code == http.StatusNotFound || code == http.StatusMethodNotAllowed {
			t.Errorf("GET %s: %d %s", path, code, body)
		}
	}
}
