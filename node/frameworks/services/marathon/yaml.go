package marathon

import (
	"bytes"
	"cmp"
	"encoding/json"
	"io"
	"net/http"
	"strconv"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/document"
	"muster/node/frameworks/services"
)

// updateAppsFromYAML serves PUT and PATCH /v2/apps for a body in the format of `muster service run`. Unlike with a JSON
// body, unknown fields are an error, and errors include line numbers.
func (a *API) updateAppsFromYAML(w http.ResponseWriter, r *http.Request) error {
	body, err := readBody(r)
	if err != nil {
		return err
	}
	source, err := document.SchemaOf(definition.ExpectsString, definition.UnknownFields).ParseRequest(body)
	if err != nil {
		return err
	}
	var list []map[string]any
	for _, def := range source.Definitions {
		definition.Home(a.grant(r).Group).ExpandService(def.Fields)
		list = append(list, def.Fields)
	}
	if body, err = json.Marshal(list); err != nil {
		return err
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	return source.Locate(a.updateApps(w, r))
}

// definitionText serves GET /muster/v1/browse/service-definition?id=ID[&version=N][&format=json]. It returns a
// definition as text for users to read and edit.
func (a *API) definitionText(w http.ResponseWriter, r *http.Request) error {
	q := r.URL.Query()
	var v services.Version
	if err := a.do(r, func(s *services.Scheduler, _ time.Time) (err error) {
		id := q.Get("id")
		v = services.Version{App: s.App(id), Number: s.VersionNumber(id)}
		if version := q.Get("version"); v.App == nil || version != "" && version != strconv.Itoa(v.Number) {
			v, err = findVersion(s, id, version)
		}
		return err
	}); err != nil {
		return err
	}
	text, err := formatDefinition(cmp.Or(q.Get("format"), "yaml"), unversioned(a.shown(r, v.App)))
	if err != nil {
		return refuse(http.StatusBadRequest, "%v", err)
	}
	return write(w, http.StatusOK, map[string]any{"number": v.Number, "version": v.App.Version, "text": text})
}

// formatChanges adds the text of each definition to a plan, if the request has the parameter format.
func formatChanges(r *http.Request, changes []DefinitionChange) (err error) {
	format := r.URL.Query().Get("format")
	for i := 0; i < len(changes) && format != ""; i++ {
		c := &changes[i]
		if c.BeforeText, err = formatDefinition(format, c.Before); err == nil {
			c.AfterText, err = formatDefinition(format, c.After)
		}
		if err != nil {
			return refuse(http.StatusBadRequest, "%v", err)
		}
	}
	return nil
}

// formatDefinition formats a result of unversioned without its default values.
func formatDefinition(format string, def any) (string, error) {
	if def == nil {
		return "", nil
	}
	keep := []string{"id", "instances", "cpus", "mem", "protocol", "path", "mode"}
	a, ok := def.(*definition.App)
	if managed, is := def.(managedApp); is {
		a, ok = managed.App, true
	}
	if ok && a.Role != "*" {
		keep = append(keep, "role") // the default depends on the service's group
	}
	return document.Format(format, def, parseDefinition, keep...)
}

// MatchesListed reports whether the fields of a file define a service exactly as GET /v2/apps has listed it. If not,
// only a dry run shows whether they would change it, because some defaults depend on the cluster.
func MatchesListed(fields map[string]any, listed json.RawMessage) (bool, error) {
	var a definition.App
	var raw map[string]any
	if err := cmp.Or(json.Unmarshal(listed, &a), json.Unmarshal(listed, &raw)); err != nil {
		return false, err
	}
	if IsGroup(fields) || len(definition.UnknownFields(raw)) > 0 { // the fields of a later release cannot be compared
		return false, nil
	}
	if raw["movedTags"] != nil {
		return false, nil
	}
	return document.Equivalent(fields, unversioned(&a), parseDefinition)
}

func parseDefinition(text []byte) (any, error) {
	raw, err := definition.Decode(text)
	if err != nil {
		return nil, err
	}
	if definition.IsPod(raw) {
		return definition.PodOf(raw)
	}
	f, err := definition.FieldsOf(raw)
	if err != nil {
		return nil, err
	}
	return f.New()
}
