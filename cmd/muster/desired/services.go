package desired

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/deffile"
	"muster/cmd/muster/serviceclient"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/document"
	"muster/node/frameworks/kubernetes/spec"
	"muster/node/frameworks/services/marathon"
)

const appListPath = "/v2/apps?pods=true"

type serviceStore struct{ *session }

func (s *session) serviceKind() kind {
	schema := document.SchemaOf(definition.ExpectsString, definition.UnknownFields)
	return kind{
		noun: "service", dir: "services", schema: schema, idField: "id", rooted: true, store: serviceStore{s},
		expand: func(fields map[string]any) { s.home.ExpandService(fields) },
	}
}

const composeOwner = "Compose"

// ownerOf returns the system that manages an object, or "".
func ownerOf(id string, labels map[string]string) string {
	switch {
	case labels[translate.ProjectLabel] != "":
		return composeOwner
	case strings.HasPrefix(id, spec.Cluster{}.Group()):
		return "Kubernetes"
	}
	return ""
}

type listedApp struct {
	*definition.App
	raw json.RawMessage
}

func (a *listedApp) UnmarshalJSON(text []byte) error {
	a.raw = slices.Clone(text)
	return json.Unmarshal(text, &a.App)
}

func (s *session) listApps() (_ []listedApp, err error) {
	if s.apps == nil {
		s.apps, err = s.fetchApps()
	}
	return s.apps, err
}

func (s *session) fetchApps() ([]listedApp, error) {
	var response struct{ Apps []listedApp }
	err := s.get(appListPath, &response)
	return response.Apps, err
}

func (s serviceStore) list() (all []object, err error) {
	apps, err := s.listApps()
	for _, a := range apps {
		o := object{id: a.ID, version: a.Version, owner: ownerOf(a.ID, a.Labels), listed: a.raw}
		if a.IsResident() {
			o.keep = "it has persistent volumes; `muster service rm --wipe " + a.ID + "` deletes it with its data"
		}
		for _, other := range apps {
			if slices.Contains(other.Dependencies, a.ID) {
				o.usedBy = append(o.usedBy, "service "+other.ID)
			}
		}
		all = append(all, o)
	}
	return all, err
}

func (s serviceStore) export(id string) (string, error) { return s.definitionText("service", id) }

func (s serviceStore) matches(def declaration, o object) (bool, error) {
	return marathon.MatchesListed(def.Fields, o.listed)
}

func (s serviceStore) plan(defs []declaration) (changes []change, err error) {
	var list []any
	byID := map[string]any{}
	for _, def := range defs {
		if marathon.IsGroup(def.Fields) { // would delete the members that it does not list
			return nil, fmt.Errorf("%s: %s is a group: define each of its services separately", def.Position(), def.id)
		}
		if owner := ownerOf(def.id, nil); owner != "" {
			return nil, fmt.Errorf("%s: the ID %s is reserved for %s", def.Position(), def.id, owner)
		}
		list, byID[def.id] = append(list, def.Fields), def.Fields
	}
	if err := deffile.Check(s.cmd.Context(), s.nodes, list...); err != nil {
		return nil, err
	}
	planned, err := s.dryRun(list...)
	if err != nil {
		return nil, s.locate(defs, err)
	}
	for _, c := range planned {
		if byID[c.ID] != nil {
			changes = append(changes, change{
				ID: c.ID, Before: c.Before, After: c.After, MovedTags: c.MovedTags, request: byID[c.ID], reach: c.Reach,
			})
		}
	}
	return changes, nil
}

func (s serviceStore) dryRun(list ...any) ([]marathon.DefinitionChange, error) {
	var response struct{ Changes []marathon.DefinitionChange }
	err := s.send(http.MethodPut, "/v2/apps", url.Values{
		"dryRun": {"true"}, "force": {"true"}, "partialUpdate": {"false"}, "embed": {"changes"}, "assume": s.assumed,
	}, list, &response)
	return response.Changes, describe(err)
}

// locate adds the positions of the definitions that cause a dry run's error, if they do so by themselves.
func (s serviceStore) locate(defs []declaration, err error) error {
	var located []error
	for _, def := range defs {
		_, own := s.dryRun(def.Fields)
		if own != nil && (own.Error() == err.Error() || strings.Contains(err.Error(), def.id+": ")) {
			located = append(located, fmt.Errorf("%s: %w", def.Position(), own))
		}
	}
	return cmp.Or(errors.Join(located...), err)
}

func (s serviceStore) apply(changes []change) error {
	var list []any
	for _, c := range changes {
		list = append(list, c.request)
	}
	serviceclient.NoteEmptyStarts(s.cmd, s.nodes, list)
	query := url.Values{"partialUpdate": {"false"}, "undoAfterSeconds": {fmt.Sprint(s.undoAfter.Seconds())}}
	return s.deploy(http.MethodPut, query, list)
}

// remove deletes only the version that list has seen, because a later one may have volumes or an owner.
func (s serviceStore) remove(o object) error {
	return s.deploy(http.MethodDelete, url.Values{"id": {o.id}, "expectVersion": {o.version}}, nil)
}

func (s serviceStore) deploy(method string, query url.Values, body any) error {
	query.Set("force", "true")
	query.Set("pods", "true")
	var d serviceclient.Deployment
	if err := s.send(method, "/v2/apps", query, body, &d); err != nil || !cli.Waits(s.cmd) {
		return err
	}
	d.Deleted, d.Ignored = query["id"], s.pruned
	d.Requested = serviceclient.Change{Body: body}.ServiceIDs()
	return serviceclient.Follow(s.cmd, s.nodes, d)
}

// awaitDeployments waits for the deployments of the directory's services that a config or an earlier command has
// started. It reports whether one remains, as it does while canaries await their promotion.
func (s *session) awaitDeployments(p *plan) (unfinished bool, err error) {
	initial, err := s.listDeployments(p)
	if err != nil {
		return false, err
	}
	running := initial
	for _, d := range initial {
		if !slices.ContainsFunc(running, func(other marathon.Deployment) bool { return other.ID == d.ID }) {
			continue
		}
		followed := serviceclient.Deployment{DeploymentID: d.ID, Version: d.Version, Ignored: s.pruned}
		if err := serviceclient.Follow(s.cmd, s.nodes, followed); err != nil {
			return true, err
		}
		if running, err = s.listDeployments(p); err != nil {
			return true, err
		}
	}
	return len(running) > 0, nil
}

func (s *session) listDeployments(p *plan) ([]marathon.Deployment, error) {
	list, err := serviceclient.Deployments(s.cmd, s.nodes, s.pruned)
	defined := func(id string) bool { return p.defined["service "+id] }
	return slices.DeleteFunc(list, func(d marathon.Deployment) bool {
		return !slices.ContainsFunc(slices.Concat(d.AffectedApps, d.AffectedPods), defined)
	}), err
}

// checkServices detects the failures that leave no deployment behind: a new service that was rolled back, or that has
// kept crashing since its first start.
func (s *session) checkServices(p *plan) error {
	var response struct{ Apps []*marathon.App }
	if err := s.get("/v2/apps?pods=true&embed=apps.assessment", &response); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(p.defined)) {
		id, isService := strings.CutPrefix(name, "service ")
		if !isService {
			continue
		}
		at := slices.IndexFunc(response.Apps, func(a *marathon.App) bool { return a.ID == id })
		if at < 0 {
			return fmt.Errorf("%s was rolled back or deleted during its deployment", name)
		}
		if a := response.Apps[at]; a.Assessment != nil && a.Assessment.Verdict.Failed() {
			return serviceclient.DeploymentError(a)
		}
	}
	return nil
}
