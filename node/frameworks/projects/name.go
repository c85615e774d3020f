package projects

import (
	"fmt"
	"path"
	"regexp"
	"strings"

	"muster/node/frameworks/definition"
	"muster/offers/tenant"
)

var nameSyntax = regexp.MustCompile(`^[a-z0-9][a-z0-9_-]*$`)

// CheckName returns an error unless name is a project's qualified name, such as blog or team-a/blog.
func CheckName(name string) error {
	if len(name) > definition.MaxIDLength || !nameSyntax.MatchString(path.Base(name)) || name != path.Clean("/" + name)[1:] {
		return invalid("/name", "got %.300q, expected a project's name such as blog or team-a/blog", name)
	}
	if reason := definition.CheckGroupID(Group(name)); reason != "" {
		return invalid("/name", "%s", reason)
	}
	return nil
}

// Group returns the ID of a project's group, given its qualified name.
func Group(project string) string {
	parent, name := path.Split(project)
	return "/" + parent + IDSegment(name)
}

var separators = strings.NewReplacer("_", "-", ".", "-")

// IDSegment converts a Compose name to a segment of a service ID.
func IDSegment(name string) string {
	id := strings.Trim(separators.Replace(strings.ToLower(name)), "-")
	if id != "" && definition.CheckID(id) != "" { // such as "tasks", which the API reserves
		id += "-service"
	}
	return id
}

// InGroup reports whether a service or job is directly in the group of a project.
func InGroup(project, id string) bool {
	if isService(id) {
		return path.Dir(id) == Group(project)
	}
	return path.Dir(tenant.PathOfJob(id)) == tenant.PathOfJob(Group(project)[1:])
}

// isService tells a service's ID from a job's.
func isService(id string) bool { return strings.HasPrefix(id, "/") }

func invalid(field, format string, args ...any) error {
	return definition.Errors{{Path: field, Errors: []string{fmt.Sprintf(format, args...)}}}
}

func conflict(format string, args ...any) error {
	return &definition.StateError{Message: fmt.Sprintf(format, args...)}
}
