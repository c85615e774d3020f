package fetch

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"
	"golang.org/x/sys/unix"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/offers/mesos"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// site is a file server that counts requests.
type site struct {
	*httptest.Server
	files    map[string][]byte
	requests atomic.Int32
}

func newSite(t *testing.T, files map[string][]byte) *site {
	s := &site{files: files}
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.requests.Add(1)
		body, ok := s.files[r.URL.Path]
		if !ok {
			http.NotFound(w, r)
			return
		}
		if r.URL.Query().Get("chunked") == "" {
			w.Header().Set("Content-Length", strconv.Itoa(len(body)))
		}
		w.WriteHeader(http.StatusOK)
		_, _ = w.Write(body)
	}))
	t.Cleanup(s.Close)
	return s
}

func newFetcher(t *testing.T, size int64) *Fetcher {
	t.Helper()
	f, err := New(Config{Dir: filepath.Join(t.TempDir(), "cache"), CacheSize: size})
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func uri(value string) *mesos.CommandInfo_URI { return &mesos.CommandInfo_URI{Value: &value} }

func cached(value string) *mesos.CommandInfo_URI {
	return &mesos.CommandInfo_URI{Value: &value, Cache: new(true)}
}

// spec returns the Spec of a container with a new sandbox that runs as the test's own user.
func spec(t *testing.T, uris ...*mesos.CommandInfo_URI) *isolate.Spec {
	return &isolate.Spec{
		ID: "c", Sandbox: t.TempDir(), User: strconv.Itoa(os.Geteuid()),
		Command: &mesos.CommandInfo{Value: new("true"), Uris: uris},
	}
}

func prepare(t *testing.T, f *Fetcher, s *isolate.Spec) {
	t.Helper()
	if err := f.Prepare(t.Context(), s); err != nil {
		t.Fatal(err)
	}
}

func want(t *testing.T, s *isolate.Spec, name, content string) {
	t.Helper()
	got, err := os.ReadFile(filepath.Join(s.Sandbox, name))
	if err != nil || string(got) != content {
		t.Errorf("%s holds %.80q, %v; want %q", name, got, err, content)
	}
}

func TestFilesAreFetched(t *testing.T) {
	site := newSite(t, map[string][]byte{"/a/tool": []byte("over http")})
	local := filepath.Join(t.TempDir(), "local")
	if err := os.WriteFile(local, []byte("from here"), 0o644); err != nil {
		t.Fatal(err)
	}
	tool := uri(site.URL + "/a/tool")
	tool.Executable = new(true)
	query := uri(site.URL + "/a/tool?x=1")
	named := uri("file://" + local)
	named.OutputFile = new("deep/in/it")
	s := spec(t, tool, query, named, uri(local), uri("file://localhost"+local+"#sha256="+sha256Of("from here")))
	prepare(t, newFetcher(t, 0), s)
	want(t, s, "tool", "over http")
	want(t, s, "tool?x=1", "over http")
	want(t, s, "deep/in/it", "from here")
	want(t, s, "local", "from here")
	if info, err := os.Stat(filepath.Join(s.Sandbox, "tool")); err != nil || info.Mode().Perm() != 0o755 {
		t.Errorf("executable: %v %v", info.Mode(), err)
	}
	if info, err := os.Stat(filepath.Join(s.Sandbox, "tool?x=1")); err != nil || info.Mode().Perm() != 0o644 {
		t.Errorf("wrong mode for a non-executable file: %v %v", info.Mode(), err)
	}
	log, err := os.ReadFile(filepath.Join(s.Sandbox, "stderr"))
	if err != nil || strings.Count(string(log), "Fetched '") != 5 {
		t.Errorf("stderr: %v\n%s", err, log)
	}
}

func sha256Of(content string) string {
	sum := sha256.Sum256([]byte(content))
	return hex.EncodeToString(sum[:])
}

func TestFetchErrorsNameTheURI(t *testing.T) {
	site := newSite(t, map[string][]byte{"/f": []byte("content"), "/bad.tar": []byte("no archive"), "/bad.tar.gz": []byte("no archive")})
	out := func(name string) *mesos.CommandInfo_URI {
		u := uri(site.URL + "/f")
		u.OutputFile = &name
		return u
	}
	secret := strings.Replace(site.URL, "://", "://joe:pass@", 1) + "/none"
	for _, c := range []struct {
		uri  *mesos.CommandInfo_URI
		says string
	}{
		{uri(site.URL + "/none"), "404"},
		{uri("http://127.0.0.1:1/f"), "refused"},
		{uri("gopher://host/f"), "cannot fetch from gopher"},
		{uri("hdfs:///f"), "has no host"},
		{uri("relative/f"), "frameworks_home"},
		{uri("file://host/f"), "absolute path"},
		{uri("/no/such/file"), "no such file"},
		{uri("/dev/null"), "not a regular file"},
		{uri("/proc/self/environ"), "not a regular file"},
		{uri(t.TempDir()), "not a regular file"},
		{uri(site.URL), "has no file name"},
		{uri(site.URL + "/d/"), "has no file name"},
		{uri(site.URL + "/it's"), "quote"},
		{out("../f"), "output_file"},
		{out("/f"), "output_file"},
		{out(""), "output_file"},
		{uri(site.URL + "/f#sha256=" + sha256Of("other")), "its sha256 is " + sha256Of("content")},
		{cached(site.URL + "/f#sha256=" + sha256Of("other")), "its sha256 is " + sha256Of("content")},
		{uri(site.URL + "/f#sha256=12"), "not 64 hex digits"},
		{uri(site.URL + "/bad.tar"), "unpack"},
		{uri(site.URL + "/bad.tar.gz"), "unpack"},
	} {
		f, s := newFetcher(t, 1<<20), spec(t, c.uri)
		err := f.Prepare(t.Context(), s)
		if err != nil && !strings.Contains(err.Error(), "Failed to fetch all URIs for container") {
			t.Errorf("error %v does not contain Mesos's text \"Failed to fetch all URIs for container\"", err)
		}
		if !errors.Is(err, isolate.ErrStart) || !strings.Contains(err.Error(), c.says) || !strings.Contains(err.Error(), c.uri.GetValue()) {
			t.Errorf("%s: %v, want %q", c.uri, err, c.says)
		}
		if f.Stats().Failed != 1 || f.Stats().CacheUsed != 0 {
			t.Errorf("%s: %+v", c.uri, f.Stats())
		}
	}
	err := newFetcher(t, 0).Prepare(t.Context(), spec(t, uri(secret)))
	if err == nil || strings.Contains(err.Error(), "pass") {
		t.Errorf("want an error without the password, got %v", err)
	}
}

func TestHiddenFilesAreNotFetched(t *testing.T) {
	hidden := t.TempDir()
	key := filepath.Join(hidden, "key")
	way := filepath.Join(t.TempDir(), "way")
	if err := errors.Join(os.WriteFile(key, nil, 0o644), os.Symlink(hidden, way)); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "secrets")
	if err := os.WriteFile(file, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	f, err := New(Config{Dir: t.TempDir(), Hidden: []string{hidden, file, "/not/there"}})
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{key, way + "/key", file} {
		if err := f.Prepare(t.Context(), spec(t, uri(path))); !errors.Is(err, fs.ErrPermission) {
			t.Errorf("%s: %v", path, err)
		}
	}
}

func TestLocalFilesAreReadAsTheUser(t *testing.T) {
	isolatetest.Need(t, unix.CAP_SETUID, unix.CAP_CHOWN)
	secret := filepath.Join(t.TempDir(), "secret")
	site := newSite(t, map[string][]byte{"/f": []byte("x")})
	if err := os.WriteFile(secret, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	f := newFetcher(t, 1<<20)
	for _, u := range []*mesos.CommandInfo_URI{uri(secret), cached(secret)} {
		s := spec(t, u)
		s.User = "65534"
		if err := errors.Join(os.Chown(s.Sandbox, 65534, 65534), f.Prepare(t.Context(), s)); !errors.Is(err, fs.ErrPermission) {
			t.Errorf("%s: %v", u, err)
		}
	}
	s := spec(t, cached(site.URL+"/f"))
	s.User = "65534"
	if err := os.Chown(s.Sandbox, 65534, 65534); err != nil {
		t.Fatal(err)
	}
	prepare(t, f, s)
	var st unix.Stat_t
	if err := unix.Stat(filepath.Join(s.Sandbox, "f"), &st); err != nil || st.Uid != 65534 {
		t.Errorf("the fetched file belongs to user %d, want 65534 (%v)", st.Uid, err)
	}
}

func TestFetchAsUserThatExistsOnlyInImage(t *testing.T) {
	isolatetest.Need(t, unix.CAP_SETUID, unix.CAP_CHOWN)
	site := newSite(t, map[string][]byte{"/f": []byte("x")})
	f := newFetcher(t, 0)
	s := spec(t, uri(site.URL+"/f"))
	s.User, s.Root = "of-the-image", &isolate.Root{User: &isolate.User{UID: 700, GID: 701}}
	if err := s.ChownSandbox(700, 701); err != nil {
		t.Fatal(err)
	}
	prepare(t, f, s)
	var st unix.Stat_t
	if err := unix.Stat(filepath.Join(s.Sandbox, "f"), &st); err != nil || st.Uid != 700 || st.Gid != 701 {
		t.Errorf("the fetched file belongs to %d:%d, want 700:701 (%v)", st.Uid, st.Gid, err)
	}
	// A user ID from the image may belong to a different user on the host. The task must not be able to fetch that host
	// user's files.
	private := filepath.Join(t.TempDir(), "private")
	if err := errors.Join(os.WriteFile(private, nil, 0o600), os.Chown(private, 700, 701)); err != nil {
		t.Fatal(err)
	}
	s.Command.Uris = []*mesos.CommandInfo_URI{uri(private)}
	for _, s.User = range []string{"of-the-image", "700", "0"} {
		if err := f.Prepare(t.Context(), s); !errors.Is(err, fs.ErrPermission) {
			t.Errorf("fetching a file of host user 700 as %s: got %v, want ErrPermission", s.User, err)
		}
	}
}

func TestSecondFetchUsesCache(t *testing.T) {
	site := newSite(t, map[string][]byte{"/f": []byte("content")})
	f := newFetcher(t, 1<<20)
	for range 3 {
		s := spec(t, cached(site.URL+"/f"))
		prepare(t, f, s)
		want(t, s, "f", "content")
	}
	if n := site.requests.Load(); n != 1 {
		t.Errorf("got %d requests, want 1", n)
	}
	again, err := New(f.cfg) // simulate a daemon restart
	if err != nil {
		t.Fatal(err)
	}
	s := spec(t, cached(site.URL+"/f"))
	prepare(t, again, s)
	other := spec(t, cached(site.URL+"/f"))
	other.User = "" // root gets a separate cache entry
	if os.Geteuid() == 0 {
		prepare(t, again, other)
	}
	if n := site.requests.Load(); os.Geteuid() == 0 && n != 2 {
		t.Errorf("got %d requests after a restart and a fetch by another user, want 2", n)
	}
	if got := again.Stats().CacheUsed; got > 14 || got < 7 {
		t.Errorf("cache holds %d bytes, want 7 to 14", got)
	}
}

func TestConcurrentFetchesShareOneDownload(t *testing.T) {
	asked, go_on := make(chan struct{}, 10), make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked <- struct{}{}
		<-go_on
		_, _ = w.Write([]byte("content"))
	}))
	defer server.Close()
	f := newFetcher(t, 1<<20)
	var all sync.WaitGroup
	first, leave := context.WithCancel(t.Context())
	all.Go(func() { // the first caller cancels, and the others still get the file
		if err := f.Prepare(first, spec(t, cached(server.URL+"/f"))); !errors.Is(err, context.Canceled) {
			t.Errorf("canceled fetch: got %v, want context.Canceled", err)
		}
	})
	<-asked
	for range 5 {
		s := spec(t, cached(server.URL+"/f"))
		all.Go(func() {
			if err := f.Prepare(t.Context(), s); err != nil {
				t.Error(err)
			}
			want(t, s, "f", "content")
		})
	}
	for waiting := 0; waiting < 6; {
		f.cache.mu.Lock()
		for _, fl := range f.cache.flights {
			waiting = fl.waiting
		}
		f.cache.mu.Unlock()
	}
	leave()
	close(go_on)
	all.Wait()
	if len(asked) != 0 {
		t.Errorf("got %d unexpected extra requests", len(asked))
	}
}

