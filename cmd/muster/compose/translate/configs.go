package translate

import (
	"slices"
	"strings"

	"muster/node/frameworks/projects"
	"muster/node/secrets/catalog"
)

// RecordSuffix follows a project's group in the name of the config that holds its storage.Record. The names of the
// project's own configs have no further slash.
const RecordSuffix = "/compose/volumes"

// OwnsConfig reports whether a project has stored a config, given the labels of all services and jobs.
func OwnsConfig(name string, labels []map[string]string) bool {
	return strings.HasSuffix(name, RecordSuffix) || slices.ContainsFunc(labels, func(l map[string]string) bool {
		project := l[ProjectLabel]
		return project != "" && (strings.HasPrefix(name, projects.Group(project)+"/"+BindPrefix) ||
			slices.Contains(SplitLabel(l[ItemsLabel]), string(catalog.Config)+":"+name))
	})
}
