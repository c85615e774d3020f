package webhook

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"sync"

	"muster/isolate/backoff"
	"muster/node/leader"
	"muster/node/problems"
)

// Path is the route of the webhooks.
const Path = "/muster/v1/webhooks"

const maxHooks = 10

var (
	validName = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,62}$`)
	})
	errInvalidURL = leader.Errorf(http.StatusBadRequest, "url is invalid: use https://HOST/PATH or http://HOST/PATH")
)

// Hook is a receiver of problems.
type Hook struct {
	Name     string            `json:"name"`
	URL      string            `json:"url"`
	Severity problems.Severity `json:"severity"` // the least severity that is sent [warning]
}

// id changes with any field, so that a changed webhook receives all current problems.
func (h Hook) id() string {
	return fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendln(nil, h.Name, h.URL, h.Severity)))
}

// Status describes a Hook without the secret parts of its URL.
type Status struct {
	Name     string            `json:"name"`
	Host     string            `json:"host"`
	Severity problems.Severity `json:"severity"`
	Error    string            `json:"error,omitempty"` // of the last delivery
}

// Routes implements leader.Feature.
func (f *Feature) Routes() []leader.Route {
	return []leader.Route{
		{Pattern: "GET " + Path, Handle: leader.JSON(f.serveList), Forwarders: leader.Operators},
		{Pattern: "PUT " + Path + "/{name}", Handle: leader.JSONBody(f.servePut), Forwarders: leader.Operators},
		{Pattern: "DELETE " + Path + "/{name}", Handle: leader.JSON(f.serveDelete), Forwarders: leader.Operators},
		{
			Pattern: "POST " + Path + "/{name}/test", Handle: leader.JSON(f.serveTest), Forwarders: leader.Operators,
			Timeout: 2 * postTimeout,
		},
	}
}

func (f *Feature) serveList(*http.Request) (any, error) {
	hooks, err := f.hooks.List()
	list := []Status{}
	for _, name := range slices.Sorted(maps.Keys(hooks)) {
		s := Status{Name: name, Host: hostOf(hooks[name].URL), Severity: hooks[name].Severity}
		if cause, failed := f.failures.Load(name); failed {
			s.Error = cause.(string)
		}
		list = append(list, s)
	}
	return list, err
}

// hostOf returns "" unless address is an HTTP URL.
func hostOf(address string) string {
	if u, err := url.Parse(address); err == nil && u.Hostname() != "" && (u.Scheme == "http" || u.Scheme == "https") {
		return u.Host
	}
	return ""
}

func (f *Feature) servePut(r *http.Request, h Hook) (any, error) {
	switch h.Name, h.Severity = r.PathValue("name"), cmp.Or(h.Severity, problems.Warning); {
	case !validName().MatchString(h.Name):
		return nil, leader.Errorf(http.StatusBadRequest,
			"name is %.80q: use up to 63 lowercase letters, digits and hyphens", h.Name)
	case !slices.Contains(problems.Severities, h.Severity):
		return nil, leader.Errorf(http.StatusBadRequest, "severity is %.40q: use critical, warning or info", h.Severity)
	case hostOf(h.URL) == "":
		return nil, errInvalidURL
	}
	return f.updateHooks(r, func(tx *leader.Tx[Hook]) error {
		if tx.Put(h.Name, h); len(tx.Encoded()) > maxHooks {
			return leader.Errorf(http.StatusConflict, "the cluster already has %d webhooks: remove one", maxHooks)
		}
		return nil
	})
}

func (f *Feature) serveDelete(r *http.Request) (any, error) {
	return f.updateHooks(r, func(tx *leader.Tx[Hook]) error {
		h, err := f.findHook(r)
		tx.Delete(h.Name)
		return err
	})
}

func (f *Feature) serveTest(r *http.Request) (any, error) {
	h, err := f.findHook(r)
	if err != nil {
		return nil, err
	}
	if _, err := f.post(r.Context(), h, newMessage()); err != nil {
		return nil, leader.Errorf(http.StatusFailedDependency, "webhook %s: %v", h.Name, err)
	}
	return struct{}{}, nil
}

func (f *Feature) findHook(r *http.Request) (Hook, error) {
	h, found, err := f.hooks.Get(r.PathValue("name"))
	if err == nil && !found {
		err = leader.Errorf(http.StatusNotFound, "no webhook %.80q: see `muster cluster webhook list`", r.PathValue("name"))
	}
	return h, err
}

func (f *Feature) updateHooks(r *http.Request, edit func(*leader.Tx[Hook]) error) (any, error) {
	err := f.hooks.Update(r.Context(), edit)
	backoff.Wake(f.changed)
	return struct{}{}, err
}
