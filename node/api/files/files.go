package files

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"os/user"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"muster/node/api"
	"muster/node/feature"
	"muster/offers/acl"
	"muster/offers/acl/mask"
	"muster/offers/mesos"
)

// Sandboxes finds the directory of a container's sandbox. run is a container ID or "latest". The returned path is
// trusted, but the directory's contents are not.
type Sandboxes interface {
	Sandbox(framework, executor, run string) (dir string, err error)
	// SandboxUser returns the user that the executor runs as, or "" if it is unknown.
	SandboxUser(framework, executor string) string
	// SandboxFramework returns the framework of an executor, or nil if it is unknown.
	SandboxFramework(framework, executor string) *mesos.FrameworkInfo
}

// Files provides read access to sandboxes and the daemon's log, and nothing else. No path, symlink or encoding can
// escape a sandbox, and only regular files and directories are opened.
type Files struct {
	sandboxes Sandboxes // nil if this node runs no tasks
	log       string    // path of the daemon's log file, or "" if there is none
	rules     *acl.Rules
	entry     api.GroupEntry
	searching chan struct{} // held during a search, so that searches use at most one CPU
	watcher   *watcher

	principal string // the caller
	request   *http.Request
}

// New returns a Files that serves the given sandboxes and the log file at path log, subject to rules.
func New(sandboxes Sandboxes, log string, rules *acl.Rules) *Files {
	return &Files{sandboxes: sandboxes, log: log, rules: rules, searching: make(chan struct{}, 1), watcher: &watcher{}}
}

// WithGroupEntry returns a copy of f that lets a group's deployers read the sandboxes of tasks that they could deploy.
func (f *Files) WithGroupEntry(entry api.GroupEntry) *Files {
	out := *f
	out.entry = entry
	return &out
}

// ForRequest returns a copy of f that authorizes access for the request's principal.
func (f *Files) ForRequest(r *http.Request) *Files {
	out := *f
	out.principal, out.request = feature.Principal(r), r
	return &out
}

const (
	readSize    = 64 << 10 // default length of a read, in bytes
	readSizeMax = 4 << 20  // maximum length of a read, in bytes
	listMax     = 100_000  // maximum number of directory entries that are listed
)

// sandboxPath matches the path of a sandbox in a client's request. Clients may send the virtual path or the full host
// path. The leading directories of a host path are ignored.
var sandboxPath = regexp.MustCompile(`^(?:/.*?)?/frameworks/([^/]+)/executors/([^/]+)/runs/([^/]+)(?:/(.*))?$`)

// target is a parsed client path. It refers to the daemon's log or to a path in a sandbox.
type target struct {
	log                      bool
	framework, executor, run string
	inside                   string // relative to the sandbox; "." is the sandbox itself
}

// parseTarget parses a client's path. The path is cleaned first, so it contains no ".." elements.
func parseTarget(name string) (target, bool) {
	if strings.ContainsRune(name, 0) {
		return target{}, false
	}
	clean := path.Clean("/" + name)
	if clean == "/master/log" || clean == "/slave/log" || clean == "/agent/log" {
		return target{log: true}, true
	}
	m := sandboxPath.FindStringSubmatch(clean)
	if m == nil {
		return target{}, false
	}
	return target{framework: m[1], executor: m[2], run: m[3], inside: cmp.Or(m[4], ".")}, true
}

// open opens the file or directory at a client-supplied path. The caller must close it.
func (f *Files) open(name string) (*os.File, fs.FileInfo, error) {
	if name == "" {
		return nil, nil, api.Errorf(http.StatusBadRequest, "Expecting 'path=value' in query.")
	}
	t, ok := parseTarget(name)
	switch {
	case !ok:
		return nil, nil, notFound(name)
	case !t.log && f.sandboxes == nil:
		return nil, nil, notFound(name)
	}
	if err := f.authorize(t); err != nil {
		return nil, nil, err
	}
	switch {
	case t.log && f.log == "":
		return nil, nil, api.Errorf(http.StatusNotFound, "'%s' is not kept in a file: this daemon logs to its standard error.", name)
	case t.log:
		return openWithin(filepath.Dir(f.log), filepath.Base(f.log), name, 0)
	}
	dir, err := f.sandboxes.Sandbox(t.framework, t.executor, t.run)
	if err != nil {
		return nil, nil, notFound(name)
	}
	return openWithin(dir, t.inside, name, f.restriction(t))
}

