package logs

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"muster/node/api/logreader/logtest"
	"muster/node/api/logstream"
	"muster/node/apitypes"
	"muster/node/client"
)

// fakeNode serves output files by path, and the kept output of the task "lost".
type fakeNode struct {
	logtest.Files
	requests  atomic.Int64 // for output
	cutAfter  int          // number of bytes after which each response breaks; 0 for none
	changes   chan struct{}
	onCurrent func()
}

func newFakeNode() *fakeNode { return &fakeNode{changes: make(chan struct{}, 10)} }

// write appends to a file of a sandbox, which always has both files.
func (n *fakeNode) write(file, text string, second int64) {
	sandbox, _, _ := strings.Cut(file, "/")
	n.Write(sandbox+"/stdout", "", second)
	n.Write(sandbox+"/stderr", "", second)
	n.Write(file, text, second)
}

func (n *fakeNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case apitypes.FailuresPath:
		fmt.Fprint(w, `[{"task_id": "lost", "time": "2026-01-01T00:00:00Z", "stdout": "a2VwdAo="}]`)
	case logstream.Path:
		n.requests.Add(1)
		n.Files.ServeHTTP(&observedResponse{ResponseWriter: w, node: n}, r)
	case logstream.ChangesPath:
		for {
			fmt.Fprintln(w, `{"type": "changed"}`)
			_ = http.NewResponseController(w).Flush() // the client may have left
			select {
			case <-n.changes:
			case <-r.Context().Done():
				return
			}
		}
	}
}

// observedResponse applies cutAfter and onCurrent.
type observedResponse struct {
	http.ResponseWriter
	node    *fakeNode
	written int
}

func (o *observedResponse) Unwrap() http.ResponseWriter { return o.ResponseWriter }

func (o *observedResponse) Write(b []byte) (int, error) {
	if o.node.onCurrent != nil && bytes.Contains(b, []byte(logstream.Current)) {
		o.node.onCurrent()
	}
	if o.node.cutAfter > 0 {
		b = b[:min(len(b), o.node.cutAfter-o.written)]
	}
	o.written += len(b)
	return o.ResponseWriter.Write(b)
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
		{Merged, "--tail 1", "e\n"},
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

func TestManyTasksNeedOneRequestForEachBatch(t *testing.T) {
	n := newFakeNode()
	var sources []Source
	var want strings.Builder
	for i := range maxReaders + 1 {
		task := fmt.Sprint(i)
		n.write(task+"/stdout", task+"\n", int64(2*maxReaders-i))
		sources = append(sources, source(task, true))
		want.WriteString(task + "\n")
	}

	p, out := n.printer(t, Plain, "")
	if err := p.Print(sources...); err != nil || out.String() != want.String() || n.requests.Load() != 2 {
		t.Errorf("got %d bytes in %d requests, %v", out.Len(), n.requests.Load(), err)
	}
}

func TestInstancesAreMergedByTime(t *testing.T) {
	n := newFakeNode()
	n.write("b/stdout", "1\n", 1)
	n.write("a/stdout", "2\n", 2)
	n.write("b/stdout", "3\n", 3)
	p, out := n.printer(t, Interleaved, "")
	if err := p.Print(source("a", false), source("b", false)); err != nil || out.String() != "1\n2\n3\n" {
		t.Errorf("got %q, %v", out, err)
	}
}

func TestBrokenStreamResumesWithoutLossOrRepetition(t *testing.T) {
	n := newFakeNode()
	var want strings.Builder
	for i := range int64(20) {
		line := fmt.Sprintln("line", i)
		n.write("web/stdout", line, i+1)
		want.WriteString(line)
	}
	n.cutAfter = 400

	for flags, want := range map[string]string{"": want.String(), "--tail 15": want.String()[5*len("line 0\n"):]} {
		n.requests.Store(0)
		p, out := n.printer(t, Plain, flags)
		if err := p.Print(source("web", false)); err != nil || out.String() != want || n.requests.Load() < 3 {
			t.Errorf("%q: got %q after %d requests, %v", flags, out, n.requests.Load(), err)
		}
	}
}

func TestFollowPrintsEachByteOnce(t *testing.T) {
	n := newFakeNode()
	current := make(chan struct{}, 10)
	n.onCurrent = func() { current <- struct{}{} }
	p, out := n.printer(t, Merged, "--follow --tail 1")
	steps := []func() ([]Source, error){
		func() ([]Source, error) {
			n.write("old/stdout", "a\nb\nc", 1)
			return []Source{source("old", false)}, nil
		},
		func() ([]Source, error) { <-current; return nil, client.ErrDisconnected },
		func() ([]Source, error) { n.write("old/stdout", "d", 2); return []Source{source("new", false)}, nil },
		func() ([]Source, error) { n.write("new/stdout", "e\nf", 3); return []Source{source("new", true)}, nil },
	}
	err := p.Run(func() ([]Source, bool, error) {
		sources, err := steps[0]()
		steps = steps[1:]
		n.changes <- struct{}{}
		return sources, len(steps) > 0, err
	})
	if want := "b\ncd\ne\nf\n"; err != nil || out.String() != want || p.Incomplete() != nil {
		t.Errorf("got %q, %v, %v, want %q", out, err, p.Incomplete(), want)
	}
}

func TestRunningTasksAreNotPolledWhileTheLeaderReportsChanges(t *testing.T) {
	p, running := &Printer{}, listing{sources: []Source{source("web", false)}}
	if got := p.recheckAfter(running, true, time.Time{}); got != recheckWithTasks {
		t.Errorf("with reports: got %v", got)
	}
	if got := p.recheckAfter(running, false, time.Time{}); got != maxListInterval {
		t.Errorf("without reports: got %v", got)
	}
	if got := p.recheckAfter(listing{}, true, time.Time{}); got != recheckWithoutTasks {
		t.Errorf("without tasks: got %v", got)
	}
}

func TestAttachmentCopiesExactBytes(t *testing.T) {
	n := newFakeNode()
	p, out := n.printer(t, Plain, "")
	a := Attach(p.cmd, p.nodes)
	a.Add(source("job", false))
	n.write("job/stdout", "\x1b[2Jno newline", 1)
	a.MarkDone("job")
	if err := a.Close(); err != nil || out.String() != "\x1b[2Jno newline" {
		t.Errorf("got %q, %v", out, err)
	}
}

func TestMissingSandboxDoesNotHideOtherOutput(t *testing.T) {
	n := newFakeNode()
	n.write("web/stdout", "a\n", 1)
	p, out := n.printer(t, Plain, "")
	err := p.Print(source("deleted", true), source("lost", true), source("starting", false), source("web", false))
	failures := p.Failures()
	if err != nil || out.String() != "kept\na\n" || len(failures) != 1 || failures["deleted"] == nil {
		t.Errorf("got %q, %v, %v", out, err, failures)
	}
}

func TestRotatedOutputIsReportedUnlessOnlyTheTailIsWanted(t *testing.T) {
	n := newFakeNode()
	n.write("web/stdout", "a\nb\n", 1)
	n.Rotate("web/stdout", 2)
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
