package projects

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/jobs"
	"muster/node/secrets/catalog"
	"muster/offers/extension/composelabel"
	"muster/offers/extension/tasklabel"
)

// member is a service or job as the cluster has stored it, with everything that restores it. The zero value stands for
// one that does not exist.
type member struct {
	App    *definition.App     `json:"service,omitempty"`
	Images tasklabel.ImagePins `json:"images,omitempty"`

	Job       *jobs.Job       `json:"job,omitempty"`
	Schedules []jobs.Schedule `json:"schedules,omitempty"`
	Triggered bool            `json:"triggered,omitempty"` // it is not a one-time job

	Items []Item `json:"items,omitempty"`
}

// snapshot returns the present state of a service or job.
func (p *Project) snapshot(c Cluster, id string) member {
	var m member
	if sv := c.Services[id]; sv != nil {
		m = member{App: sv.App, Images: sv.Images.Resolved()}
	}
	if j := c.Jobs[id]; j != nil {
		m = member{Job: j.Job, Schedules: j.Schedules, Triggered: !p.isOneTime(c, id)}
	}
	for _, item := range itemsOf(c.labels(id)) {
		// A job has no versions of its own, and the release may already have selected a new one for another user.
		version := cmp.Or(resolvedVersion(m.App, item), p.state.BaselineItems[item.Key()].Version)
		m.Items = append(m.Items, c.at(item, version))
	}
	return m
}

// snapshotAll returns the project's members. A suspended service is recorded as `start` would run it.
func (p *Project) snapshotAll(c Cluster) map[string]member {
	all := map[string]member{}
	for _, id := range c.members(p.Name) {
		m := p.snapshot(c, id)
		if m.App != nil {
			m.App = Resumed(m.App)
		}
		all[id] = m
	}
	return all
}

// resolvedVersion returns the version of an item that a service's tasks get, or 0. The service may be nil.
func resolvedVersion(a *definition.App, item Item) (version int) {
	if a == nil {
		return 0
	}
	references := a.Secrets
	if item.Kind == catalog.Config {
		references = a.Configs
	}
	for _, r := range references {
		if definition.Path(r.Source, "/") == item.Name && r.Version == 0 {
			version = r.Resolved
		}
	}
	return version
}

// withResolvedVersion returns a definition whose tasks get the given version of an item. The service may be nil.
func withResolvedVersion(a *definition.App, item Item) *definition.App {
	if a == nil {
		return nil
	}
	next := *a
	next.Secrets = maps.Clone(a.Secrets)
	next.Configs = maps.Clone(a.Configs)
	references := next.Secrets
	if item.Kind == catalog.Config {
		references = next.Configs
	}
	for name, r := range references {
		if definition.Path(r.Source, "/") == item.Name && r.Version == 0 {
			r.Resolved = item.Version
			references[name] = r
		}
	}
	return &next
}

func (m member) exists() bool { return m.App != nil || m.Job != nil }

func (m member) labels() map[string]string {
	switch {
	case m.App != nil:
		return m.App.Labels
	case m.Job != nil:
		return m.Job.Labels
	}
	return nil
}

// definition returns the JSON form that the API of services or of jobs accepts.
func (m member) definition() json.RawMessage {
	if m.App != nil {
		return encode(m.App)
	}
	return encode(struct {
		*jobs.Job
		Schedules []jobs.Schedule `json:"schedules"`
	}{m.Job, append([]jobs.Schedule{}, m.Schedules...)})
}

// matches reports whether restoring other would change nothing. A restore keeps the versions of secrets and configs
// that are not the project's, and the counts that the scheduler manages.
func (m member) matches(other member) bool {
	sameVersion := func(a, b Item) bool { return a.Key() == b.Key() && a.Version == b.Version }
	if m.exists() != other.exists() || !slices.EqualFunc(m.Items, other.Items, sameVersion) {
		return false
	}
	if m.App == nil {
		return !m.exists() || bytes.Equal(m.definition(), other.definition())
	}
	return withoutVariableFields(m.App).Equal(withoutVariableFields(other.App)) && m.image().matches(other.image())
}

func withoutVariableFields(a *definition.App) *definition.App {
	next := *a
	if a.CountIsManaged() {
		next.Instances = 0
	}
	next.Secrets = maps.Clone(a.Secrets)
	next.Configs = maps.Clone(a.Configs)
	for _, references := range []map[string]definition.Secret{next.Secrets, next.Configs} {
		for name, r := range references {
			r.Resolved = 0
			references[name] = r
		}
	}
	return &next
}

// image is the image of a service.
type image struct {
	Name   string `json:"name"`
	Digest string `json:"digest,omitempty"`
}

func (m member) image() image {
	name := m.App.Image()
	return image{Name: name, Digest: m.Images.Find(name).Digest}
}

func (i image) matches(other image) bool {
	if i.Digest != "" && other.Digest != "" {
		return i.Digest == other.Digest
	}
	return i.Name == other.Name
}

// dependsOn returns the IDs of the services that a service needs.
func dependsOn(labels map[string]string) []string {
	return strings.FieldsFunc(labels[composelabel.DependsOn], func(r rune) bool { return r == ',' })
}

// encode is for values that were decoded from JSON.
func encode(v any) json.RawMessage {
	text, err := json.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("encode %T: %v", v, err))
	}
	return text
}

// decodeObject is for definitions that have been validated. It keeps the spelling of numbers.
func decodeObject(text json.RawMessage) (fields map[string]any) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(&fields); err != nil {
		panic(fmt.Sprintf("decode a definition: %v", err))
	}
	return fields
}