func notFound(name string) error { return api.Errorf(http.StatusNotFound, "'%s' not found.", name) }

// fileError converts err to a client error that does not reveal host paths.
func fileError(name string, err error) error {
	var number syscall.Errno
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR):
		return notFound(name)
	case errors.Is(err, errOutside):
		return api.Errorf(http.StatusForbidden, "'%s' leads out of its sandbox.", name)
	case errors.As(err, &number):
		return api.Errorf(http.StatusBadRequest, "'%s' cannot be opened: %v.", name, number)
	}
	return api.Errorf(http.StatusBadRequest, "'%s' cannot be opened.", name)
}

// List returns the entries of the named directory, sorted by path.
func (f *Files) List(name string) ([]*mesos.FileInfo, error) {
	dir, info, err := f.open(name)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	if !info.IsDir() {
		return nil, api.Errorf(http.StatusBadRequest, "'%s' is not a directory.", name)
	}
	names, err := dir.Readdirnames(listMax)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, fileError(name, err) // the directory was removed concurrently
	}
	slices.Sort(names)
	base := strings.TrimSuffix(name, "/")
	who := owners{map[uint32]string{}, map[uint32]string{}}
	masked := mask.Applies(f.rules, f.principal)
	var infos []*mesos.FileInfo
	for _, n := range names {
		var st unix.Stat_t
		if unix.Fstatat(int(dir.Fd()), n, &st, unix.AT_SYMLINK_NOFOLLOW) != nil {
			continue // the entry was removed concurrently
		}
		if masked {
			n = mask.FileName(n)
		}
		infos = append(infos, fileInfo(base+"/"+n, &st, who))
	}
	return infos, nil
}

func fileInfo(p string, st *unix.Stat_t, who owners) *mesos.FileInfo {
	return &mesos.FileInfo{
		Path:  new(p),
		Size:  new(uint64(max(st.Size, 0))),
		Mtime: &mesos.TimeInfo{Nanoseconds: new(st.Mtim.Nano())},
		Nlink: new(int32(st.Nlink)),
		Mode:  new(st.Mode),
		Uid:   new(who.user(st.Uid)),
		Gid:   new(who.group(st.Gid)),
	}
}

// owners caches the names of users and groups by ID.
type owners struct{ users, groups map[uint32]string }

func (o owners) user(id uint32) string {
	return nameOf(o.users, id, func(text string) string {
		if u, err := user.LookupId(text); err == nil {
			return u.Username
		}
		return text
	})
}

func (o owners) group(id uint32) string {
	return nameOf(o.groups, id, func(text string) string {
		if g, err := user.LookupGroupId(text); err == nil {
			return g.Name
		}
		return text
	})
}

func nameOf(known map[uint32]string, id uint32, name func(number string) string) string {
	if _, ok := known[id]; !ok {
		known[id] = name(strconv.FormatUint(uint64(id), 10))
	}
	return known[id]
}

// Read reads up to length bytes of a file, starting at offset. It also returns the size of the file.
func (f *Files) Read(name string, offset uint64, length *uint64) (size uint64, data []byte, err error) {
	file, info, err := f.openFile(name)
	if err != nil {
		return 0, nil, err
	}
	defer file.Close()
	want := uint64(readSize)
	if length != nil {
		want = min(*length, readSizeMax)
	}
	size = uint64(info.Size())
	if offset >= size {
		return size, []byte{}, nil
	}
	data = make([]byte, min(want, size-offset))
	got, err := file.ReadAt(data, int64(offset))
	if err != nil && !errors.Is(err, io.EOF) {
		return 0, nil, fmt.Errorf("read %s: %w", name, err)
	}
	return size, data[:got], nil
}

// openFile is like open but rejects directories.
func (f *Files) openFile(name string) (*os.File, fs.FileInfo, error) {
	file, info, err := f.open(name)
	if err != nil {
		return nil, nil, err
	}
	if info.IsDir() {
		return nil, nil, errors.Join(api.Errorf(http.StatusBadRequest, "Cannot read a directory."), file.Close())
	}
	return file, info, nil
}

