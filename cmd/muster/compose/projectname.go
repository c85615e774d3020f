package compose

import (
	"context"
	"fmt"
	"path"
	"strings"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/compose/translate"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/projects"
	"muster/offers/tenant"
)

// splitName splits --project-name, which is [GROUP/]NAME. The parent is absolute, or empty if there is no GROUP.
func (p *projectFiles) splitName() (parent, name string) {
	if p.name == "" {
		return p.parent, ""
	}
	parent, name = path.Split(p.name)
	group := "/" + strings.Trim(parent, "/")
	if parent == "" || name == "" || definition.CheckGroupID(group) != "" {
		return "", p.name // the loader rejects a name that has a slash
	}
	return group, name
}

// qualify returns the name of a project in the cluster, such as team-a/blog. Unless the command line names a group, the
// projects of a user who is limited to a group are below that group, or are that group itself.
func (p *projectFiles) qualify(ctx context.Context, nodes *client.Client, name string) (string, error) {
	who, err := cli.Whoami(ctx, nodes)
	if err != nil {
		return "", err
	}
	parent, _ := p.splitName()
	project := translate.QualifiedName(parent, name)
	if who.Group != "" && !tenant.Contains(who.Group, projects.Group(project)+"/") {
		if parent != "" {
			return "", fmt.Errorf("permission denied: the project %s is outside your group %s", project, who.Group)
		}
		if project, err = qualifyInGroup(ctx, nodes, who.Group, name); err != nil {
			return "", err
		}
	}
	p.isUsersGroup = projects.Group(project) == who.Group
	return project, nil
}

// qualifyInGroup returns the project that a name without a group selects for a user who is limited to one. A subgroup
// such as /shop/prod may be a team with several projects, or one project of the team /shop.
func qualifyInGroup(ctx context.Context, nodes *client.Client, group, name string) (string, error) {
	below, sibling := translate.QualifiedName(group, name), translate.QualifiedName(path.Dir(group), name)
	if path.Dir(group) == "/" {
		return below, nil
	}

	var list struct{ Apps []struct{ ID string } }
	if err := nodes.GetJSON(ctx, "/v2/apps?label="+translate.ProjectLabel, &list); err != nil {
		return "", err
	}
	deployed := map[string]bool{}
	for _, a := range list.Apps {
		deployed[path.Dir(a.ID)] = true
	}

	switch {
	case deployed[projects.Group(below)]:
		return below, nil
	case projects.Group(sibling) == group:
		return sibling, nil
	case deployed[group]: // the user probably means another project of the team, and would get a second copy
		return "", fmt.Errorf("permission denied: you are limited to the project %s, so you cannot use %s: "+
			"for a project inside yours, use `--project-name %s`", group[1:], sibling, below)
	}
	return below, nil
}

// checkMissing fails if a name that selects no project may refer to one outside the user's group, which is invisible.
func (p *projectFiles) checkMissing(project string) error {
	parent, name := path.Split(project)
	if parent == "" || p.isUsersGroup || strings.Contains(p.name, "/") {
		return nil
	}
	return fmt.Errorf("your group has no project %s, and you have no permission for projects outside /%s: "+
		"to ignore a missing project, use `--project-name %s`", name, path.Clean(parent), project)
}

// ownsVolume reports whether a volume belongs to a project, and not to one below it.
func ownsVolume(project string, v apitypes.Volume) bool {
	if v.Kind == apitypes.GroupVolume {
		return v.Owner == projects.Group(project)
	}
	return path.Dir(v.Owner) == projects.Group(project)
}
