package projects

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"muster/node/frameworks/definition"
	"muster/node/secrets/catalog"
	"muster/offers/extension/composelabel"
)

// Submission is a request for a release. Services and jobs that it does not name stay as they are.
type Submission struct {
	Message string   `json:"message,omitempty"`
	Units   []Unit   `json:"units"`            // each follows those that it needs
	Items   []Item   `json:"items,omitempty"`  // the versions for the units; they need not be current
	Remove  []string `json:"remove,omitempty"` // IDs

	// StopTimeout replaces the grace period of the units that restart or are recreated, in seconds.
	StopTimeout *int `json:"stopTimeout,omitempty"`
	// Await lists further conditions for the operation to count as started.
	Await []Need `json:"await,omitempty"`
	// KeepOthers means that services outside Units keep their versions of Items. If the submission changes nothing, it
	// then also leaves an unfinished release alone.
	KeepOthers bool `json:"keepOthers,omitempty"`
}

// Unit is a service or job of a submission.
type Unit struct {
	Kind       Kind            `json:"kind"`
	Definition json.RawMessage `json:"definition"` // its labels name the project and the unit
	Needs      []Need          `json:"needs,omitempty"`

	OnFailure     FailureAction `json:"onFailure,omitempty"`
	HealthyWithin float64       `json:"healthyWithinSeconds,omitempty"` // the default follows from its checks
	Irreversible  string        `json:"irreversible,omitempty"`         // why no undo may restore the service

	Pull     bool `json:"pull,omitempty"`     // a service resolves its tag again
	Restart  bool `json:"restart,omitempty"`  // a service stops all containers first
	Recreate bool `json:"recreate,omitempty"` // they also lose their files; a one-time job runs again
	Keep     bool `json:"keep,omitempty"`     // an existing job keeps its definition
}

// Kind selects how a unit runs.
type Kind string

// The kinds of units.
const (
	ServiceKind Kind = "service"
	OneTime     Kind = "one-time" // a job that runs once for each definition
	Triggered   Kind = "job"      // a job that runs on a schedule or on request
)

// FailureAction tells what the failure of a service does to its release. By default, the release is undone.
type FailureAction string

// The failure actions.
const (
	Pause FailureAction = "pause" // the release stays as it is
	// RollBack also restores the service's earlier image if the new one has served from its volumes.
	RollBack FailureAction = "rollback"
)

// Need is a dependency on another unit.
type Need struct {
	Name      string    `json:"name"`
	Condition Condition `json:"condition"`
	Optional  bool      `json:"optional,omitempty"`
}

// Condition is a condition of Compose's depends_on.
type Condition string

// The conditions.
const (
	ServiceStarted   Condition = "service_started"
	ServiceHealthy   Condition = "service_healthy"
	ServiceCompleted Condition = "service_completed_successfully"
)

const (
	maxText    = 500  // bytes in a text of a request that is stored
	maxEntries = 1000 // in each list of a submission
)

// unit is a Unit that has been validated.
type unit struct {
	Unit
	id, name string
	labels   map[string]string
	items    []Item
}

// validate returns the units of a submission. The schedulers validate the definitions.
func (p *Project) validate(c Cluster, sub Submission) (units []unit, err error) {
	if err := checkText("/message", sub.Message); err != nil {
		return nil, err
	}
	if err := checkTimeout("/stopTimeout", sub.StopTimeout); err != nil {
		return nil, err
	}
	if longest := max(len(sub.Units), len(sub.Items), len(sub.Remove), len(sub.Await)); longest > maxEntries {
		return nil, invalid("/", "got a list of %d, expected at most %d each of units, items, remove and await",
			longest, maxEntries)
	}

	versions := map[string]int{}
	for i, item := range sub.Items {
		isKnown := item.Kind == catalog.Secret || item.Kind == catalog.Config
		if !isKnown || !strings.HasPrefix(item.Name, Group(p.Name)+"/") || item.Version < 1 {
			return nil, invalid(fmt.Sprintf("/items(%d)", i), "got version %d of %.300q, expected a version of a secret "+
				"or config in %s", item.Version, item.Key(), Group(p.Name))
		}
		if versions[item.Key()] != 0 {
			return nil, invalid(fmt.Sprintf("/items(%d)", i), "%.300q is listed twice", item.Key())
		}
		versions[item.Key()] = item.Version
	}

	names, ids := map[string]bool{}, map[string]bool{}
	for i, submitted := range sub.Units {
		field := fmt.Sprintf("/units(%d)", i)
		u, err := p.validateUnit(c, field, submitted)
		if err != nil {
			return nil, err
		}
		if names[u.name] || ids[u.id] {
			return nil, invalid(field, "%s is defined twice", u.name)
		}
		if err := checkNeeds(field+"/needs", u.Needs, names); err != nil {
			return nil, err
		}
		names[u.name] = true
		ids[u.id] = true
		u.items = selectItems(c, u.labels, versions)
		units = append(units, u)
	}

	for i, id := range sub.Remove {
		if ids[id] || (c.has(id) && c.labels(id)[composelabel.Project] != p.Name) || !InGroup(p.Name, id) {
			return nil, invalid(fmt.Sprintf("/remove(%d)", i), "%.300q is among the units, or does not belong to %s",
				id, p.Name)
		}
	}
	return units, checkNeeds("/await", sub.Await, names)
}

