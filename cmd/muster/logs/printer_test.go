package logs

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/spf13/cobra"

	"muster/node/apitypes"
	"muster/node/client"
)

// fakeNode serves output files by path, and the kept output of the task "lost".
type fakeNode struct {
	mu          sync.Mutex
	text, times map[string]string
	rotated     int // bytes that are missing from the beginning of each file
	served      int // bytes of output
}

func newFakeNode() *fakeNode { return &fakeNode{text: map[string]string{}, times: map[string]string{}} }

func (n *fakeNode) write(file, text string, second int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.text[file] += text
	n.times[file] += fmt.Sprintf(" %d:%d", len(n.text[file]), second*1000)
}

func (n *fakeNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	n.mu.Lock()
	defer n.mu.Unlock()
	q := r.URL.Query()
	_, exists := n.text[path.Dir(q.Get("path"))+"/stdout"]
	switch text := n.text[q.Get("path")]; {
	case r.URL.Path == "/muster/v1/nodes":
		fmt.Fprint(w, `{"nodes": [{"peer": "P", "agent_id": "A"}]}`)
	case r.URL.Path == apitypes.FailuresPath && q.Get("task") == "lost":
		fmt.Fprint(w, `[{"task_id": "lost", "time": "2026-01-01T00:00:00Z", "stdout": "a2VwdAo="}]`)
	case strings.HasSuffix(r.URL.Path, "/health"):
	case !exists:
		http.NotFound(w, r)
	default:
		at, _ := strconv.Atoi(q.Get("position"))
		at = max(at, n.rotated)
		length, _ := strconv.Atoi(q.Get("length"))
		w.Header().Set("Muster-Position", strconv.Itoa(at))
		w.Header().Set("Muster-End", strconv.Itoa(len(text)))
		if q.Has("times") {
			w.Header().Set("Muster-Times", n.times[q.Get("path")])
		}
		sent, _ := fmt.Fprint(w, text[at:min(at+length, len(text))])
		n.served += sent
	}
}

