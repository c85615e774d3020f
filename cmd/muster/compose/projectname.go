package compose

import (
	"context"
	"fmt"
	"path"
	"strings"

	"muster/cmd/muster/compose/translate"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/frameworks/definition"
	"muster/node/users"
	"muster/offers/tenant"
)

// splitName splits --project-name, which is [GROUP/]NAME. The parent is absolute, or empty if there is no GROUP.
func (p *projectFiles) splitName() (parent, name string) {
	parent, name = path.Split(p.name)
	group := "/" + strings.Trim(parent, "/")
	if parent == "" || name == "" || definition.CheckGroupID(group) != "" {
		return "", p.name // the loader rejects a name that has a slash
	}
	return group, name
}

// qualify returns the name of a project in the cluster, such as team-a/blog. Unless the command line names a group, the
// projects of a user who is limited to a group are below that group.
func (p *projectFiles) qualify(ctx context.Context, nodes *client.Client, name string) (string, error) {
	var who users.Identity
	if err := nodes.GetJSON(ctx, users.WhoamiPath, &who); err != nil {
		return "", err
	}
	parent, _ := p.splitName()
	project := translate.QualifiedName(parent, name)
	switch {
	case who.Group == "" || tenant.Contains(who.Group, translate.Group(project)+"/"):
		return project, nil
	case parent == "":
		return translate.QualifiedName(who.Group, name), nil
	}
	return "", fmt.Errorf("permission denied: the project %s is outside your group %s", project, who.Group)
}

// checkMissing fails if a name that selects no project may refer to one outside the user's group, which is invisible.
func (p *projectFiles) checkMissing(project string) error {
	parent, name := path.Split(project)
	if parent == "" || strings.Contains(p.name, "/") {
		return nil
	}
	return fmt.Errorf("your group has no project %s, and you have no permission for projects outside /%s: "+
		"to ignore a missing project, use `--project-name %s`", name, path.Clean(parent), project)
}

// ownsVolume reports whether a volume belongs to a project, and not to one below it.
func ownsVolume(project string, v apitypes.Volume) bool {
	if v.Kind == apitypes.GroupVolume {
		return v.Owner == translate.Group(project)
	}
	return path.Dir(v.Owner) == translate.Group(project)
}
