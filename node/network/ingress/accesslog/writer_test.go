package accesslog

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate/logs"
	"muster/node/api/logsource"
	"muster/node/netmap"
)

// mapOf returns a map of exposed services. Each one's team is its top-level group.
func mapOf(ids ...string) *netmap.Map {
	m := &netmap.Map{Self: "self", Services: map[string]*netmap.Service{}}
	for _, id := range ids {
		team := "/" + strings.Split(id, "/")[1]
		m.Services[id] = &netmap.Service{ID: id, Team: team, Routes: []netmap.Route{{Host: "shop.test"}}}
	}
	return m
}

func newWriter(dir string, ids ...string) *Writer {
	w := NewWriter(dir, slog.New(slog.DiscardHandler))
	w.Update(mapOf(ids...))
	return w
}

// logRequests writes n lines in small batches, with the paths /0, /1 and so on.
func logRequests(w *Writer, service string, n int) {
	for i := range n {
		w.Record(service, request(fmt.Sprint("/", i)))
		if i%100 == 0 {
			w.flush()
		}
	}
	w.flush()
}

func readAll(t *testing.T, dir, service string) (all logsource.Page) {
	t.Helper()
	for {
		page, err := Read(dir, service, logsource.Selection{Cursor: all.Cursor}, nil)
		if err != nil {
			t.Fatal(err)
		}
		all.Lines = append(all.Lines, page.Lines...)
		all.Cursor = page.Cursor
		all.Dropped += page.Dropped
		all.Rotated = all.Rotated || page.Rotated
		if !page.More {
			return all
		}
	}
}

func diskUsage(t *testing.T, dir, service string) (size int64) {
	t.Helper()
	files, err := os.Open(filepath.Join(dir, dirName(service)))
	if err != nil {
		t.Fatal(err)
	}
	defer files.Close()
	names, err := files.Readdirnames(0)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		size += logs.StoredBytes(files, name)
	}
	return size
}

func TestRunWritesInBatchesAndAtExit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := Dir(t.TempDir())
		w := newWriter(dir, "/shop/web")
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { w.Run(ctx) })
		expect := func(lines int) {
			t.Helper()
			synctest.Wait()
			if got := readAll(t, dir, "/shop/web").Lines; len(got) != lines {
				t.Errorf("got %d lines, want %d", len(got), lines)
			}
		}

		for range 100 {
			w.Record("/shop/web", request("/"))
		}
		expect(0)
		time.Sleep(batchDelay)
		expect(100)

		time.Sleep(time.Minute)
		synctest.Wait()
		if q := (*w.queues.Load())["/shop/web"]; cap(q.lines)+cap(q.spare) > maxIdleBuffers {
			t.Error("an idle log keeps its buffers")
		}

		w.Record("/shop/web", request("/"))
		stop()
		running.Wait()
		expect(101)
	})
}

func TestRecordDoesNotAllocate(t *testing.T) {
	w := newWriter(Dir(t.TempDir()), "/shop/web")
	logRequests(w, "/shop/web", 301) // both buffers have held 100 lines
	e := request("/")
	if n := testing.AllocsPerRun(50, func() { w.Record("/shop/web", e) }); n != 0 {
		t.Errorf("got %v allocations per request", n)
	}
}

func TestStalledDiskDropsOnlyTheBusyServicesLines(t *testing.T) {
	dir := Dir(t.TempDir())
	w := newWriter(dir, "/shop/web", "/bank/web")
	const requests = 50_000
	for range requests {
		w.Record("/shop/web", request("/"))
	}
	w.Record("/bank/web", request("/"))
	if len(w.Degraded()) != 1 || len(w.Problems()) != 1 {
		t.Errorf("the problems are %q", w.Problems())
	}

	w.flush()
	shop := readAll(t, dir, "/shop/web")
	if written := int64(len(shop.Lines) - 1); shop.Dropped == 0 || written+shop.Dropped != requests {
		t.Errorf("%d lines were written and %d dropped, want %d in all", written, shop.Dropped, requests)
	}
	if bank := readAll(t, dir, "/bank/web"); len(bank.Lines) != 1 || bank.Dropped != 0 {
		t.Errorf("the other service has %+v", bank)
	}
	if got := w.drops.problems(time.Now().Add(problemDuration)); got != nil {
		t.Errorf("the problem remains: %q", got)
	}
}

func TestFailedWritesAreReportedInTheLogLater(t *testing.T) {
	ingressDir := filepath.Join(t.TempDir(), "missing")
	w := newWriter(Dir(ingressDir), "/shop/web")
	logRequests(w, "/shop/web", 3)
	if got := w.Problems(); len(got) != 1 || !strings.Contains(got[0], "(at least 3): mkdir") {
		t.Errorf("the problems are %q", got)
	}

	if err := os.Mkdir(ingressDir, 0o700); err != nil {
		t.Fatal(err)
	}
	logRequests(w, "/shop/web", 1)
	if got := readAll(t, Dir(ingressDir), "/shop/web"); len(got.Lines) != 2 || got.Dropped != 3 {
		t.Errorf("got %+v", got)
	}
}

