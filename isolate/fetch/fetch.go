package fetch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"muster/isolate"
	"muster/isolate/egress"
	"muster/isolate/fsuser"
	"muster/isolate/lib/beneath"
	"muster/isolate/lib/fair"
)

// Config configures a Fetcher. Dir is required.
type Config struct {
	Dir       string        // cache directory, owned by the fetcher
	CacheSize int64         // maximum size of the cache in bytes; 0 disables the cache
	Stall     time.Duration // a download fails if no data arrives for this long [1m]
	Home      string        // base directory for relative paths; if empty, they are rejected
	Hidden    []string      // host directories and files that tasks must not see
	Quota     bool          // limit the fetched data to the task's disk resource

	progress   time.Duration // interval between progress messages during a download [10s]
	retryPause time.Duration // wait before the first retry of an S3 request [250ms]
}

// Fetcher is the step that fetches the URIs of a command. It is safe for
// concurrent use.
type Fetcher struct {
	cfg    Config
	client *http.Client
	cache  *cache          // nil if the cache is disabled
	fill   Fill            // nil unless EnableSharing has been called
	large  *fair.Semaphore // limits concurrent unpacking of archives that need a lot of memory

	succeeded, failed atomic.Uint64
}

var _ isolate.Step = (*Fetcher)(nil)

// New returns a Fetcher. It reuses the cache entries that it finds in cfg.Dir.
func New(cfg Config) (*Fetcher, error) {
	cfg.Stall = cmp.Or(cfg.Stall, time.Minute)
	cfg.progress = cmp.Or(cfg.progress, 10*time.Second)
	cfg.retryPause = cmp.Or(cfg.retryPause, 250*time.Millisecond)
	f := &Fetcher{cfg: cfg, large: fair.NewSemaphore(maxLargeUnpacks)}
	var err error
	if cfg.CacheSize > 0 {
		if f.cache, err = openCache(cfg.Dir, cfg.CacheSize); err != nil {
			return nil, fmt.Errorf("fetcher cache: %w", err)
		}
	}
	transport := &http.Transport{
		Proxy:                 http.ProxyFromEnvironment,
		DialContext:           (&net.Dialer{Timeout: cfg.Stall}).DialContext,
		TLSHandshakeTimeout:   cfg.Stall,
		ResponseHeaderTimeout: cfg.Stall,
		ForceAttemptHTTP2:     true,
		DisableCompression:    true, // store the file exactly as it is served
		DisableKeepAlives:     true, // most servers get only one request
	}
	f.client = &http.Client{Transport: egress.Transport{Transport: transport}, CheckRedirect: checkRedirect}
	return f, nil
}

// Name returns the step's name for use in error messages.
func (f *Fetcher) Name() string { return "fetch" }

// Cleanup does nothing, because fetched files stay in the sandbox.
func (f *Fetcher) Cleanup(context.Context, isolate.ID) error { return nil }

// List returns nil, because an interrupted fetch leaves files only in the sandbox.
func (f *Fetcher) List() ([]isolate.ID, error) { return nil, nil }

// Stats holds counters since the Fetcher was created, and the current cache usage.
type Stats struct {
	Succeeded, Failed    uint64 // number of tasks whose fetch succeeded or failed
	CacheSize, CacheUsed int64  // in bytes
}

// Stats returns the current statistics.
func (f *Fetcher) Stats() Stats {
	s := Stats{Succeeded: f.succeeded.Load(), Failed: f.failed.Load()}
	if f.cache != nil {
		s.CacheSize, s.CacheUsed = f.cache.size, f.cache.usage()
	}
	return s
}

// CacheDir returns the directory of the cache.
func (f *Fetcher) CacheDir() string { return f.cfg.Dir }

// EvictAll evicts all cache entries that are not being read.
func (f *Fetcher) EvictAll() {
	if f.cache != nil {
		f.cache.mu.Lock()
		defer f.cache.mu.Unlock()
		f.cache.evict(f.cache.size)
		_ = f.cache.sweepShared(0) // the next eviction tries again
	}
}

