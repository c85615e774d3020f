package compose

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/compose/storage"
	"muster/cmd/muster/compose/translate"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
	"muster/node/secrets/catalog"
)

// otherProject is another Compose project in the cluster.
type otherProject struct {
	name   string
	record storage.Record
	deployed
}

// checkOtherProjects fails if a new volume would have the data of another project in Docker, as after a rename of the
// project. A group cannot use the volumes of another one.
func (u *update) checkOtherProjects() error {
	if u.separateVolumes || len(u.project.NewVolumes) == 0 {
		return nil
	}
	others, err := u.fetchOtherProjects()
	if err != nil {
		return err
	}
	for _, name := range sortedKeys(others) {
		if v := others[name].findAny(u.project); v != nil {
			return fmt.Errorf("the %s would start empty, because its data belongs to the project %s: use "+
				"`--project-name %[2]s` to keep the data, or --separate-volumes to start empty",
				v.Source(), name)
		}
	}
	return nil
}

// findAny returns a new volume of p whose data the other project has, or nil.
func (o *otherProject) findAny(p *translate.Project) *storage.Volume {
	// Renaming a project's directory changes both its name and the absolute paths.
	renamed := len(o.active().services) == 0 && slices.ContainsFunc(o.services, func(a *marathon.App) bool {
		return slices.ContainsFunc(p.Units, func(u *translate.Unit) bool {
			return u.Name == a.Labels[translate.ServiceLabel]
		})
	})
	state := storage.Reconcile(o.record, storage.Cluster{Project: o.name, Users: o.users()})
	for _, v := range p.NewVolumes {
		source := v.Source()
		if slices.ContainsFunc(state.Volumes, func(other *storage.Volume) bool {
			switch source.Kind {
			case storage.Named:
				return slices.Contains(other.Sources, source) ||
					len(other.Sources) == 0 && other.Dir() == strings.TrimPrefix(source.Name, path.Base(o.name)+"_")
			case storage.Bind:
				return contains(other.LocalPath, v.LocalPath) || contains(v.LocalPath, other.LocalPath) ||
					renamed && other.Dir() == v.Dir()
			}
			return false
		}) {
			return v
		}
	}
	return nil
}

func contains(dir, path string) bool {
	relative, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(relative)
}

// fetchOtherProjects returns the projects with the same parent group that the user may read, by name. Each parent
// has its own volume names, like a Docker host.
func (u *update) fetchOtherProjects() (map[string]*otherProject, error) {
	ctx, others := u.cmd.Context(), map[string]*otherProject{}
	project := func(name string) *otherProject {
		others[name] = cmp.Or(others[name], &otherProject{name: name})
		return others[name]
	}
	services, err := fetchServicesOfProjects(ctx, u.nodes, path.Dir(u.project.Group))
	if err != nil {
		return nil, err
	}
	for _, a := range services {
		p := project(a.Labels[translate.ProjectLabel])
		p.services = append(p.services, a)
	}
	var configs catalog.List
	if err := u.nodes.GetJSON(ctx, catalog.Config.Path(), &configs); err != nil {
		return nil, err
	}
	for _, item := range configs.Items {
		group, isRecord := strings.CutSuffix(item.Name, translate.RecordSuffix)
		if !isRecord || path.Dir(group) != path.Dir(u.project.Group) {
			continue
		}
		stored, err := fetchRecord(ctx, u.nodes, item.Name)
		var record storage.Record
		if err == nil {
			record, err = stored.decode()
			err = cmp.Or(stored.unavailable, err)
		}
		if err == nil {
			for _, v := range record.Volumes {
				p := project(v.Project)
				p.record.Volumes, p.record.Vacated = append(p.record.Volumes, v), record.Vacated
			}
		} else if group != u.project.Group && !cli.HasStatus(err, http.StatusForbidden) {
			return nil, fmt.Errorf("cannot check whether the new volumes have data in the project %s: %w\n"+
				"Try again, or use --separate-volumes to start empty", group[1:], err)
		}
	}
	delete(others, u.project.Name)
	return others, nil
}

// fetchServicesOfProjects returns the services of all projects with the given parent group that the user may read.
func fetchServicesOfProjects(ctx context.Context, nodes *client.Client, parent string) ([]*marathon.App, error) {
	var list struct{ Apps []*marathon.App }
	if err := nodes.GetJSON(ctx, "/v2/apps?label="+translate.ProjectLabel, &list); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(list.Apps, func(a *marathon.App) bool { return path.Dir(path.Dir(a.ID)) != parent }), nil
}