func TestFullDiskLeavesNoPartialLine(t *testing.T) {
	var original unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_FSIZE, &original); err != nil {
		t.Fatal(err)
	}
	setLimit := func(size uint64) {
		if err := unix.Setrlimit(unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: size, Max: original.Max}); err != nil {
			t.Fatal(err)
		}
	}

	const limit = 1 << 20 // leaves room for the files of the test runner
	path := filepath.Join(t.TempDir(), fileName)
	setLimit(limit)
	n, err := appendLines(path, []byte(numberedLines(0, 11_000)))
	setLimit(original.Cur)
	data, _ := os.ReadFile(path) // a failure shows as a wrong size
	if want := limit / 100 * 100; err == nil || n != want || len(data) != want {
		t.Errorf("reported %d bytes and %v, and stored %d, want %d", n, err, len(data), want)
	}
}

func TestLogsStayWithinTheirShares(t *testing.T) {
	const total = 800 << 10
	dir := Dir(t.TempDir())
	w := newWriter(dir, "/shop/web", "/bank/web")
	w.store.budget.node = total
	logRequests(w, "/bank/web", 2000)
	logRequests(w, "/shop/web", 10_000)
	if size := diskUsage(t, dir, "/shop/web"); size > total/2 || size < total/4 {
		t.Errorf("the busy log has %d bytes", size)
	}
	shop := readAll(t, dir, "/shop/web")
	for i, line := range shop.Lines {
		if want := fmt.Sprintf("shop.test/%d ", 10_000-len(shop.Lines)+i); !strings.Contains(line, want) {
			t.Fatalf("line %d is %q, want %q", i, line, want)
		}
	}
	if !shop.Rotated {
		t.Error("the rotation was not reported")
	}

	// Further services shrink only their own team's logs, even those that get no more requests.
	w.Update(mapOf("/shop/web", "/shop/a", "/shop/b", "/shop/c", "/bank/web"))
	w.flush()
	if size := diskUsage(t, dir, "/shop/web"); size > total/8 {
		t.Errorf("the log has %d bytes after its share has shrunk", size)
	}
	if bank := readAll(t, dir, "/bank/web"); len(bank.Lines) != 2000 || bank.Rotated {
		t.Errorf("the other team has %d lines", len(bank.Lines))
	}
}

func TestLogThatCannotBeRotatedStopsGrowing(t *testing.T) {
	dir := Dir(t.TempDir())
	w := newWriter(dir, "/shop/web")
	w.store.budget.service = 100 << 10
	logRequests(w, "/shop/web", 1)
	path := filepath.Join(dir, dirName("/shop/web"), fileName)
	for n := 1; n <= rotatedFiles; n++ {
		if err := os.MkdirAll(fmt.Sprintf("%s.%d/obstacle", path, n), 0o700); err != nil {
			t.Fatal(err)
		}
	}

	logRequests(w, "/shop/web", 3000)
	data, err := os.ReadFile(path)
	if err != nil || len(data) > 100<<10 || len(w.Problems()) == 0 {
		t.Errorf("the log has %d bytes and the problems %q: %v", len(data), w.Problems(), err)
	}
}

func TestServicesWithSimilarIDsHaveSeparateLogs(t *testing.T) {
	long := "/" + strings.Repeat("x", 200)
	ids := []string{"/shop/web", "/shop_web", long + "/a", long + "b/a"}
	dir := Dir(t.TempDir())
	w := newWriter(dir, ids...)
	for _, id := range ids {
		logRequests(w, id, 1)
	}
	for _, id := range ids {
		if lines := readAll(t, dir, id).Lines; len(lines) != 1 {
			t.Errorf("%s has the lines %q, want only its own", id, lines)
		}
	}
}

func TestLogLastsAsLongAsItsService(t *testing.T) {
	dir := Dir(t.TempDir())
	w := newWriter(dir, "/shop/web")
	logRequests(w, "/shop/web", 1)

	unexposed := mapOf("/shop/web")
	unexposed.Services["/shop/web"].Routes = nil
	partial := &netmap.Map{Self: "self", Scope: &netmap.Scope{}}
	for name, m := range map[string]*netmap.Map{"no routes": unexposed, "no map": {}, "a partial map": partial} {
		w.Update(m)
		w.flush()
		if len(readAll(t, dir, "/shop/web").Lines) != 1 {
			t.Fatalf("the log is deleted with %s", name)
		}
	}

	// Another team takes the host, while a line is still queued.
	w.Update(mapOf("/shop/web"))
	w.Record("/shop/web", request("/"))
	w.Update(mapOf("/bank/web"))
	w.flush()
	if entries, err := os.ReadDir(dir); err != nil || len(entries) > 0 {
		t.Errorf("%v remain: %v", entries, err)
	}
}

func TestOverlappingProcessesLoseNoLines(t *testing.T) {
	dir := Dir(t.TempDir())
	var processes sync.WaitGroup
	for range 2 {
		w := newWriter(dir, "/shop/web")
		w.store.budget.service = 1 << 20
		processes.Go(func() { logRequests(w, "/shop/web", 2500) })
	}
	processes.Wait()
	lines := readAll(t, dir, "/shop/web").Lines
	isDamaged := func(line string) bool { return strings.Count(line, " ") != 7 }
	if len(lines) != 5000 || slices.ContainsFunc(lines, isDamaged) {
		t.Errorf("got %d lines, want 5000 whole ones", len(lines))
	}
}

func BenchmarkRecord(b *testing.B) {
	w := newWriter(Dir(b.TempDir()), "/shop/web")
	e := request("/cart/items")
	e.Task = "shop_web.instance-0b7f1c9e-5d0a-11f1-8c3e-0242ac110002._app.1"
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		w.Record("/shop/web", e)
		if i%10_000 == 0 {
			w.flush()
		}
	}
}