// A caller that arrives while an abandoned download is being canceled starts a new download.
func TestCacheRestartsAbandonedDownload(t *testing.T) {
	c, err := openCache(t.TempDir(), 1000)
	if err != nil {
		t.Fatal(err)
	}
	ending, end := make(chan struct{}), make(chan struct{})
	slow := func(ctx context.Context) (content, error) {
		<-ctx.Done()
		close(ending)
		<-end
		return content{}, context.Cause(ctx)
	}
	quick := func(context.Context) (content, error) {
		return content{ReadCloser: io.NopCloser(strings.NewReader("text")), size: 4, mode: plainMode}, nil
	}
	awaited := func() { // poll, because the other goroutines run in real time
		for yes := false; !yes; time.Sleep(time.Millisecond) {
			c.mu.Lock()
			yes = c.flights["x"] != nil && c.flights["x"].waiting == 1
			c.mu.Unlock()
		}
	}
	first, leave := context.WithCancel(t.Context())
	left, got := make(chan error), make(chan error)
	go func() {
		_, _, _, err := c.open(first, "x", slow, checksum{})
		left <- err
	}()
	awaited()
	leave()
	<-ending
	go func() {
		file, _, release, err := c.open(t.Context(), "x", quick, checksum{})
		if err == nil {
			file.Close()
			release()
		}
		got <- err
	}()
	awaited()
	close(end)
	if err := <-left; !errors.Is(err, context.Canceled) {
		t.Errorf("first fetch: got %v, want context.Canceled", err)
	}
	if err := <-got; err != nil {
		t.Errorf("second fetch failed: %v", err)
	}
}