// Routes adds /files/browse, /files/read, /files/download and /muster/v1/output.
func (f *Files) Routes(mux *api.Router) {
	mux.Endpoint("GET /files/browse", feature.Everyone, f.browse)
	mux.Endpoint("GET /files/read", feature.Everyone, f.read)
	mux.Endpoint("GET /files/download", feature.Everyone, f.download)
	mux.Route("GET /muster/v1/output", feature.Everyone, f.output)
}

// VirtualPaths returns a map from virtual paths to real paths. It covers only the daemon's log file, if there is one.
func (f *Files) VirtualPaths() map[string]string {
	names := map[string]string{}
	if f.log != "" {
		names["/master/log"], names["/slave/log"] = f.log, f.log
	}
	return names
}

// dirEntry is one entry in the response of /files/browse.
type dirEntry struct {
	GID   string `json:"gid"`
	Mode  string `json:"mode"`
	Mtime int64  `json:"mtime"`
	Nlink int32  `json:"nlink"`
	Path  string `json:"path"`
	Size  uint64 `json:"size"`
	UID   string `json:"uid"`
}

func (f *Files) browse(w http.ResponseWriter, r *http.Request) error {
	infos, err := f.ForRequest(r).List(r.URL.Query().Get("path"))
	if err != nil {
		return err
	}
	list := []dirEntry{}
	for _, i := range infos {
		list = append(list, dirEntry{
			GID: i.GetGid(), UID: i.GetUid(), Path: i.GetPath(), Size: i.GetSize(), Nlink: i.GetNlink(),
			Mode: modeText(i.GetMode()), Mtime: i.GetMtime().GetNanoseconds() / 1e9,
		})
	}
	return api.WriteValue(w, r, list)
}

// modeText formats a file mode as ls -l does.
func modeText(mode uint32) string {
	kind := map[uint32]string{
		syscall.S_IFDIR: "d", syscall.S_IFLNK: "l", syscall.S_IFIFO: "p", syscall.S_IFSOCK: "s", syscall.S_IFBLK: "b", syscall.S_IFCHR: "c",
	}[mode&syscall.S_IFMT]
	return cmp.Or(kind, "-") + fs.FileMode(mode & 0o777).String()[1:]
}

// read serves /files/read, which returns {data, offset}. If the request has no offset, it returns the file's size as
// the offset.
func (f *Files) read(w http.ResponseWriter, r *http.Request) error {
	q := r.URL.Query()
	offset, err := intValue(q, "offset")
	if err != nil {
		return err
	}
	length, err := intValue(q, "length")
	if err != nil {
		return err
	}
	want := uint64(readSize)
	if length >= 0 {
		want = uint64(length)
	}
	if offset < 0 {
		want = 0
	}
	size, data, err := f.ForRequest(r).Read(q.Get("path"), uint64(max(offset, 0)), &want)
	if err != nil {
		return err
	}
	if offset < 0 {
		offset = int64(size)
	}
	return api.WriteValue(w, r, map[string]any{"data": string(data), "offset": offset})
}

// intValue parses an optional integer parameter. It returns -1 if the parameter is absent.
func intValue(q url.Values, name string) (int64, error) {
	text := q.Get(name)
	if text == "" {
		return -1, nil
	}
	n, err := strconv.ParseInt(text, 10, 64)
	switch {
	case err != nil:
		return 0, api.Errorf(http.StatusBadRequest, "Failed to parse %s: '%s' is not a whole number.", name, text)
	case n < -1:
		return 0, api.Errorf(http.StatusBadRequest, "Negative %s provided: %d.", name, n)
	}
	return n, nil
}

func (f *Files) download(w http.ResponseWriter, r *http.Request) error {
	name := r.URL.Query().Get("path")
	file, info, err := f.ForRequest(r).openFile(name)
	if err != nil {
		return err
	}
	defer file.Close()
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Disposition", "attachment; filename*=UTF-8''"+url.PathEscape(path.Base(name)))
	w.Header().Set("X-Content-Type-Options", "nosniff")
	http.ServeContent(api.WithWriteDeadlines(w), r, "", info.ModTime(), file)
	return nil
}
