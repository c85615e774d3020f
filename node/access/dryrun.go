package access

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"sync"

	"muster/node/api"
)

// dryRunRoutes matches the routes whose handlers implement the parameter dryRun. Patterns cannot distinguish a service
// from its sub-resources, such as /v2/apps/ID/tasks, so the handlers of those reject the parameter themselves.
var dryRunRoutes = sync.OnceValue(func() *http.ServeMux {
	mux := http.NewServeMux()
	for _, pattern := range []string{
		"/v2/apps", "/v2/apps/", "/v2/pods", "/v2/pods/", "/v2/groups", "/v2/groups/",
		"POST /v0/scheduled-jobs/plan", "POST /muster/v1/kubernetes",
		"PUT /muster/v1/secrets/", "PUT /muster/v1/configs/", "POST /muster/v1/volumes/relocate",
	} {
		mux.Handle(pattern, http.NotFoundHandler()) // never called
	}
	return mux
})

var (
	dryRunSpelling = regexp.MustCompile(`(?i)(^|[&;])dry[-_]?run($|[=&;])`)
	jsonErrorPath  = regexp.MustCompile(`^/(v[012]|muster/v1/(secrets|configs))/`)
)

// GuardDryRun rejects a dry run of a change with status 400, unless the route implements dry runs. The handler h
// receives the parameter as dryRun=true or not at all.
func GuardDryRun(h http.Handler) http.Handler {
	return api.Handler(func(w http.ResponseWriter, r *http.Request) error {
		checked, err := checkDryRun(r)
		if err == nil {
			h.ServeHTTP(w, checked)
			return nil
		}
		if !jsonErrorPath.MatchString(r.URL.Path) {
			return api.Refuse(http.StatusBadRequest, "%v", err)
		}
		body, err := json.Marshal(map[string]string{"message": err.Error()})
		if err == nil {
			api.WriteBody(w, http.StatusBadRequest, api.MediaJSON, body)
		}
		return err
	})
}

// checkDryRun returns the request with its dryRun parameter normalized.
func checkDryRun(r *http.Request) (*http.Request, error) {
	if (r.Method == http.MethodGet || r.Method == http.MethodHead) && r.URL.Path != "/logging/toggle" {
		return r, nil
	}
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil && dryRunSpelling.MatchString(r.URL.RawQuery) {
		return nil, fmt.Errorf("dryRun: the query is malformed: %w", err)
	}
	for name := range query {
		if name != "dryRun" && dryRunSpelling.MatchString(name) {
			return nil, fmt.Errorf("unknown parameter %.40q: use dryRun", name)
		}
	}
	if !query.Has("dryRun") {
		return r, nil
	}
	switch value := strings.Join(query["dryRun"], ","); strings.ToLower(value) {
	case "false", "f", "0", "no":
		query.Del("dryRun")
	case "true", "t", "1", "yes", "":
		if _, pattern := dryRunRoutes().Handler(r); pattern == "" {
			return nil, errors.New("this request does not support dryRun")
		}
		query.Set("dryRun", "true")
	default:
		return nil, fmt.Errorf("dryRun: got %.40q, expected true or false", value)
	}
	r = r.Clone(r.Context())
	r.URL.RawQuery = query.Encode()
	return r, nil
}