func TestCacheEvictsLeastRecentlyUsed(t *testing.T) {
	site := newSite(t, map[string][]byte{"/a": make([]byte, 400), "/b": make([]byte, 400), "/c": make([]byte, 400), "/big": make([]byte, 1001)})
	f := newFetcher(t, 1000)
	get := func(name string) {
		t.Helper()
		s := spec(t, cached(site.URL+"/"+name))
		prepare(t, f, s)
		want(t, s, strings.TrimSuffix(name, "?chunked=1"), string(site.files["/"+strings.TrimSuffix(name, "?chunked=1")]))
	}
	get("a")
	get("b")
	get("a") // b is now the least recently used
	get("c") // evicts b from the cache
	get("a")
	if n := site.requests.Load(); n != 3 {
		t.Errorf("the server got %d requests for the fetch sequence a, b, a, c, a, want 3", n)
	}
	get("big") // larger than the cache, so it is fetched directly
	if u := f.Stats().CacheUsed; u != 800 {
		t.Errorf("cache holds %d bytes, want 800", u)
	}
	s := spec(t, cached(site.URL+"/a?chunked=1"))
	site.files["/a"] = make([]byte, 100_000) // too long for net/http to send a Content-Length
	prepare(t, f, s)
	if u := f.Stats().CacheUsed; u != 800 {
		t.Errorf("cache holds %d bytes after a download of unknown size, want 800", u)
	}
	// An entry that is being read is not evicted.
	it, err := parse(cached(site.URL+"/c"), "")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"a", "c"} {
		it.key = site.URL + "/" + name
		file, _, release, err := f.cache.open(t.Context(), f.cache.name(s.User, it), nil, checksum{})
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		defer release()
	}
	get("b")
	if u := f.Stats().CacheUsed; u != 800 {
		t.Errorf("cache holds %d bytes, want 800", u)
	}
}

