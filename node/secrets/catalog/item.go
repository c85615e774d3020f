package catalog

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Kind distinguishes secrets from configs. The two kinds have separate namespaces.
type Kind string

const (
	Secret Kind = "secret" // one value, which the API never returns
	Config Kind = "config" // one file or a directory tree, which the API returns to those who may change it
)

// Path returns the API path of the kind's collection. The path of an item is this path followed by the item's name.
func (k Kind) Path() string { return "/muster/v1/" + string(k) + "s" }

// Item describes a secret or a config, without its content.
type Item struct {
	Kind     Kind      `json:"kind"`
	Name     string    `json:"name"` // in the form that CleanName returns
	Scope    Scope     `json:"scope"`
	Current  int       `json:"version"`  // the version that new tasks get
	Versions []Version `json:"versions"` // the retained versions, oldest first
	// Deferred means that services keep their version until they are next updated or restarted.
	Deferred bool `json:"deferred,omitempty"`
}

// Version describes one immutable value of an Item.
type Version struct {
	Number  int       `json:"version"`
	Created time.Time `json:"created"`
	Size    int       `json:"size,omitempty"` // in bytes; not reported for secrets
	Tree    bool      `json:"tree,omitempty"` // the content is a directory tree
}

// Version returns the retained version with the given number.
func (i Item) Version(number int) (Version, bool) {
	at := slices.IndexFunc(i.Versions, func(v Version) bool { return v.Number == number })
	if at < 0 {
		return Version{}, false
	}
	return i.Versions[at], true
}

func (i Item) String() string { return string(i.Kind) + " " + i.Name }

const maxName = 255

var segment = regexp.MustCompile(`^[A-Za-z0-9_.-]+$`)

// CleanName validates the name of a secret or config, and returns it with a leading slash.
func CleanName(name string) (string, error) {
	if len(name) > maxName {
		return "", fmt.Errorf("name %.40q... is longer than %d characters", name, maxName)
	}
	relative := strings.TrimPrefix(name, "/")
	for part := range strings.SplitSeq(relative, "/") {
		if !segment.MatchString(part) || part == "." || part == ".." {
			return "", fmt.Errorf("name %q is invalid: use letters, digits, '.', '_' and '-', as in /shop/db-password", name)
		}
	}
	return "/" + relative, nil
}

// Scope defines who may use an Item. A match of either field is sufficient.
type Scope struct {
	// Group admits the services and jobs in this group and its subgroups. The group "/" also admits all frameworks.
	Group string `json:"group,omitempty"`
	// Role admits the tasks that run in this resource role or its subroles. A service must also be in the group that
	// the item's name begins with, because its author can choose any role.
	Role string `json:"role,omitempty"`
}

// DefaultScope returns the scope of a new item: the group that its name begins with.
func DefaultScope(name string) Scope { return Scope{Group: path.Dir(name)} }

func (s Scope) String() string {
	switch {
	case s.Group == "/":
		return "cluster"
	case s.Role == "":
		return "group " + s.Group
	case s.Group == "":
		return "role " + s.Role
	}
	return "group " + s.Group + ", role " + s.Role
}

// Consumer is a service, a job or another framework's task that wants to use an Item.
type Consumer struct {
	Service string `json:"service,omitempty"` // ID of a service or pod
	Job     string `json:"job,omitempty"`     // ID of a job
	Group   string `json:"-"`                 // of another framework
	Role    string `json:"-"`                 // resource role of its tasks
}

func (c Consumer) String() string {
	switch {
	case c.Service != "":
		return "service " + c.Service
	case c.Job != "":
		return "job " + c.Job
	case c.Group != "":
		return "a framework of group " + c.Group
	}
	return fmt.Sprintf("a task in role %q", c.Role)
}

// inGroup reports whether the consumer is in a group. The job shop.report is in the group /shop.
func (c Consumer) inGroup(group string) bool {
	return group == "/" || group != "" && (within(c.Service, group, "/") || within(c.Group, group, "/") ||
		within(c.Job, strings.ReplaceAll(group[1:], "/", "."), "."))
}

func within(id, parent, separator string) bool {
	return id == parent || strings.HasPrefix(id, parent+separator)
}

// CheckScope returns an error unless c is within the item's scope.
func (i Item) CheckScope(c Consumer) error {
	hasRole := i.Scope.Role != "" && within(c.Role, i.Scope.Role, "/")
	switch home := path.Dir(i.Name); {
	case c.inGroup(i.Scope.Group), hasRole && (c.Service+c.Job+c.Group == "" || c.inGroup(home)):
		return nil
	case hasRole:
		return fmt.Errorf("%v may not use %v: it has the role, but is outside the group %s", c, i, home)
	}
	return fmt.Errorf("%v may not use %v, which is limited to %v", c, i, i.Scope)
}

// Lookup returns the item with a clean name, or false if there is none.
type Lookup func(kind Kind, name string) (Item, bool)

// With returns a Lookup in which item replaces the item with the same kind and name. l may be nil.
func (l Lookup) With(item Item) Lookup {
	return func(kind Kind, name string) (Item, bool) {
		if kind == item.Kind && name == item.Name {
			return item, true
		}
		if l == nil {
			return Item{}, false
		}
		return l(kind, name)
	}
}

// NextVersion returns an item as it would be after a new value is set. l may be nil.
func (l Lookup) NextVersion(kind Kind, name string) Item {
	next := Item{Kind: kind, Name: name, Scope: DefaultScope(name), Current: 1}
	if l != nil {
		if item, exists := l(kind, name); exists {
			next = item
			next.Current = item.Versions[len(item.Versions)-1].Number + 1
		}
	}
	next.Versions = append(slices.Clip(next.Versions), Version{Number: next.Current})
	return next
}

// Use describes how a service or job uses an item.
type Use struct {
	Consumer
	Kind     Kind
	Name     string
	Versions []int // the versions with which tasks may still be launched
	// Confined reports whether a user who is limited to the group could have deployed the consumer. It is nil if the
	// consumer's tasks do not receive the item.
	Confined func(group string) bool
	Routes   []RouteUse // the consumer's routes that need the current version

	// These fields describe the effect of a planned change to the item.
	Changes bool   // the consumer would get another version
	Broken  string // why the consumer could no longer use the item, or ""
}
