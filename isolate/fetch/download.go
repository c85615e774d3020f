package fetch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate"
	"muster/isolate/fsuser"
)

// content is the open content of a URI. It can be read once.
type content struct {
	io.ReadCloser
	size int64       // in bytes; -1 if unknown
	mode fs.FileMode // permissions of the fetched file; for a local file, those of the original

	total   int64  // size of the whole file if the content is an HTTP response, which may be a part; -1 if unknown
	version string // the HTTP response's ETag, or else its Last-Modified; may be ""

	// saveAs is set for a file that nodes share. It stores the file at path, and the content cannot be read.
	saveAs func(ctx context.Context, path string) error
}

const plainMode = 0o644

// errStalled means that no data arrived within the stall timeout.
var errStalled = errors.New("nothing was received")

// open starts reading the content of the item. Canceling ctx also aborts later reads.
func (j *job) open(ctx context.Context, it item) (content, error) {
	if it.remote != nil {
		from, err := j.openRemote(ctx, it)
		if err == nil {
			from = j.withProgress(it, from)
		}
		return from, err
	}
	return openLocal(it.local, j.reader, j.hidden)
}

func (j *job) withProgress(it item, from content) content {
	now := time.Now()
	from.ReadCloser = &progressReader{
		ReadCloser: from.ReadCloser, job: j, shown: it.redacted, size: from.size, began: now, last: now,
	}
	return from
}

// request sends the HTTP request for an http, https or S3 URI.
func (j *job) request(ctx context.Context, it item, p part) (content, error) {
	if isObject(it.remote) {
		return j.getObject(ctx, it.remote, p)
	}
	return j.fetcher.get(ctx, it.remote.String(), p)
}

// openRemote starts a download with the protocol that the URI's scheme names.
func (j *job) openRemote(ctx context.Context, it item) (content, error) {
	switch scheme := it.remote.Scheme; {
	case isObject(it.remote), scheme == "http", scheme == "https":
		return j.request(ctx, it, part{})
	case scheme == "ftp", scheme == "ftps":
		return j.fetcher.getFTP(ctx, it.remote)
	}
	return j.readHDFS(ctx, it.remote)
}

// statusError is an HTTP response other than 200.
type statusError struct {
	status int
	code   string // code in S3's error document, such as SignatureDoesNotMatch; "" if there is none
	region string // the S3 bucket's region, if the server reported it
}

// s3ErrorCode matches the error code in an S3 error response. The rest of the response is not reported, because it can
// quote the request.
var s3ErrorCode = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`<Code>([\w.]{1,64})</Code>`)
})

func newStatusError(r *http.Response) statusError {
	e := statusError{status: r.StatusCode}
	if strings.Contains(r.Header.Get("Content-Type"), "html") {
		return e
	}
	body, _ := io.ReadAll(io.LimitReader(r.Body, 4<<10)) // on error, only the status is reported
	if match := s3ErrorCode().FindSubmatch(body); match != nil {
		e.code = string(match[1])
	}
	return e
}

func (e statusError) Error() string {
	text := fmt.Sprintf("the server answered %d %s", e.status, http.StatusText(e.status))
	if e.code != "" {
		text += fmt.Sprintf(" (%.64s)", e.code)
	}
	if e.region != "" && e.status/100 == 3 {
		text += fmt.Sprintf("; the bucket is in region %.64s", e.region)
	}
	return text
}

// maxRedirects is the maximum number of redirects to follow. It equals curl's default.
const maxRedirects = 50

// checkRedirect prevents credentials from leaking to the target of a redirect. By default, net/http sends the previous
// URL as the Referer, including any signature in its query, and it does not remove S3's authentication headers.
func checkRedirect(next *http.Request, via []*http.Request) error {
	if len(via) > maxRedirects {
		return fmt.Errorf("redirected more than %d times", maxRedirects)
	}
	next.Header.Del("Referer")
	if first := via[0].URL; next.URL.Scheme != first.Scheme || next.URL.Host != first.Host {
		maps.DeleteFunc(next.Header, func(name string, _ []string) bool {
			return name == "Authorization" || strings.HasPrefix(name, "X-Amz-")
		})
	}
	return nil
}

// get sends an HTTP request and returns the response body.
func (f *Fetcher) get(ctx context.Context, url string, p part) (content, error) {
	return f.withStallTimeout(ctx, func(ctx context.Context) (content, error) {
		request, err := http.NewRequestWithContext(ctx, p.method(), url, nil)
		if err != nil {
			return content{}, errors.New("the URI is not a valid URL")
		}
		request.Header.Set("User-Agent", isolate.UserAgent)
		maps.Copy(request.Header, p.header())
		response, err := f.client.Do(request)
		if err != nil {
			return content{}, err
		}
		return p.contentOf(response)
	})
}

// part selects what to request of a file. The zero value selects all of it.
type part struct {
	metadataOnly bool
	byteRange    string // value of the Range header
}

func (p part) method() string {
	if p.metadataOnly {
		return http.MethodHead
	}
	return http.MethodGet
}

func (p part) header() http.Header {
	if p.byteRange == "" {
		return nil
	}
	return http.Header{"Range": {p.byteRange}}
}

