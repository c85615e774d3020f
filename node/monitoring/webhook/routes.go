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
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/feature"
	"muster/node/limits"
	"muster/node/problems"
	"muster/node/users"
	"muster/offers/registry"
)

// Path is the route of the webhooks.
const Path = "/muster/v1/webhooks"

const (
	defaultDelay = 2 * time.Minute // outlasts a reboot
	maxDelay     = 24 * time.Hour
)

var (
	validName = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,62}$`)
	})
	errInvalidURL = feature.Errorf(http.StatusBadRequest, "url is invalid: use https://HOST/PATH or http://HOST/PATH")
)

// Hook is a receiver of problems.
type Hook struct {
	Name     string            `json:"name"`
	URL      string            `json:"url"`
	Severity problems.Severity `json:"severity"` // the least severity that is sent [warning]

	// A request that omits these fields keeps their values, or gets the defaults of a new webhook.
	Format Format `json:"format,omitempty"`
	Delay  string `json:"delay,omitempty"` // how long a problem must last, such as 2m

	Salt    string `json:"salt,omitempty"`    // of id; ignored in requests
	AddedBy string `json:"addedBy,omitempty"` // the admin who set the URL; ignored in requests
}

func (h Hook) delay() time.Duration {
	d, _ := time.ParseDuration(h.Delay) // it has been validated, or is empty
	return d
}

// id changes with the URL and severity, so that the webhook then receives all current problems.
func (h Hook) id() string {
	return fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendln(nil, h.Name, h.Salt+h.URL, h.Severity)))
}

// Status describes a Hook without the secret parts of its URL.
type Status struct {
	Name     string            `json:"name"`
	Host     string            `json:"host"`
	Severity problems.Severity `json:"severity"`
	Format   Format            `json:"format"`
	Delay    string            `json:"delay"`
	Error    string            `json:"error,omitempty"` // of the last delivery
}

func (h Hook) status() Status {
	return Status{
		Name: h.Name, Host: hostOf(h.URL), Severity: h.Severity, Format: cmp.Or(h.Format, Generic), Delay: h.delay().String(),
	}
}

// Routes implements feature.Feature.
func (f *Feature) Routes() []feature.Route {
	return []feature.Route{
		{Pattern: "GET " + Path, Handle: feature.JSON(f.serveList), Forwarders: feature.Operators},
		{Pattern: "PUT " + Path + "/{name}", Handle: feature.JSONBody(f.servePut), Forwarders: feature.Operators},
		{Pattern: "DELETE " + Path + "/{name}", Handle: feature.JSON(f.serveDelete), Forwarders: feature.Operators},
		{
			Pattern: "POST " + Path + "/{name}/test", Handle: feature.JSON(f.serveTest), Forwarders: feature.Operators,
			Timeout: 2 * postTimeout,
		},
	}
}

func (f *Feature) serveList(*http.Request) (any, error) {
	hooks, err := f.hooks.List()
	list := []Status{}
	for _, name := range slices.Sorted(maps.Keys(hooks)) {
		s := hooks[name].status()
		if cause, failed := f.failures.Load(name); failed {
			s.Error = cause.(error).Error()
		}
		list = append(list, s)
	}
	return list, err
}

// Credentials lists the webhooks for a users.Review. The issuer of an unreadable one is unknown.
func (f *Feature) Credentials() (list []users.Credential) {
	var stored map[string][]byte
	f.cfg.Terms.Read(func(s *registry.State) { stored = s.Entries(Store) })
	for name := range stored {
		c := users.Credential{Kind: users.Webhook, ID: name, Command: "muster cluster webhook rm " + name}
		if h, _, err := f.hooks.Get(name); err == nil {
			c.Issuer, c.Holder = h.AddedBy, hostOf(h.URL)
		}
		list = append(list, c)
	}
	return list
}

// hostOf returns "" unless address is an HTTP URL.
func hostOf(address string) string {
	if u, err := url.Parse(address); err == nil && u.Hostname() != "" && (u.Scheme == "http" || u.Scheme == "https") {
		return u.Host
	}
	return ""
}

func (f *Feature) servePut(r *http.Request, h Hook) (any, error) {
	delay, delayErr := time.ParseDuration(cmp.Or(h.Delay, "0"))
	switch h.Name, h.Severity = r.PathValue("name"), cmp.Or(h.Severity, problems.Warning); {
	case !validName().MatchString(h.Name):
		return nil, feature.Errorf(http.StatusBadRequest,
			"name is %.80q: use up to 63 lowercase letters, digits and hyphens", h.Name)
	case !slices.Contains(problems.Severities, h.Severity):
		return nil, feature.Errorf(http.StatusBadRequest, "severity is %.40q: use critical, warning or info", h.Severity)
	case hostOf(h.URL) == "":
		return nil, errInvalidURL
	case h.Format != "" && !slices.Contains(formats, h.Format):
		return nil, feature.Errorf(http.StatusBadRequest, "format is %.40q: use %s", h.Format, FormatNames)
	case delayErr != nil || delay < 0 || delay > maxDelay:
		return nil, feature.Errorf(http.StatusBadRequest, "delay is %.40q: use a duration from 0s to 24h", h.Delay)
	}
	stored, err := f.applyDefaults(h)
	if err != nil {
		return nil, err
	}
	caller, err := f.cfg.Caller(r)
	if err != nil {
		return nil, err
	}
	_, err = f.updateHooks(r, func(tx *feature.Tx[Hook]) error {
		old, _, err := tx.Get(h.Name)
		if stored.Salt, stored.AddedBy = old.Salt, old.AddedBy; err == nil && old.URL != h.URL {
			stored.AddedBy = caller.Name
			stored.Salt, err = tx.NewSalt(r.Context())
		}
		if err != nil {
			return err
		}
		if tx.Put(h.Name, stored); len(tx.Encoded()) > int(limits.Webhooks.Total) {
			return feature.Errorf(http.StatusConflict, "the cluster already has %d webhooks: remove one", limits.Webhooks.Total)
		}
		return nil
	})
	return stored.status(), err
}

// applyDefaults returns the stored form of a request.
func (f *Feature) applyDefaults(h Hook) (Hook, error) {
	u, err := url.Parse(h.URL)
	if err != nil {
		return h, errInvalidURL
	}
	old, exists, err := f.hooks.Get(h.Name)
	if err != nil {
		return h, err
	}
	if hostOf(old.URL) == u.Host {
		h.Format = cmp.Or(h.Format, old.Format, Generic)
	}
	if h.Format = cmp.Or(h.Format, inferFormat(u)); h.Format == Generic {
		h.Format = ""
	}
	h.Delay = cmp.Or(h.Delay, old.Delay)
	if h.Delay == "" && !exists && h.Format != "" {
		h.Delay = defaultDelay.String()
	}
	if h.delay() == 0 {
		h.Delay = ""
	}
	return h, nil
}

func (f *Feature) serveDelete(r *http.Request) (any, error) {
	return f.updateHooks(r, func(tx *feature.Tx[Hook]) error {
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
		return nil, feature.Errorf(http.StatusFailedDependency, "webhook %s: %v", h.Name, err)
	}
	return struct{}{}, nil
}

func (f *Feature) findHook(r *http.Request) (Hook, error) {
	h, found, err := f.hooks.Get(r.PathValue("name"))
	if err == nil && !found {
		err = feature.Errorf(http.StatusNotFound, "no webhook %.80q: see `muster cluster webhook list`", r.PathValue("name"))
	}
	return h, err
}

func (f *Feature) updateHooks(r *http.Request, edit func(*feature.Tx[Hook]) error) (any, error) {
	err := f.hooks.Update(r.Context(), edit)
	backoff.Wake(f.changed)
	return struct{}{}, err
}
