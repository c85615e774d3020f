package secrets

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"muster/node/feature"
	"muster/node/secrets/catalog"
	"muster/offers/acl"
)

// itemAPI serves the endpoints for the items of one kind.
type itemAPI struct {
	store *Store
	acls  *acl.Rules
	kind  catalog.Kind
}

var errMethod = feature.Errorf(http.StatusMethodNotAllowed, "method not allowed")

func (a itemAPI) routes() []feature.Route {
	all, one := a.kind.Path(), a.kind.Path()+"/"
	readers := feature.Everyone
	if a.kind == catalog.Config { // the response has the content
		readers = feature.Deployers
	}
	routes := []feature.Route{
		{Pattern: "GET " + all, Handle: a.handler(a.get), Audience: feature.Everyone},
		{Pattern: "GET " + one, Handle: a.handler(a.get), Audience: readers},
		{Pattern: "PUT " + one, Handle: a.handler(a.set), Audience: feature.Deployers, DryRun: true},
		{Pattern: "DELETE " + one, Handle: a.handler(a.remove), Audience: feature.Deployers},
		{Pattern: one, Handle: a.handler(rejectMethod), Audience: feature.Deployers},
		{Pattern: "PUT " + all, Handle: a.handler(rejectMethod), DryRun: true},
		{Pattern: all, Handle: a.handler(rejectMethod)},
	}
	for i := range routes {
		rt := &routes[i]
		rt.Protocol, rt.Forwarders, rt.Authorize = feature.Services, feature.AnyMember, feature.ByHandler
		rt.MaxBody, rt.Errors = catalog.MaxRequest, feature.JSONErrors
	}
	return routes
}

// handler returns a handler that calls do with the name in the path. A GET request without a name lists the items.
func (a itemAPI) handler(do func(r *http.Request, name string) (any, error)) feature.Handler {
	handle := feature.JSON(func(r *http.Request) (any, error) {
		name := strings.TrimPrefix(r.URL.Path, a.kind.Path())
		if name == "" || name == "/" {
			if r.Method != http.MethodGet {
				return nil, fmt.Errorf("%w: %s needs a name", errMethod, r.Method)
			}
			list, err := a.list(r)
			if r.URL.Query().Get("embed") == "digest" {
				a.addDigests(r, list.Items)
			}
			return list, err
		}
		name, err := catalog.CleanName(name)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
		}
		return do(r, name)
	})
	return func(w http.ResponseWriter, r *http.Request) error {
		w.Header().Set("Cache-Control", "no-store")
		err := handle(w, r)
		if errors.Is(err, errMethod) {
			w.Header().Set("Allow", a.allowedMethods(r))
		}
		return feature.WithDefaultStatus(err, http.StatusServiceUnavailable)
	}
}

func (a itemAPI) allowedMethods(r *http.Request) string {
	if strings.TrimSuffix(r.URL.Path, "/") == a.kind.Path() {
		return "GET"
	}
	return "GET, PUT, DELETE"
}

func rejectMethod(*http.Request, string) (any, error) {
	return nil, fmt.Errorf("%w: use GET, PUT or DELETE", errMethod)
}

func (a itemAPI) authorize(r *http.Request, verb, name string) error {
	return a.authorizeChange(r, fmt.Sprintf("%s %s %s", verb, a.kind, name), name)
}

// authorizeChange returns an error unless the caller may change a service with the given name that runs as root. The
// argument change describes the request in the error message.
func (a itemAPI) authorizeChange(r *http.Request, change, name string) error {
	who := feature.Principal(r)
	if err := cmp.Or(a.acls.AuthorizeGroup(who, name), a.acls.AuthorizeChange(who, change, "root")); err != nil {
		return fmt.Errorf("%w: %w", ErrDenied, err)
	}
	return nil
}

