package logs

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"muster/node/api/logsource"
	"muster/node/client"
)

// fakeIngress serves one line per page. A node without an entry in seconds fails.
type fakeIngress struct {
	mu      sync.Mutex
	nodes   []logsource.AccessNode
	seconds map[string][]int // the times of each node's lines
	served  func(node string)
}

func accessLine(second int) string {
	return time.Unix(int64(second), 0).UTC().Format(logsource.TimeLayout) + " GET \x1b"
}

func (f *fakeIngress) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	node := r.URL.Query().Get("node")
	seconds, found := f.seconds[node]
	selection, err := logsource.ParseSelection(r.URL.Query())
	switch {
	case r.URL.Path == logsource.AccessNodesPath:
		_ = json.NewEncoder(w).Encode(logsource.AccessNodes{Nodes: f.nodes})
		return
	case err != nil || !found:
		http.Error(w, "the disk has failed", http.StatusInternalServerError)
		return
	}

	next, _ := strconv.Atoi(selection.Cursor)
	if selection.Cursor == "" && selection.Tail != nil {
		next = max(len(seconds)-*selection.Tail, 0)
	}
	var page logsource.Page
	if next < len(seconds) {
		page.Lines = []string{accessLine(seconds[next])}
		next++
	}
	page.Cursor = strconv.Itoa(next)
	page.More = next < len(seconds)
	_ = json.NewEncoder(w).Encode(page)
	if f.served != nil {
		f.served(node)
	}
}

func (f *fakeIngress) printer(t *testing.T, o Options, out io.Writer) (p *Printer, interrupt func()) {
	server := httptest.NewServer(f)
	t.Cleanup(server.Close)
	nodes, err := client.New(client.Config{Address: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	ctx, interrupt := context.WithCancel(t.Context())
	c := &cobra.Command{}
	c.SetContext(ctx)
	c.SetOut(out)
	c.SetErr(io.Discard)
	return NewPrinter(c, nodes, o), interrupt
}

func ingressNodes(names ...string) (nodes []logsource.AccessNode) {
	for _, name := range names {
		nodes = append(nodes, logsource.AccessNode{Peer: name, Name: name, Offline: name == "away"})
	}
	return nodes
}

// printed returns the output for lines such as "a1", which is from node a at second 1.
func printed(lines ...string) (text string) {
	for _, line := range lines {
		text += fmt.Sprintf("%c  1970-01-01T00:00:0%c.000Z GET \\x1b\n", line[0], line[1])
	}
	return text
}

func TestAccessLogsAreMergedDespiteUnavailableNodes(t *testing.T) {
	f := &fakeIngress{
		nodes:   ingressNodes("a", "away", "b", "broken"),
		seconds: map[string][]int{"a": {1, 4, 5}, "b": {2, 3, 6}},
	}
	for want, tail := range map[string]*int{
		printed("a1", "b2", "b3", "a4", "a5", "b6"): nil,
		printed("a5", "b6"):                         new(2),
	} {
		var out strings.Builder
		p, _ := f.printer(t, Options{Tail: tail}, &out)
		err := fmt.Sprint(p.PrintAccess("/web"))
		if out.String() != want {
			t.Errorf("got\n%swant\n%s", &out, want)
		}
		if !strings.Contains(err, "away: the node is offline") || !strings.Contains(err, "node broken: ") {
			t.Errorf("the error is %q", err)
		}
	}
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(b []byte) (int, error) { return f(b) }

func TestFollowedAccessLogsWaitForLateBatches(t *testing.T) {
	f := &fakeIngress{nodes: ingressNodes("a", "away", "b"), seconds: map[string][]int{"a": {}, "b": {}}}
	requests := map[string]int{}
	f.served = func(node string) {
		requests[node]++
		switch {
		case node == "a" && requests[node] == 1:
			f.seconds[node] = []int{2}
		case node == "b" && requests[node] == 2: // an earlier line arrives one round later
			f.seconds[node] = []int{1}
		}
	}

	var out strings.Builder
	var interrupt func()
	p, interrupt := f.printer(t, Options{Follow: true}, writerFunc(func(b []byte) (int, error) {
		out.Write(b)
		if strings.Count(out.String(), "\n") == 2 {
			interrupt()
		}
		return len(b), nil
	}))
	if err := p.PrintAccess("/web"); err != nil || out.String() != printed("b1", "a2") {
		t.Errorf("got %q, %v", &out, err)
	}
}