func (p *Project) validateUnit(c Cluster, field string, submitted Unit) (unit, error) {
	var head struct {
		ID     string            `json:"id"`
		Labels map[string]string `json:"labels"`
	}
	if err := json.Unmarshal(submitted.Definition, &head); err != nil {
		return unit{}, invalid(field+"/definition", "expected a service or job: %v", err)
	}

	u := unit{Unit: submitted, id: head.ID, name: head.Labels[composelabel.Service], labels: head.Labels}
	fields := decodeObject(submitted.Definition)
	_, hasLabels := fields["labels"].(map[string]any)
	switch {
	case !slices.Contains([]Kind{ServiceKind, OneTime, Triggered}, u.Kind):
		return u, invalid(field+"/kind", "got %.60q, expected service, one-time or job", u.Kind)
	case fields["id"] != u.id || isService(u.id) != (u.Kind == ServiceKind) || !InGroup(p.Name, u.id):
		return u, invalid(field+"/definition/id", "got %.300q, expected a %s in the group %s", u.id, u.Kind, Group(p.Name))
	case !hasLabels || u.labels[composelabel.Project] != p.Name || u.name == "":
		return u, invalid(field+"/definition/labels", "%s must be %q, and %s must have the unit's name",
			composelabel.Project, p.Name, composelabel.Service)
	case fields["apps"] != nil || fields["groups"] != nil || fields["pods"] != nil || definition.IsPod(fields):
		return u, invalid(field+"/definition", "a project cannot have groups or pods")
	case c.has(u.id) && c.labels(u.id)[composelabel.Project] != p.Name:
		return u, conflict("%s already exists and does not belong to the project %s", u.id, p.Name)
	case !slices.Contains([]FailureAction{"", Pause, RollBack}, u.OnFailure):
		return u, invalid(field+"/onFailure", "got %.60q, expected pause or rollback", u.OnFailure)
	case u.HealthyWithin < 0 || u.HealthyWithin > definition.MaxSeconds:
		return u, invalid(field+"/healthyWithinSeconds", "got %v, expected 0 to %v", u.HealthyWithin, definition.MaxSeconds)
	}
	if err := checkText(field+"/definition/labels/"+composelabel.Service, u.name); err != nil {
		return u, err
	}
	return u, checkText(field+"/irreversible", u.Irreversible)
}

func checkText(field, text string) error {
	if len(text) > maxText || strings.ContainsFunc(text, unicode.IsControl) {
		return invalid(field, "got %.60q, expected one line of at most %d bytes", text, maxText)
	}
	return nil
}

func checkTimeout(field string, seconds *int) error {
	if seconds != nil && (*seconds < 0 || *seconds > 1<<31-1) {
		return invalid(field, "got %d, expected a number of seconds", *seconds)
	}
	return nil
}

func checkNeeds(field string, needs []Need, earlier map[string]bool) error {
	for i, need := range needs {
		field := fmt.Sprintf("%s(%d)", field, i)
		if !earlier[need.Name] {
			return invalid(field+"/name", "got %.300q, expected the name of an earlier unit", need.Name)
		}
		if !slices.Contains([]Condition{ServiceStarted, ServiceHealthy, ServiceCompleted}, need.Condition) {
			return invalid(field+"/condition", "got %.60q, expected %s, %s or %s", need.Condition,
				ServiceStarted, ServiceHealthy, ServiceCompleted)
		}
	}
	return nil
}

// selectItems returns the items that a unit's labels list, given the submitted versions by Item.Key.
func selectItems(c Cluster, labels map[string]string, versions map[string]int) (items []Item) {
	for _, item := range itemsOf(labels) {
		if version := versions[item.Key()]; version != 0 {
			items = append(items, c.at(item, version))
		}
	}
	return items
}

// undigestedLabels lists the labels whose change updates a job without running it again.
var undigestedLabels = []string{
	composelabel.Networks, composelabel.Internal, composelabel.DNS, composelabel.Addresses, composelabel.Reach,
	composelabel.EndpointMode, composelabel.DockerRestrictions,
}

// JobDigest returns the value of composelabel.Digest for a job's definition, given the versions of its items by
// KIND:NAME. Deployed jobs have this digest, so any change to its input would run all one-time jobs again.
func JobDigest(fields map[string]any, version func(key string) int) string {
	labels, _ := fields["labels"].(map[string]any)
	labels = maps.Clone(labels)
	for _, key := range append(undigestedLabels, composelabel.Digest) {
		delete(labels, key)
	}
	fields = maps.Clone(fields)
	fields["labels"] = labels

	text := bytes.Replace(encode(fields), []byte(`,"networks":[{"mode":"host"}]`), nil, 1)
	items := "<nil>" // a job without items has always been digested as if it had one that does not exist
	if labels[composelabel.Items] != nil {
		items = fmt.Sprint(labels[composelabel.Items])
	}
	for key := range strings.SplitSeq(items, ",") {
		text = fmt.Append(text, " ", version(key))
	}
	return fmt.Sprintf("%.8x", sha256.Sum256(text))
}

// stampJob returns a job's definition with its digest.
func (u unit) stampJob(c Cluster) (_ json.RawMessage, digest string) {
	versions := map[string]int{}
	for _, item := range itemsOf(u.labels) {
		versions[item.Key()] = c.at(item, 0).Version
	}
	for _, item := range u.items {
		versions[item.Key()] = item.Version
	}

	fields := decodeObject(u.Definition)
	digest = JobDigest(fields, func(key string) int { return versions[key] })
	fields["labels"].(map[string]any)[composelabel.Digest] = digest
	return encode(fields), digest
}

// source identifies what was submitted for a unit.
func (u unit) source() string {
	return fmt.Sprintf("%.8x", sha256.Sum256(encode([]any{u.Definition, u.items})))
}