func TestStalledDownloadTimesOut(t *testing.T) {
	end := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/body" {
			w.Header().Set("Content-Length", "100")
			_, _ = w.Write([]byte("a little"))
			w.(http.Flusher).Flush()
		}
		<-end
	}))
	defer server.Close()
	defer close(end)
	f := newFetcher(t, 1<<20)
	f.cfg.Stall = 50 * time.Millisecond
	for _, u := range []*mesos.CommandInfo_URI{uri(server.URL + "/header"), uri(server.URL + "/body"), cached(server.URL + "/body")} {
		s := spec(t, u)
		if err := f.Prepare(t.Context(), s); !errors.Is(err, errStalled) {
			t.Errorf("%s: %v", u, err)
		}
		if _, err := os.Stat(filepath.Join(s.Sandbox, "body")); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("a partial file was left behind: %v", err)
		}
	}
}

func TestFetchStopsWhenContextIsCanceled(t *testing.T) {
	asked, end := make(chan struct{}, 2), make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { asked <- struct{}{}; <-end }))
	defer server.Close()
	defer close(end)
	f := newFetcher(t, 1<<20)
	killed := errors.New("task was killed")
	for _, u := range []*mesos.CommandInfo_URI{uri(server.URL + "/f"), cached(server.URL + "/f")} {
		ctx, cancel := context.WithCancelCause(t.Context())
		go func() { <-asked; cancel(killed) }()
		if err := f.Prepare(ctx, spec(t, u)); !errors.Is(err, killed) || errors.Is(err, isolate.ErrStart) {
			t.Errorf("%s: %v", u, err)
		}
	}
}

// A long download logs its progress, even if it goes through the cache.
func TestLongDownloadsLogProgress(t *testing.T) {
	site := newSite(t, map[string][]byte{"/big": make([]byte, 3<<20)})
	f := newFetcher(t, 10<<20)
	f.cfg.progress = time.Nanosecond
	for _, u := range []*mesos.CommandInfo_URI{uri(site.URL + "/big"), cached(site.URL + "/big")} {
		s := spec(t, u)
		prepare(t, f, s)
		log, err := os.ReadFile(filepath.Join(s.Sandbox, "stderr"))
		if err != nil || !strings.Contains(string(log), "Fetched 1 of 3 MB of '"+site.URL+"/big' in 0s") {
			t.Errorf("stderr: %v\n%.500s", err, log)
		}
	}
}

// Another task in the same top-level sandbox may have put a symlink or another file at the destination of a download.
func TestFIFOAtDestinationDoesNotBlockFetch(t *testing.T) {
	site := newSite(t, map[string][]byte{"/f": make([]byte, 1<<20)})
	s := spec(t, uri(site.URL+"/f"))
	pipe := filepath.Join(s.Sandbox, "f")
	if err := unix.Mkfifo(pipe, 0o644); err != nil {
		t.Fatal(err)
	}
	reader, err := os.OpenFile(pipe, os.O_RDONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	if err := newFetcher(t, 0).Prepare(t.Context(), s); err == nil {
		t.Error("fetching a named pipe succeeded, want an error")
	}
}
