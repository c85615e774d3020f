package translate

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"muster/cmd/muster/compose/storage"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/projects"
	"muster/node/secrets/catalog"
)

// Input is a loaded Compose project, and what the translation needs to know about this machine and the cluster.
type Input struct {
	Project *types.Project // Translate consumes it
	Parent  string         // the group that contains the project's group, such as /team-a [/]

	// Relative holds the sources of the bind mounts that the Compose file specifies with a relative path. The loader
	// has already made them absolute.
	Relative map[string]bool
	// Read returns a local file or directory tree. The error wraps fs.ErrNotExist if there is none.
	Read func(path string) (catalog.Content, error)
	Stat func(path string) (Permissions, error) // nil if local permissions do not apply to containers
	// IsFile reports whether a local path is a regular file, if Read has failed for it. It may be nil.
	IsFile func(path string) bool
	// InDocker reports whether this machine's Docker has a volume. It may be nil.
	InDocker       func(storage.Source) bool
	ChecksSettings bool // the caller compares Unit.Settings with the nodes, so they need no warnings

	Deployed map[string]Deployed                       // the project's existing services and jobs, by ID
	Stored   func(kind catalog.Kind, name string) bool // whether the cluster has an item; nil if that is unknown
	// ParentIsHidden means that the user cannot see the items in Parent, although the project may use some.
	ParentIsHidden bool
	// InternalNetworks holds the qualified names of the networks that deployed services show to be internal.
	InternalNetworks map[string]bool

	Storage      *storage.State      // Translate updates it; nil for a new project
	ImageVolumes map[string][]string // the VOLUME paths of each service's image, by ID; default: ImageVolumesLabel
	// Undisturbed holds the IDs of running services that get no volume for a VOLUME that they have not mounted. Adding
	// one would restart the service, and delete the files that it has at that path.
	Undisturbed map[string]bool
	Images      map[string]Image // by ID; default: DeployedImage
	// Unconfined holds the IDs of the units whose nodes allow containers without a seccomp filter.
	Unconfined map[string]bool

	// ExpandImage returns the full name of an image that was pushed under a short one. It may be nil.
	ExpandImage func(name string) string
}

// Deployed describes a service or job of the project that exists in the cluster.
type Deployed struct {
	Labels     map[string]string
	VolumeSize float64 // of its persistent volume, in MiB; 0 if it has none
	Restarts   bool    // it is a service that restarts after a failure
	Local      bool    // it has the locality node or site
}

// Project is the result of a translation.
type Project struct {
	Name     string  // see QualifiedName
	Group    string  // such as /shop
	Units    []*Unit // each unit follows its dependencies
	Items    []Item
	Builds   []*Build
	Warnings []string // each starts with a key of the Compose file, and calls for an action
	Notes    []string // like Warnings, but they only explain the translation

	// Colocated lists the sets of units that share volumes or host paths and must run on one node. See Unit.PinToNode.
	Colocated [][]*Unit
	// NewVolumes lists the volumes that start empty, and the bind mounts that are empty and get no volume.
	NewVolumes []*storage.Volume
	// MissingExternal lists the names of the external volumes that neither the project nor Docker has.
	MissingExternal []string
}

// Item is a secret or a config that has to be stored before the units are deployed.
type Item struct {
	VariableKey string `json:"-"` // the Compose key, if the content comes from a variable

	Kind    catalog.Kind
	Name    string
	Content catalog.Content

	local string // the source of a bind mount
}

// translator holds the state of one translation.
type translator struct {
	Input
	out      *Project
	services []*service // in dependency order
	byName   map[string]*service
	volumes  []*volume
	stored   map[string]string // cluster names of the secrets and configs, by key such as secrets.password
	errors   []string

	anyNodeBinds  []string                // named volumes that are bind mounts with the scope node
	fileOwners    map[string]*Permissions // see applyFileModes
	writableBinds []storage.Source

	hasDefaultBridge bool // a service has network_mode bridge
}

// Translate converts a project. The error lists all problems, each with its key. The result is never nil, so that the
// caller can show the warnings also after an error.
func Translate(in Input) (*Project, error) {
	name := QualifiedName(in.Parent, in.Project.Name)
	in.Storage = cmp.Or(in.Storage, &storage.State{})
	t := &translator{
		Input: in, out: &Project{Name: name, Group: projects.Group(name)},
		byName: map[string]*service{}, stored: map[string]string{},
	}
	if reason := definition.CheckGroupID(t.out.Group); reason != "" {
		return t.out, fmt.Errorf("name: %s: choose another project name", reason)
	}
	t.takeEdition()
	t.collectServices()
	for _, s := range t.services {
		if s.Kind == Service {
			s.takeInitSteps()
		}
	}
	t.planVolumes()
	t.fileOwners = t.applyFileModes()
	t.groupColocated()
	t.collectAliases()
	for _, s := range t.services {
		s.translate()
	}
	t.keepClientsLocal()
	t.shareBuiltImages()
	t.expandImages()
	t.takeNetworks()
	t.reportUnused()
	t.out.Warnings, t.out.Notes = t.foldRepeats(t.out.Warnings), t.foldRepeats(t.out.Notes)
	if len(t.errors) > 0 {
		return t.out, errors.New(strings.Join(t.errors, "\n"))
	}
	return t.out, nil
}

// QualifiedName returns the name that identifies a project in the cluster: blog, or team-a/blog below a parent group.
func QualifiedName(parent, name string) string { return strings.TrimLeft(parent+"/"+name, "/") }

func (t *translator) warn(key, format string, args ...any) {
	t.out.Warnings = appendNew(t.out.Warnings, key+": "+fmt.Sprintf(format, args...))
}

func (t *translator) note(key, format string, args ...any) {
	t.out.Notes = appendNew(t.out.Notes, key+": "+fmt.Sprintf(format, args...))
}

func (t *translator) fail(key, format string, args ...any) {
	t.errors = appendNew(t.errors, key+": "+fmt.Sprintf(format, args...))
}

func appendNew[T comparable](list []T, v T) []T {
	if slices.Contains(list, v) {
		return list
	}
	return append(list, v)
}

func sortedKeys[M ~map[string]V, V any](m M) []string { return slices.Sorted(maps.Keys(m)) }

// take returns a value of the loaded project and marks it as used, by setting it to zero.
func take[T any](field *T) T {
	var zero T
	v := *field
	*field = zero
	return v
}

// takeIf marks a value as used if it is one of the given values, which all select muster's default behavior.
func takeIf[T comparable](field *T, values ...T) {
	if slices.Contains(values, *field) {
		take(field)
	}
}
