package projects

import (
	"maps"
	"reflect"
	"slices"

	"muster/node/frameworks/placement"
	"muster/offers/extension/composelabel"
	"muster/offers/extension/tasklabel"
)

// Diff lists the differences between two states of a project.
type Diff struct {
	From    int      `json:"from"` // 0 for nothing
	To      int      `json:"to"`   // 0 for the cluster as it is now
	Changes []Change `json:"changes"`
}

// Change holds the definitions of a service or job in two states. Each is null if it does not exist there.
type Change struct {
	ID     string         `json:"id"`
	Name   string         `json:"name"`
	Before map[string]any `json:"before"`
	After  map[string]any `json:"after"`
}

// Diff compares two releases. Without to, it compares with the cluster. Without from, it compares with the last success
// before to. Without either, it shows the changes of the latest release.
func (p *Project) Diff(c Cluster, from, to int) (*Diff, error) {
	if from == 0 && to == 0 {
		to = p.nextReleaseNumber() - 1
	}
	if r := p.lastSuccess(to); from == 0 && r != nil {
		from = r.Number
	}

	var before, after map[string]member
	if from != 0 {
		r, err := p.release(from)
		if err != nil {
			return nil, err
		}
		before = p.membersOf(c, r)
	}
	after = p.snapshotAll(c)
	if to != 0 {
		r, err := p.release(to)
		if err != nil {
			return nil, err
		}
		after = p.membersOf(c, r)
	}

	diff := &Diff{From: from, To: to, Changes: []Change{}}
	ids := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after))
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		change := Change{ID: id, Before: before[id].describe(), After: after[id].describe()}
		change.Name = max(before[id].labels()[composelabel.Service], after[id].labels()[composelabel.Service])
		if !reflect.DeepEqual(change.Before, change.After) {
			diff.Changes = append(diff.Changes, change)
		}
	}
	return diff, nil
}

// membersOf returns the members of a release. Those of one in progress are what it has deployed so far.
func (p *Project) membersOf(c Cluster, r *release) map[string]member {
	if r.State == Running && r.Members == nil {
		return p.snapshotAll(c)
	}
	return r.Members
}

// describe returns the fields that users compare, or nil for a member that does not exist.
func (m member) describe() map[string]any {
	if !m.exists() {
		return nil
	}
	shown := m
	if m.App != nil {
		shown.App = withoutVariableFields(m.App)
	}
	fields := decodeObject(shown.definition())
	delete(fields, "version")
	delete(fields, "versionInfo")
	if labels, isObject := fields["labels"].(map[string]any); isObject {
		delete(labels, composelabel.Digest)
		delete(labels, composelabel.Image)
	}

	if m.App != nil && m.image().Digest != "" {
		fields["imageDigest"] = m.image().Digest
	}
	versions := map[string]any{}
	for _, item := range m.Items {
		versions[item.Key()] = item.Version
	}
	fields["fileVersions"] = versions
	return fields
}

// Retained lists what a project needs to finish, undo or roll back its releases.
type Retained struct {
	Items  []Item
	Images []string // names
	Pins   []tasklabel.ImagePin
}

// Retained returns what must not expire. Entries may be repeated.
func (p *Project) Retained() (r Retained) {
	add := func(members map[string]member) {
		for _, m := range members {
			r.Items = append(r.Items, m.Items...)
			r.Pins = append(r.Pins, m.Images...)
			if m.App != nil {
				r.Images = append(r.Images, placement.ImagesOf(m.App)...)
			}
			if m.Job != nil && m.Job.Run.Docker != nil {
				r.Images = append(r.Images, m.Job.Run.Docker.Image)
			}
		}
	}
	add(p.baseline)
	for _, release := range p.releases {
		if release.State == Succeeded {
			add(release.Members)
		}
	}

	r.Items = slices.AppendSeq(r.Items, maps.Values(p.state.BaselineItems))
	if op := p.state.Deployment; op.isActive() {
		for _, s := range op.steps {
			r.Items = append(r.Items, s.Items...)
		}
	}
	return r
}

// Affected returns the IDs of the services and jobs that the operations in progress may still change.
func (p *Project) Affected() (ids []string) {
	for _, op := range []*operation{p.state.Deployment, p.state.Command} {
		if !op.isActive() {
			continue
		}
		for _, s := range op.steps {
			if s.ID != "" {
				ids = append(ids, s.ID)
			}
		}
	}
	return ids
}
