package files

import (
	"net/http"
	"os"
	"path"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate/logs"
	"muster/node/api"
)

// Response headers of GET /muster/v1/output: the position of the first byte returned, and the position of the next byte
// that the task will write.
const (
	positionHeader = "Muster-Position"
	endHeader      = "Muster-End"
	timesHeader    = "Muster-Times" // with times=true and any data; see logs.FormatTimes
)

// ReadOutput reads task output from the named file and its rotated predecessors into buf. position is a byte offset
// into all the output that the task has ever written to the file.
func (f *Files) ReadOutput(name string, position int64, buf []byte) (logs.Chunk, error) {
	return f.readOutput(name, position, time.Time{}, buf)
}

// OutputSamples returns when the named file reached some of its lengths.
func (f *Files) OutputSamples(name string) (samples []logs.Sample, err error) {
	err = f.withOutput(name, func(dir *os.File, file string) (err error) {
		samples, err = logs.Samples(dir, file)
		return err
	})
	return samples, err
}

// readOutput starts at the time since instead of at position, unless since is zero.
func (f *Files) readOutput(name string, position int64, since time.Time, buf []byte) (c logs.Chunk, err error) {
	err = f.withOutput(name, func(dir *os.File, file string) (err error) {
		if !since.IsZero() {
			if position, err = logs.PositionAt(dir, file, since); err != nil {
				return err
			}
		}
		c, err = logs.Read(dir, file, position, buf)
		return err
	})
	return c, err
}

// withOutput authorizes access to an output file, and calls read with its directory and its name in that directory.
func (f *Files) withOutput(name string, read func(dir *os.File, file string) error) error {
	t, ok := parseTarget(name)
	if !ok || t.log || t.inside == "." || f.sandboxes == nil {
		return notFound(name)
	}
	if err := f.authorize(t); err != nil {
		return err
	}
	sandbox, err := f.sandboxes.Sandbox(t.framework, t.executor, t.run)
	if err != nil {
		return notFound(name)
	}
	dir, info, err := openWithin(sandbox, path.Dir(t.inside), name, 0)
	if err != nil {
		return err
	}
	defer dir.Close()
	if !info.IsDir() || f.restriction(t) == unix.O_DIRECTORY {
		return notFound(name)
	}
	if restrict := f.restriction(t); restrict != 0 {
		log, _, err := openWithin(sandbox, t.inside, name, restrict)
		if err != nil {
			return err
		}
		defer log.Close()
	}
	if err := read(dir, path.Base(t.inside)); err != nil {
		return fileError(name, err)
	}
	return nil
}

// output serves GET /muster/v1/output?path=&position=&length=&grep=. The position may be an age, as in since:10m.
func (f *Files) output(w http.ResponseWriter, r *http.Request) error {
	q := r.URL.Query()
	name := q.Get("path")
	if name == "" {
		return api.Errorf(http.StatusBadRequest, "Expecting 'path=value' in query.")
	}
	var since time.Time
	if text, isAge := strings.CutPrefix(q.Get("position"), "since:"); isAge {
		age, err := time.ParseDuration(text)
		if err != nil || age < 0 {
			return api.Errorf(http.StatusBadRequest, "position is %.40q: use an age such as since:10m", q.Get("position"))
		}
		since = time.Now().Add(-age)
		q.Del("position")
	}
	position, err := intValue(q, "position")
	if err != nil {
		return err
	}
	length, err := intValue(q, "length")
	if err != nil {
		return err
	}
	if length < 0 {
		length = readSize
	}
	buf := make([]byte, min(length, readSizeMax))
	c, err := f.ForRequest(r).readOutput(name, max(position, 0), since, buf)
	if pattern := q.Get("grep"); err == nil && c.N > 0 && pattern != "" {
		c, err = f.ForRequest(r).searchOutput(r.Context(), name, pattern, c.Offset, buf)
	}
	if err == nil && c.N > 0 && q.Get("times") == "true" {
		err = f.ForRequest(r).withOutput(name, func(dir *os.File, file string) error {
			times, err := logs.FormatTimes(dir, file)
			w.Header().Set(timesHeader, times)
			return err
		})
	}
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set(positionHeader, strconv.FormatInt(c.Offset, 10))
	w.Header().Set(endHeader, strconv.FormatInt(c.End, 10))
	_, err = w.Write(buf[:c.N])
	return err
}
