package routes

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// route is a request in a golden file, with its results.
type route struct {
	request
	line        string
	prepare     []request
	disruptive  bool
	firstOfPath bool
	want        string
	got         map[string][]*response // by caller or variant; one response per node
}

// table is a golden file.
type table struct {
	file   string
	setup  []string
	routes []*route
}

func readTable(t *testing.T, file string) table {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	out, seen := table{file: file}, map[string]bool{}
	for line := range strings.SplitSeq(string(text), "\n") {
		if rest, ok := strings.CutPrefix(line, "setup "); ok {
			out.setup = append(out.setup, rest)
		} else if strings.HasPrefix(line, " ") {
			out.routes[len(out.routes)-1].want += line + "\n"
		} else if line != "" {
			r := parseRoute(line)
			path, _, _ := strings.Cut(r.port+r.path, "?")
			r.firstOfPath, seen[path] = !seen[path], true
			out.routes = append(out.routes, r)
		}
	}
	return out
}

func parseRoute(line string) *route {
	r := &route{line: line, got: map[string][]*response{}}
	line, r.disruptive = strings.CutPrefix(line, "!")
	steps := strings.Split(line, " && ")
	for _, step := range steps[:len(steps)-1] {
		r.prepare = append(r.prepare, parseRequest(step))
	}
	r.request = parseRequest(steps[len(steps)-1])
	return r
}

// variants returns the modified requests that an admin sends.
func (r *route) variants() map[string]request {
	out := map[string]request{}
	if r.firstOfPath {
		out["TRACE"] = request{"TRACE", r.port, r.path, ""}
	}
	// Another release may ignore dryRun and disrupt the cluster.
	if r.method != "GET" && r.method != "HEAD" && (!r.disruptive || *leaderBinary == *workerBinary) {
		path, query, _ := strings.Cut(r.path, "?")
		out["dry run"] = request{r.method, r.port, strings.TrimSuffix(path+"?dryRun=true&"+query, "&"), r.body}
	}
	if r.disruptive {
		return out
	}
	out["agent API"] = request{r.method, ":5051", r.path, r.body}
	if r.body != "" {
		for name, body := range badBodies {
			out[name] = request{r.method, r.port, r.path, body}
		}
	}
	return out
}

var badBodies = map[string]string{
	"malformed": "{", "100 kB": "{" + strings.Repeat(" ", 100e3), "5 MB": "{" + strings.Repeat(" ", 5e6),
}

func (r *route) results() string {
	describe := func(name string, f func(*response) string, separator string) string {
		var byNode []string
		for _, got := range r.got[name] {
			byNode = append(byNode, f(got))
		}
		return strings.Join(slices.Compact(byNode), separator)
	}
	var codes, denials []string
	for _, caller := range append([]string{"open"}, callers...) {
		if r.got[caller] != nil {
			codes = append(codes, caller+"="+describe(caller, (*response).code, "|"))
		}
		for _, got := range r.got[caller] {
			if got.status == 403 && !slices.Contains(denials, got.format()) {
				denials = append(denials, got.format())
			}
		}
	}
	var out strings.Builder
	add := func(name, text string) {
		if text != "" {
			fmt.Fprintf(&out, "  %-10s %s\n", name, text)
		}
	}
	summary := func(name string) string { return describe(name, (*response).summary, " | ") }
	add("callers", strings.Join(codes, " "))
	add("denied", strings.Join(denials, ", "))
	for _, v := range []struct{ name, baseline string }{
		{"admin", ""}, {"agent API", "admin"}, {"dry run", "admin"}, {"malformed", "admin"},
		{"100 kB", "malformed"}, {"5 MB", "100 kB"}, {"TRACE", "admin"}, {"no leader", "admin"},
	} {
		if summary(v.name) != summary(v.baseline) {
			add(v.name, summary(v.name))
		}
	}
	return out.String()
}

func (tb table) compare(t *testing.T) {
	for _, r := range tb.routes {
		if got := r.results(); got != r.want {
			t.Errorf("%s: %s\n%s%s", tb.file, r.line, missingLines("-", r.want, got), missingLines("+", got, r.want))
		}
	}
}

// missingLines returns the lines of text that other lacks, each with a prefix.
func missingLines(prefix, text, other string) (out string) {
	for line := range strings.Lines(text) {
		if !strings.Contains(other, line) {
			out += prefix + line
		}
	}
	return out
}

func (tb table) write(t *testing.T, dir string) {
	var out strings.Builder
	for _, line := range tb.setup {
		out.WriteString("setup " + line + "\n")
	}
	for _, r := range tb.routes {
		out.WriteString(r.line + "\n" + r.results())
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, filepath.Base(tb.file)), []byte(out.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}