// list returns the items that the caller may see.
func (a itemAPI) list(r *http.Request) (catalog.List, error) {
	out := catalog.List{Items: []catalog.Status{}, Locked: a.store.Locked()}
	all, err := a.store.records(a.kind)
	if err != nil || len(all) == 0 {
		return out, err
	}
	uses, err := a.store.cfg.Consumers().SecretUses(r.Context(), nil, false)
	if err != nil {
		return out, err
	}
	usedBy := map[string][]catalog.Consumer{}
	for _, u := range uses {
		if u.Kind == a.kind {
			usedBy[u.Name] = append(usedBy[u.Name], u.Consumer)
		}
	}
	for _, item := range all {
		if a.acls.AuthorizeGroup(feature.Principal(r), item.Name) == nil {
			out.Items = append(out.Items, catalog.Status{Item: item.Item, UsedBy: append([]catalog.Consumer{}, usedBy[item.Name]...)})
		}
	}
	return out, nil
}

// addDigests sets the digest of each item whose content the caller may read. Others could use it to guess the content.
func (a itemAPI) addDigests(r *http.Request, items []catalog.Status) {
	for i, item := range items {
		if a.kind != catalog.Config || a.authorize(r, "read", item.Name) != nil {
			continue
		}
		// An unreadable config must not hide the others. A request for that config returns the error.
		if content, err := a.store.Content(a.kind, item.Name, item.Current); err == nil {
			items[i].Digest = content.Digest()
		}
	}
}

func (a itemAPI) get(r *http.Request, name string) (any, error) {
	if a.kind == catalog.Config { // configs often contain credentials
		if err := a.authorize(r, "read", name); err != nil {
			return nil, err
		}
	}
	if a.acls.AuthorizeGroup(feature.Principal(r), name) != nil { // another group's item looks like a missing one
		return nil, fmt.Errorf("%s %s %w", a.kind, name, ErrUnknown)
	}
	stored, err := a.store.record(a.kind, name)
	if err != nil {
		return nil, err
	}
	uses, err := a.store.usesOf(r.Context(), stored.Item, false)
	if err != nil {
		return nil, err
	}
	status := catalog.Status{Item: stored.Item, UsedBy: []catalog.Consumer{}}
	for _, u := range uses {
		status.UsedBy = append(status.UsedBy, u.Consumer)
	}

	if a.kind == catalog.Secret {
		return status, nil
	}
	version := 0
	if text := r.URL.Query().Get("version"); text != "" {
		if version, err = strconv.Atoi(text); err != nil || version < 1 {
			return nil, fmt.Errorf("%w: version: %.40q is not a positive number", ErrInvalid, text)
		}
	}
	status.Files, err = a.store.Content(a.kind, name, version)
	return status, err
}

func (a itemAPI) set(r *http.Request, name string) (any, error) {
	if err := a.authorize(r, "set", name); err != nil {
		return nil, err
	}
	var request catalog.SetRequest
	decoder := json.NewDecoder(r.Body)
	decoder.DisallowUnknownFields()
	if decoder.Decode(&request) != nil { // the decoder's error could quote the value
		return nil, fmt.Errorf(`%w: expected JSON such as {"files": [{"data": BASE64}]}, `+
			"with no fields other than files, version, scope, noRestart and stage", ErrInvalid)
	}
	// A service in the scope whose source has this name would switch from secret_dir to the item. The caller must
	// therefore be allowed to change the services in the scope.
	if request.Scope != nil && request.Scope.Group != "" {
		group := "/" + strings.Trim(request.Scope.Group, "/")
		if err := a.authorizeChange(r, "share with group "+group, group+"/"); err != nil {
			return nil, err
		}
	}
	grant, _ := a.acls.Grant(feature.Principal(r))
	request.CallerGroup, request.ByDeployer = grant.Group, grant.Role == acl.Deployer
	return a.store.Set(r.Context(), a.kind, name, request, feature.IsDryRun(r))
}

func (a itemAPI) remove(r *http.Request, name string) (any, error) {
	if err := a.authorize(r, "remove", name); err != nil {
		return nil, err
	}
	return struct{}{}, a.store.Remove(r.Context(), a.kind, name)
}