// Prepare fetches spec's inputs, and then the URIs of its command in order. A repeated call fetches them again. Errors
// name the URI, and wrap isolate.ErrStart unless ctx was canceled.
func (f *Fetcher) Prepare(ctx context.Context, spec *isolate.Spec) error {
	if spec.Restart { // a restarted container finds the files in its sandbox
		return nil
	}
	if err := f.fetchInputs(ctx, spec); err != nil || len(spec.Command.GetUris()) == 0 {
		return err
	}
	err := f.fetch(egress.NewContext(ctx, spec.Egress), spec)
	if err == nil {
		f.succeeded.Add(1)
		return nil
	}
	f.failed.Add(1)
	if ctx.Err() != nil {
		return err
	}
	// Keep this text unchanged, because Mesos clients use it to recognize a failed fetch. Mesos:
	// src/slave/containerizer/fetcher.cpp.
	return fmt.Errorf("%w: Failed to fetch all URIs for container '%s': %w", isolate.ErrStart, spec.ID, err)
}

func (f *Fetcher) fetch(ctx context.Context, spec *isolate.Spec) (err error) {
	uris := spec.Command.GetUris()
	if spec.BuiltIn {
		uris = nameByPath(uris)
	}
	var items []item
	for _, uri := range uris {
		it, err := parse(uri, f.cfg.Home)
		if err != nil {
			return fmt.Errorf("failed to fetch '%s': %w", it.redacted, err)
		}
		items = append(items, it)
	}
	job, err := f.newJob(spec)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, job.close()) }()
	for _, it := range items {
		if err := job.fetchItem(ctx, it); err != nil {
			err = fmt.Errorf("failed to fetch '%s': %w", it.redacted, redactedError{err})
			job.logf("%v", err)
			return err
		}
	}
	return nil
}

// job holds the state of the fetch for one container.
type job struct {
	fetcher *Fetcher
	spec    *isolate.Spec
	owner   fsuser.User // owner of the files written to the sandbox
	reader  fsuser.User // user whose permissions apply when reading host files
	hidden  []string    // real paths of the directories that tasks must not read
	sandbox *os.Root
	dir     *os.File // the open sandbox directory
	guard   *diskGuard
	log     *os.File // the task's stderr, where Mesos's fetcher also logs
}

func (f *Fetcher) newJob(spec *isolate.Spec) (*job, error) {
	who, err := fsuser.Lookup(spec.User)
	j := &job{fetcher: f, spec: spec, owner: who, reader: who}
	if spec.Root != nil && spec.Root.User != nil {
		u := spec.Root.User
		j.owner = fsuser.User{UID: u.UID, GID: u.GID, Groups: u.Groups}
		if spec.User != "" && !fsuser.Exists(spec.User) { // the user exists only in the image, so read host files as nobody
			j.reader, err = fsuser.Nobody, nil
		}
	}
	if err != nil {
		return nil, err
	}
	if j.hidden, err = realPaths(slices.Concat([]string{f.cfg.Dir}, f.cfg.Hidden, spec.HiddenPaths)); err != nil {
		return nil, fmt.Errorf("hidden directories: %w", err)
	}
	if j.sandbox, err = spec.OpenSandbox(spec.Sandbox); err != nil {
		return nil, fmt.Errorf("sandbox: %w", err)
	}
	if j.dir, err = j.sandbox.Open("."); err != nil {
		return nil, errors.Join(fmt.Errorf("sandbox: %w", err), j.close())
	}
	limit := int64(0)
	if f.cfg.Quota {
		limit = spec.Resources.Scalar("disk") * (1 << 20) / 1000
	}
	if j.guard, err = newDiskGuard(j.dir, limit); err != nil {
		return nil, errors.Join(err, j.close())
	}
	err = j.owner.Do(func() (err error) {
		j.log, err = beneath.RequireRegular(j.sandbox.OpenFile("stderr", os.O_CREATE|os.O_WRONLY|os.O_APPEND|syscall.O_NONBLOCK, 0o644))
		return err
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("sandbox: %w", err), j.close())
	}
	return j, nil
}