// printer returns a Printer with the given flags, and its standard output.
func (n *fakeNode) printer(t *testing.T, layout Layout, flags string) (*Printer, *strings.Builder) {
	server := httptest.NewServer(n)
	t.Cleanup(server.Close)
	nodes, err := client.New(client.Config{Address: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	c, o, out := &cobra.Command{}, Options{Layout: layout}, &strings.Builder{}
	c.SetContext(t.Context())
	c.SetOut(out)
	c.SetErr(t.Output())
	if o.AddFlags(c); c.ParseFlags(strings.Fields(flags)) != nil {
		t.Fatalf("failed to parse %q", flags)
	}
	return NewPrinter(c, nodes, o), out
}

func source(task string, done bool) Source {
	return Source{Task: task, Agent: "A", Sandbox: task, Name: "web", Done: done}
}

func TestFlagsApplyToEveryLayout(t *testing.T) {
	n := newFakeNode()
	n.write("old/stdout", "a\n", 1)
	n.write("old/stderr", "b\n", 2)
	n.write("old/stdout", "c\n", 3)
	n.write("new/stdout", "d\ne", 4)
	for _, c := range []struct {
		layout      Layout
		flags, want string
	}{
		{Plain, "", "a\nc\nd\ne"},
		{Plain, "--stderr", "b\n"},
		{Plain, "--tail 1", "c\ne"},
		{Plain, "--tail 0", ""},
		{Plain, "--tail 1 --grep a --grep d", "a\nd\n"},
		{Plain, "--until 2 -t", "1970-01-01T00:00:01.000000000Z a\n"},
		{Interleaved, "--tail all", "a\nc\nd\ne\n"},
		{Merged, "", "a\nb\nc\nd\ne\n"},
		{Merged, "--tail 4", "b\nc\nd\ne\n"},
		{Merged, "--grep b|e", "b\ne\n"},
		{Merged, "--until 3", "a\nb\n"},
	} {
		p, out := n.printer(t, c.layout, c.flags)
		if err := p.Print(source("old", true), source("new", false)); err != nil || out.String() != c.want {
			t.Errorf("layout %d with %q: got %q, %v, want %q", c.layout, c.flags, out, err, c.want)
		}
	}
}

func TestTailReadsOnlyTheEnd(t *testing.T) {
	n := newFakeNode()
	n.write("web/stdout", strings.Repeat("line\n", 1_000_000), 1)
	p, out := n.printer(t, Plain, "--tail 20000")
	if err := p.Print(source("web", false)); err != nil || out.String() != strings.Repeat("line\n", 20_000) {
		t.Errorf("got %d bytes, %v", out.Len(), err)
	}
	if n.served > 5*chunkSize {
		t.Errorf("read %d bytes", n.served)
	}
}

func TestFollowPrintsEachByteOnce(t *testing.T) {
	n := newFakeNode()
	p, out := n.printer(t, Merged, "--follow --tail 1")
	steps := []func() ([]Source, error){
		func() ([]Source, error) {
			n.write("old/stdout", "a\nb\nc", 1)
			return []Source{source("old", false)}, nil
		},
		func() ([]Source, error) { return nil, client.ErrDisconnected },
		func() ([]Source, error) { n.write("old/stdout", "d", 2); return []Source{source("new", false)}, nil },
		func() ([]Source, error) { n.write("new/stdout", "e\nf", 3); return []Source{source("new", true)}, nil },
	}
	err := p.Run(func() ([]Source, bool, error) {
		sources, err := steps[0]()
		steps = steps[1:]
		return sources, len(steps) > 0, err
	})
	if want := "b\ncd\ne\nf\n"; err != nil || out.String() != want || p.Incomplete() != nil {
		t.Errorf("got %q, %v, %v, want %q", out, err, p.Incomplete(), want)
	}
}

func TestMissingSandboxDoesNotHideOtherOutput(t *testing.T) {
	n := newFakeNode()
	n.write("web/stdout", "a\n", 1)
	p, out := n.printer(t, Plain, "")
	err := p.Print(source("deleted", true), source("lost", true), source("starting", false), source("web", false))
	failures := p.Failures()
	if err == nil || out.String() != "kept\na\n" || len(failures) != 1 || failures["deleted"] == nil {
		t.Errorf("got %q, %v, %v", out, err, failures)
	}
}

func TestRotatedOutputIsReportedUnlessOnlyTheTailIsWanted(t *testing.T) {
	n := newFakeNode()
	n.write("web/stdout", "a\nb\n", 1)
	n.rotated = 2
	for flags, want := range map[string]int{"": 1, "--grep a": 1, "--tail 1": 0} {
		p, out := n.printer(t, Plain, flags)
		p.cmd.SetErr(out)
		err := p.Print(source("web", false))
		if err != nil || strings.Count(out.String(), "rotated away") != want {
			t.Errorf("%q: got %q, %v", flags, out, err)
		}
	}
}

func TestReplacedTasksShareTheTailAndOneWarning(t *testing.T) {
	n := newFakeNode()
	n.write("old/stdout", "a\nb\n", 1)
	n.write("new/stdout", "c\n", 2)
	var sources []Source
	for _, task := range []string{"gone1", "gone2", "old"} {
		s := source(task, true)
		s.Replaced = true
		s.Optional = true
		sources = append(sources, s)
	}

	p, out := n.printer(t, Interleaved, "--tail 2")
	p.cmd.SetErr(out)
	err := p.Print(append(sources, source("new", false))...)
	want := fmt.Sprintln("b\nc\nmuster: warning: web: no output is available for task gone2 and 1 earlier task:", errDeleted)
	if err != nil || out.String() != want {
		t.Errorf("got %q, %v, want %q", out, err, want)
	}
}
