package kubeapitest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"muster/node/frameworks/kubernetes/object"
)

// Server is an http.RoundTripper. It ignores selectors, and a patch replaces whole top-level fields. Names must be
// unique across namespaces.
type Server struct {
	mu        sync.Mutex
	changed   *sync.Cond
	resources map[string]*resource
}

type resource struct {
	objects map[string]fields
	events  []string // the index is the resource version
	mode    Mode
}

type fields = map[string]json.RawMessage

// Mode is how the server responds to requests for a resource.
type Mode int

// The modes of a resource.
const (
	Healthy Mode = iota
	Lagging      // watches deliver no events
	Down         // requests and watches fail
)

// ErrDown is the error of requests in the mode Down.
var ErrDown = errors.New("the API server is down")

// New returns a server without objects.
func New() *Server {
	s := &Server{resources: map[string]*resource{}}
	s.changed = sync.NewCond(&s.mu)
	return s
}

// update calls f with the lock held, and wakes the watches.
func (s *Server) update(kind string, f func(*resource)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.resources[kind] == nil {
		s.resources[kind] = &resource{objects: map[string]fields{}}
	}
	f(s.resources[kind])
	s.changed.Broadcast()
}

// SetMode sets the mode of a resource, such as "pods".
func (s *Server) SetMode(kind string, mode Mode) { s.update(kind, func(r *resource) { r.mode = mode }) }

// Put creates or patches an object. It panics if text is not a JSON object with metadata.
func (s *Server) Put(kind, text string) {
	s.update(kind, func(r *resource) { r.put("", []byte(text)) })
}

// Delete deletes an object, if it exists.
func (s *Server) Delete(kind, name string) { s.update(kind, func(r *resource) { r.remove(name) }) }

// List returns all objects of a resource as JSON.
func (s *Server) List(kind string) (text string) {
	s.update(kind, func(r *resource) { text = r.list("") })
	return text
}

func (r *resource) put(name string, text []byte) {
	patch, merged := decode[fields](text), fields{}
	if name == "" {
		name = decode[object.Meta](patch["metadata"]).Name
	}
	maps.Copy(merged, r.objects[name])
	maps.Copy(merged, patch)
	r.objects[name] = merged
	r.events = append(r.events, `{"type": "MODIFIED", "object": `+encode(merged)+`}`)
}

func (r *resource) remove(name string) {
	if o, exists := r.objects[name]; exists {
		delete(r.objects, name)
		r.events = append(r.events, `{"type": "DELETED", "object": `+encode(o)+`}`)
	}
}

func (r *resource) list(namespace string) string {
	var items []fields
	for _, name := range slices.Sorted(maps.Keys(r.objects)) {
		o := r.objects[name]
		if own := decode[object.Meta](o["metadata"]).Namespace; namespace == "" || own == "" || own == namespace {
			items = append(items, o)
		}
	}
	return fmt.Sprintf(`{"metadata": {"resourceVersion": "%d"}, "items": %s}`, len(r.events), encode(items))
}

var pathPattern = regexp.MustCompile(`/v1(?:/namespaces/([^/]+))?/([^/]+)/?([^/]*)`)

// RoundTrip gets, lists, watches, creates, patches or deletes objects.
func (s *Server) RoundTrip(request *http.Request) (response *http.Response, err error) {
	match := pathPattern.FindStringSubmatch(request.URL.Path)
	namespace, kind, name := match[1], match[2], match[3]
	body, err := io.ReadAll(request.Body)
	if err != nil {
		return nil, err
	}
	response = &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader("{}"))}
	s.update(kind, func(r *resource) {
		switch query := request.URL.Query(); {
		case r.mode == Down:
			err = ErrDown
		case query.Has("watch"):
			var version int
			version, err = strconv.Atoi(query.Get("resourceVersion"))
			reader, writer := io.Pipe()
			response.Body = reader
			go func() { writer.CloseWithError(s.sendEvents(request.Context(), kind, version, writer)) }()
		case request.Method == http.MethodGet && name != "":
			if response.Body = io.NopCloser(strings.NewReader(encode(r.objects[name]))); r.objects[name] == nil {
				response.StatusCode = http.StatusNotFound
			}
		case request.Method == http.MethodGet:
			response.Body = io.NopCloser(strings.NewReader(r.list(namespace)))
		case request.Method == http.MethodDelete:
			r.remove(name)
		default:
			r.put(name, body)
		}
	})
	return response, err
}

func (s *Server) sendEvents(ctx context.Context, kind string, next int, w io.Writer) (err error) {
	defer context.AfterFunc(ctx, func() { s.update(kind, func(*resource) {}) })()
	for ; err == nil; next++ {
		var event string
		s.update(kind, func(r *resource) {
			for ctx.Err() == nil && (r.mode == Lagging || r.mode == Healthy && next == len(r.events)) {
				s.changed.Wait()
			}
			if err = ctx.Err(); r.mode == Down {
				err = ErrDown
			} else if err == nil {
				event = r.events[next]
			}
		})
		if err == nil {
			_, err = io.WriteString(w, event)
		}
	}
	return err
}

func decode[T any](text []byte) (value T) {
	if err := json.Unmarshal(text, &value); err != nil {
		panic(fmt.Errorf("%w in %s", err, text))
	}
	return value
}

func encode(value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return string(text)
}