func (j *job) close() error {
	var err error
	for _, f := range []*os.File{j.dir, j.log} {
		if f != nil {
			err = errors.Join(err, f.Close())
		}
	}
	return errors.Join(err, j.sandbox.Close())
}

// logf writes a line to the task's stderr. It ignores write errors, so that a full disk does not fail an otherwise
// successful fetch.
func (j *job) logf(format string, args ...any) {
	_, _ = fmt.Fprintf(j.log, time.Now().Format("2006-01-02 15:04:05.000 ")+"fetcher: "+format+"\n", args...)
}

// fetchItem fetches one URI into the sandbox.
func (j *job) fetchItem(ctx context.Context, it item) error {
	if it.uri.GetCache() {
		done, err := j.throughCache(ctx, it)
		if done || err != nil {
			return err
		}
	}
	j.logf("Fetching '%s' directly into the sandbox directory", it.redacted)
	from, err := j.open(ctx, it)
	if err != nil {
		return err
	}
	defer from.Close()
	return j.owner.Do(func() error {
		if err := j.store(ctx, it, from); err != nil {
			return err
		}
		if archiveKind(it) == "" {
			return nil
		}
		file, err := beneath.RequireRegular(j.sandbox.OpenFile(it.name, os.O_RDONLY|syscall.O_NONBLOCK, 0))
		if err != nil {
			return err
		}
		defer file.Close()
		return j.unpack(ctx, it, file)
	})
}

// throughCache fetches a URI through the cache. If the result done is false, the caller must fetch the URI without the
// cache.
func (j *job) throughCache(ctx context.Context, it item) (done bool, err error) {
	c := j.fetcher.cache
	if c == nil {
		j.logf("Not cached: this agent has no cache")
		return false, nil
	}
	if it.remote != nil && isObject(it.remote) { // only callers with the same credentials share an entry
		s := j.objectStore(it.remote)
		it.key += fmt.Sprintf("\x00%q", []string{s.Endpoint, s.AccessKeyID, s.SecretAccessKey, s.SessionToken})
	}
	it.key += j.spec.Egress.CacheKey()
	name := c.name(j.spec.User, it)
	download := func(ctx context.Context) (content, error) {
		if c.shared != nil && it.shareable() {
			return j.openShared(ctx, it, name)
		}
		return j.open(ctx, it)
	}
	file, hit, release, err := c.open(ctx, name, download, it.sum)
	if errors.Is(err, errBypass) {
		j.logf("%v: '%s'", err, it.redacted)
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer release()
	defer file.Close()
	if hit {
		j.logf("Fetching '%s' from the cache", it.redacted)
	} else {
		j.logf("Fetching '%s' through the cache", it.redacted)
	}
	info, err := file.Stat()
	if err != nil {
		return false, err
	}
	return true, j.owner.Do(func() error {
		if archiveKind(it) != "" {
			return j.unpack(ctx, it, file)
		}
		it.sum = checksum{} // already verified when it was added to the cache
		return j.store(ctx, it, content{ReadCloser: file, size: info.Size(), mode: info.Mode().Perm()})
	})
}

// store writes the downloaded content to its destination in the sandbox. It must be called as the task's user.
func (j *job) store(ctx context.Context, it item, from content) (err error) {
	if dir := filepath.Dir(it.name); dir != "." {
		if err := j.sandbox.MkdirAll(dir, 0o755); err != nil {
			return err
		}
	}
	to, err := beneath.RequireRegular(j.sandbox.OpenFile(it.name, os.O_CREATE|os.O_TRUNC|os.O_WRONLY|syscall.O_NONBLOCK, 0o644))
	if err != nil {
		return err
	}
	err = transfer(ctx, j.guard.limitWriter(to), from, it.sum)
	if err == nil {
		mode := from.mode
		if it.uri.GetExecutable() {
			mode = 0o755
		}
		err = to.Chmod(mode)
	}
	if err = errors.Join(err, to.Close()); err != nil {
		return errors.Join(err, j.sandbox.Remove(it.name))
	}
	j.logf("Fetched '%s' to '%s'", it.redacted, redactURLs(it.name))
	return nil
}
