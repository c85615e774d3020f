package logreader_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/api/logreader"
	"muster/node/api/logreader/logtest"
	"muster/node/api/logstream"
)

// result holds the frames of a request.
type result struct {
	text   strings.Builder
	frames map[logstream.Type][]logstream.Frame // without their data
}

func (r *result) add(f logstream.Frame) error {
	if len(f.Data) > logstream.MaxData {
		return fmt.Errorf("a frame has %d bytes", len(f.Data))
	}
	if r.frames == nil {
		r.frames = map[logstream.Type][]logstream.Frame{}
	}
	r.text.Write(f.Data)
	f.Data = nil
	r.frames[f.Type] = append(r.frames[f.Type], f)
	return nil
}

func read(t *testing.T, files *logtest.Files, req logstream.Request) *result {
	t.Helper()
	r := &result{}
	if err := new(logreader.Reader).Read(t.Context(), files, req, r.add); err != nil {
		t.Fatal(err)
	}
	if len(r.frames[logstream.End]) != len(req.Files) || len(r.frames[logstream.Finished]) != 1 {
		t.Errorf("the stream is incomplete: %+v", r.frames)
	}
	return r
}

func paths(names ...string) (files []logstream.File) {
	for _, name := range names {
		files = append(files, logstream.File{Path: name})
	}
	return files
}

func second(n int64) logstream.Time { return logstream.Time{At: time.Unix(n, 0)} }

func TestSelection(t *testing.T) {
	files := &logtest.Files{}
	files.Write("a", "a1\na", 1)
	files.Write("b", "b\x1b[1m2\n", 2)
	files.Write("a", "3\n", 3)
	files.Write("b", "b4", 4)
	const b2 = "b\x1b[1m2\n"
	both := paths("a", "b")
	for i, c := range []struct {
		req  logstream.Request
		want string
	}{
		{logstream.Request{Files: both}, "a1\n" + b2 + "a3\nb4"},
		{logstream.Request{Files: []logstream.File{{Path: "a", Order: 1}, {Path: "b"}}}, b2 + "b4a1\na3\n"},
		{logstream.Request{Files: both, Tail: new(1)}, "a3\nb4"},
		{logstream.Request{Files: both, Tail: new(0)}, ""},
		{logstream.Request{Files: both, Grep: "[34]$"}, "a3\nb4\n"},
		{logstream.Request{Files: both, Grep: "[12]$", Tail: new(1)}, "a1\n" + b2},
		{logstream.Request{Files: both, Grep: "b2"}, ""},
		{logstream.Request{Files: both, Grep: "b2", IgnoreEscapes: true}, b2},
		{logstream.Request{Files: both, Since: second(4)}, "b4"},
		{logstream.Request{Files: paths("b"), Until: second(4), Tail: new(1), Follow: true}, b2},
		{logstream.Request{Files: []logstream.File{{Path: "a", Before: new(int64(3))}}, Tail: new(1)}, "a1\n"},
		{logstream.Request{Files: []logstream.File{{Path: "a", From: new(int64(3))}}, Tail: new(0)}, "a3\n"},
		{logstream.Request{Files: []logstream.File{{Path: "a", From: new(int64(99))}}}, "a1\na3\n"},
		{logstream.Request{Files: paths("missing", "a")}, "a1\na3\n"},
	} {
		if got := read(t, files, c.req).text.String(); got != c.want {
			t.Errorf("case %d: got %q, want %q", i, got, c.want)
		}
	}
}

func TestTailOfMatchesReadsOnlyTheEnd(t *testing.T) {
	files := &logtest.Files{}
	files.Write("a", strings.Repeat("status=200\nstatus=500\n", 500_000), 1)
	r := read(t, files, logstream.Request{Files: paths("a"), Grep: "=200", Tail: new(10)})
	if r.text.String() != strings.Repeat("status=200\n", 10) || !r.frames[logstream.Start][0].Earlier {
		t.Errorf("got %q, %+v", r.text.String(), r.frames)
	}
	if files.BytesRead() > 200_000 {
		t.Errorf("read %d bytes", files.BytesRead())
	}
}

func TestLinesLongerThanABlock(t *testing.T) {
	long := "x" + strings.Repeat("-", 500_000) + "y\n"
	huge := strings.Repeat("=", 3*logstream.MaxData) + "z\n"
	files := &logtest.Files{}
	files.Write("a", "first\n"+long+huge+"last\n", 1)
	for i, c := range []struct {
		req  logstream.Request
		want string
	}{
		{logstream.Request{}, "first\n" + long + huge + "last\n"},
		{logstream.Request{Tail: new(3)}, long + huge + "last\n"},
		{logstream.Request{Grep: "^x-+y$", Tail: new(1)}, long},
		{logstream.Request{Grep: "z"}, "===z\n"},
	} {
		c.req.Files = paths("a")
		if got := read(t, files, c.req).text.String(); got != c.want {
			t.Errorf("case %d: got %d bytes, want %d", i, len(got), len(c.want))
		}
	}
}

func TestFollowWaitsForFilesAndWholeMatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files := &logtest.Files{}
		files.Write("a", "old match\nnew mat", 1)
		req := logstream.Request{Files: paths("a", "b"), Grep: "match", Tail: new(0), Follow: true}
		r := &result{}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go new(logreader.Reader).Read(ctx, files, req, r.add)

		synctest.Wait()
		files.Write("a", "ch\nother\n", 2)
		synctest.Wait() // no time passes, so nothing is polled
		if got := r.text.String(); got != "new match\n" {
			t.Errorf("got %q", got)
		}

		files.Write("b", "first match\n", 3)
		time.Sleep(time.Second)
		synctest.Wait()
		if got := r.text.String(); got != "new match\nfirst match\n" || len(r.frames[logstream.Error]) > 0 {
			t.Errorf("got %q, %+v", got, r.frames)
		}
	})
}

func TestFollowStopsAtUntil(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files := &logtest.Files{}
		files.Write("a", "a\n", 1)
		until := logstream.Time{At: time.Now().Add(time.Minute)}
		read(t, files, logstream.Request{Files: paths("a"), Until: until, Follow: true})
		if !time.Now().Equal(until.At) {
			t.Errorf("stopped at %v, want %v", time.Now(), until.At)
		}
	})
}

func FuzzTailAndGrepAgreeWithAPlainFilter(f *testing.F) {
	f.Add("a\nb\nab", "\n\nb\na", uint8(2))
	f.Fuzz(func(t *testing.T, first, second string, tail uint8) {
		files := &logtest.Files{}
		files.Write("a", first, 1)
		files.Write("a", second, 2)
		var want []string
		for line := range strings.Lines(first + second) {
			if strings.Contains(line, "a") {
				want = append(want, strings.TrimSuffix(line, "\n")+"\n")
			}
		}
		want = want[max(len(want)-int(tail), 0):]

		got := read(t, files, logstream.Request{Files: paths("a"), Grep: "a", Tail: new(int(tail))}).text.String()
		if got != strings.Join(want, "") {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
