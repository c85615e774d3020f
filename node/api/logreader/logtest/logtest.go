package logtest

import (
	"encoding/json"
	"net/http"
	"slices"
	"sync"

	"muster/isolate/logs"
	"muster/node/api/logreader"
	"muster/node/api/logstream"
	"muster/node/feature"
)

// Files is a logreader.Source. The zero value has no files. It is safe for concurrent use.
type Files struct {
	mu        sync.Mutex
	files     map[string]*file
	bytesRead int
}

type file struct {
	text     []byte
	deleted  int64 // number of bytes that rotation has deleted
	samples  []logs.Sample
	watchers []func()
}

// Write appends to a file at a time in Unix seconds. It creates the file if necessary.
func (s *Files) Write(path, text string, second int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.files == nil {
		s.files = map[string]*file{}
	}
	if s.files[path] == nil {
		s.files[path] = &file{}
	}

	f := s.files[path]
	f.text = append(f.text, text...)
	f.samples = append(f.samples, logs.Sample{Time: second * 1000, Position: int64(len(f.text))})
	for _, changed := range f.watchers {
		changed()
	}
}

// Rotate deletes the output of a file before a position.
func (s *Files) Rotate(path string, position int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.files[path].deleted = position
}

// BytesRead returns the amount of output that ReadOutput has returned.
func (s *Files) BytesRead() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.bytesRead
}

func (s *Files) withFile(path string, use func(*file)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.files[path] == nil {
		return feature.Errorf(http.StatusNotFound, "%s not found", path)
	}
	use(s.files[path])
	return nil
}

func (s *Files) ReadOutput(path string, position int64, buf []byte) (c logs.Chunk, err error) {
	err = s.withFile(path, func(f *file) {
		c = logs.Chunk{Offset: max(position, f.deleted), End: int64(len(f.text))}
		if position > c.End {
			c.Offset = f.deleted
		}
		c.N = copy(buf, f.text[c.Offset:])
		s.bytesRead += c.N
	})
	return c, err
}

func (s *Files) OutputSamples(path string) (samples []logs.Sample, err error) {
	err = s.withFile(path, func(f *file) { samples = slices.Clone(f.samples) })
	return samples, err
}

func (s *Files) WatchOutput(path string, changed func()) (stop func(), err error) {
	return func() {}, s.withFile(path, func(f *file) { f.watchers = append(f.watchers, changed) })
}

// ServeHTTP serves logstream.Path, as if one agent had all files.
func (s *Files) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var req logstream.Request
	if err := json.NewDecoder(r.Body).Decode(&req); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	out := logstream.NewWriter(w, http.NewResponseController(w).Flush)
	defer out.Close()
	_ = new(logreader.Reader).Read(r.Context(), s, req, out.Send) // the client sees that Finished is missing
}