// contentOf returns the body of a response that has the requested part or the whole file.
func (p part) contentOf(response *http.Response) (content, error) {
	from := content{
		ReadCloser: response.Body, size: response.ContentLength, total: response.ContentLength, mode: plainMode,
		version: cmp.Or(response.Header.Get("ETag"), response.Header.Get("Last-Modified")),
	}
	if response.StatusCode == http.StatusPartialContent && p.byteRange != "" {
		var first, last int64
		_, err := fmt.Sscanf(response.Header.Get("Content-Range"), "bytes %d-%d/%d", &first, &last, &from.total)
		if err == nil && strings.HasPrefix(p.byteRange, fmt.Sprintf("bytes=%d-", first)) {
			from.size = from.total - first
			return from, nil
		}
	}
	if response.StatusCode != http.StatusOK {
		return content{}, errors.Join(newStatusError(response), response.Body.Close())
	}
	return from, nil
}

// withStallTimeout calls open, and aborts the download if no data arrives for the stall timeout. The context passed to
// open is canceled when the download is closed.
func (f *Fetcher) withStallTimeout(ctx context.Context, open func(context.Context) (content, error)) (content, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(f.cfg.Stall, func() { cancel(fmt.Errorf("%w for %v", errStalled, f.cfg.Stall)) })
	stop := func() {
		timer.Stop()
		cancel(nil)
	}
	from, err := open(ctx)
	if err != nil {
		err = downloadError(ctx, err)
		stop()
		return content{}, err
	}
	timer.Reset(f.cfg.Stall)
	from.ReadCloser = &download{ctx: ctx, body: from.ReadCloser, timer: timer, stall: f.cfg.Stall, stop: stop}
	return from, nil
}

// progressReader periodically logs the progress of a download to the task's stderr.
type progressReader struct {
	io.ReadCloser
	job         *job
	shown       string
	size, done  int64
	began, last time.Time
}

func (t *progressReader) Read(b []byte) (int, error) {
	n, err := t.ReadCloser.Read(b)
	t.done += int64(n)
	if now := time.Now(); now.Sub(t.last) >= t.job.fetcher.cfg.progress {
		t.last = now
		of := ""
		if t.size > 0 {
			of = fmt.Sprintf(" of %d", t.size>>20)
		}
		t.job.logf("Fetched %d%s MB of '%s' in %v", t.done>>20, of, t.shown, now.Sub(t.began).Round(time.Second))
	}
	return n, err
}

// downloadError returns the error to report for a failed download. If ctx was canceled, that is the cause of the
// cancellation. Otherwise it is err with the URL removed, because the URL may contain a password.
func downloadError(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	for e := err; e != nil; e = errors.Unwrap(e) {
		if op, ok := e.(*net.OpError); ok {
			return op
		}
	}
	if _, after, found := strings.Cut(err.Error(), "\": "); found {
		return errors.New(after)
	}
	return err
}

// download is the body of a remote file. Reading it fails when the transfer stalls.
type download struct {
	ctx   context.Context
	body  io.ReadCloser
	timer *time.Timer
	stall time.Duration
	stop  func()
}

func (d *download) Read(b []byte) (int, error) {
	n, err := d.body.Read(b)
	if n > 0 {
		d.timer.Reset(d.stall)
	}
	if err != nil && !errors.Is(err, io.EOF) && d.ctx.Err() != nil {
		err = context.Cause(d.ctx)
	}
	return n, err
}

func (d *download) Close() error {
	d.stop()
	return d.body.Close()
}

// openLocal opens a host file with the permissions of the task's user. It rejects paths that are hidden from tasks.
func openLocal(path string, who fsuser.User, hidden []string) (content, error) {
	var file *os.File
	err := who.Do(func() (err error) {
		file, err = openRegular(path, hidden)
		return err
	})
	if err != nil {
		return content{}, err
	}
	info, err := file.Stat()
	if err != nil {
		return content{}, errors.Join(err, file.Close())
	}
	return content{ReadCloser: file, size: info.Size(), mode: info.Mode().Perm() & 0o755}, nil
}

// openRegular opens path only if it is a regular file outside /proc. Other files are unsafe: opening a device can have
// side effects, opening a FIFO blocks, and files in /proc would expose the daemon's data. To avoid a race, openRegular
// checks an O_PATH descriptor and then reopens that same descriptor.
func openRegular(path string, hidden []string) (*os.File, error) {
	node, err := unix.Openat2(unix.AT_FDCWD, path, &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_NO_MAGICLINKS})
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	defer unix.Close(node)
	var st unix.Stat_t
	var system unix.Statfs_t
	if err := errors.Join(unix.Fstat(node, &st), unix.Fstatfs(node, &system)); err != nil {
		return nil, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	if st.Mode&unix.S_IFMT != unix.S_IFREG || system.Type == unix.PROC_SUPER_MAGIC {
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	handle := fmt.Sprintf("/proc/self/fd/%d", node)
	real, err := os.Readlink(handle)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	for _, dir := range hidden {
		if real == dir || strings.HasPrefix(real, dir+"/") {
			return nil, &fs.PathError{Op: "open", Path: path, Err: fs.ErrPermission}
		}
	}
	fd, err := unix.Open(handle, unix.O_RDONLY|unix.O_CLOEXEC|unix.O_NOCTTY, 0)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	return os.NewFile(uintptr(fd), path), nil
}

// realPaths resolves the symlinks in dirs, so that they can be compared with a file's real path. It skips directories
// that do not exist.
func realPaths(dirs []string) ([]string, error) {
	var real []string
	for _, dir := range dirs {
		r, err := filepath.EvalSymlinks(dir)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		if r, err = filepath.Abs(r); err != nil {
			return nil, err
		}
		real = append(real, r)
	}
	return real, nil
}
