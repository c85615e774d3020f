package desired

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/compose/draft"
	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/output"
	"muster/node/frameworks/projects"
	"muster/node/frameworks/projects/projectapi"
	"muster/node/frameworks/reach"
	"muster/offers/extension/composelabel"
)

// Projects are not a kind: each is a directory in Compose's format, and a release makes all of its changes together.
const (
	projectsDir = "projects"
	projectNoun = "project"
)

// findProjects returns the projects in dir, or below a group's directory in it. It never looks into a project, whose
// files are all its own.
func findProjects(dir, group string) (found []draft.Source, _ error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	isProject := slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return draft.IsProjectFile(e.Name()) })
	if isProject && group != "" {
		return []draft.Source{{Dir: dir, Parent: strings.TrimSuffix(path.Dir(group), "/")}}, nil
	}

	for _, e := range entries {
		if isIgnored(e.Name()) {
			continue
		}
		name := filepath.Join(dir, e.Name())
		if info, err := os.Stat(name); err != nil || !info.IsDir() {
			return nil, fmt.Errorf("%s belongs to no project: each needs its own directory with a compose.yaml, as in "+
				"%s/shop/compose.yaml", name, projectsDir)
		}
		below, err := findProjects(name, group+"/"+e.Name())
		if err != nil {
			return nil, err
		}
		found = append(found, below...)
	}
	return found, nil
}

// addProjects adds the directory's projects to a plan that has the changes of all kinds.
func (s *session) addProjects(p *plan, prune bool) error {
	dir := filepath.Join(s.dir, projectsDir)
	if _, err := os.Lstat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	sources, err := findProjects(dir, "")
	if err != nil {
		return err
	}

	var errs []error
	for _, source := range sources {
		source.Prune = prune
		source.Assumed = s.assumed
		release, err := s.planRelease(s.cmd, s.nodes, source)
		if err == nil {
			err = p.addProject(release, prune)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", source.Dir, describe(err)))
		}
	}
	if len(errs) > 0 || !prune {
		return errors.Join(errs...)
	}
	return s.addUndefinedProjects(p)
}

func (p *plan) addProject(d *draft.Release, prune bool) error {
	c := change{Kind: projectNoun, ID: d.Project, Action: update, Release: d.Details, draft: d}
	if p.defined[c.String()] {
		return fmt.Errorf("another directory already defines the %v", c)
	}
	p.defined[c.String()] = true

	var members []string
	for _, id := range d.Units {
		members = append(members, nounOf(id)+" "+id)
	}
	for _, name := range d.Configs {
		members = append(members, "config "+name)
	}
	for _, member := range members {
		if p.defined[member] {
			return fmt.Errorf("the %s belongs to the %v, but another file defines it too", member, c)
		}
	}
	// The configs of a project that is down have no owner, but must not be pruned.
	p.Changes = slices.DeleteFunc(p.Changes, func(other change) bool { return slices.Contains(members, other.String()) })

	p.drafts = append(p.drafts, d)
	if d.IsNew {
		c.Action = create
	}
	if d.Differs {
		p.Changes = append(p.Changes, c)
	}
	if !prune {
		return nil
	}
	for _, id := range d.Kept {
		reason := "it has volumes; `muster compose up --remove-orphans` stops it, and keeps them"
		p.Changes = append(p.Changes, change{Kind: nounOf(id), ID: id, Action: keep, Reason: reason})
	}
	return nil
}

// nounOf returns the kind of a project's service or job.
func nounOf(id string) string {
	if path.IsAbs(id) {
		return "service"
	}
	return "job"
}

// addUndefinedProjects reports the deployed projects that have no directory. They are never pruned.
func (s *session) addUndefinedProjects(p *plan) error {
	apps, err := s.listApps()
	if err != nil {
		return describe(err)
	}
	jobs, err := s.listJobs()
	if err != nil {
		return describe(err)
	}

	deployed := map[string]bool{}
	add := func(labels map[string]string) {
		if name := labels[translate.ProjectLabel]; name != "" && labels[composelabel.Stopped] == "" {
			deployed[name] = true
		}
	}
	for _, a := range apps {
		add(a.Labels)
	}
	for _, j := range jobs {
		add(j.Labels)
	}

	for _, name := range slices.Sorted(maps.Keys(deployed)) {
		c := change{Kind: projectNoun, ID: name, Action: keep, Reason: "`muster compose -p " + name + " down` removes it"}
		if !p.defined[c.String()] {
			p.Changes = append(p.Changes, c)
		}
	}
	return nil
}

// printProject prints the changes of a release below the project's name.
func printProject(out *output.Printer, d *draft.Release) {
	var text strings.Builder
	d.Print(&output.Printer{W: &text, Width: out.Width})
	for line := range strings.Lines(text.String()) {
		out.Line("    %s", strings.TrimSuffix(line, "\n"))
	}
}

// allReach returns the effects on nodes, including those of the releases.
func (p *plan) allReach() []reach.Effect {
	effects := slices.Clone(p.Reach)
	for _, d := range p.drafts {
		for _, c := range d.Changes {
			effects = append(effects, c.Reach...)
		}
	}
	return effects
}

// deployProjects releases each project, even if another one fails. It reports whether a release is still in progress,
// as it is while it waits for a promotion or a wave.
func (s *session) deployProjects(p *plan) (unfinished bool, _ error) {
	var errs []error
	for _, d := range p.drafts {
		err := d.Deploy()
		if err == nil && cli.Waits(s.cmd) {
			var status projects.Status
			err = s.get(projectapi.Path+"/"+d.Project, &status)
			unfinished = unfinished || (status.Deployment != nil && status.Deployment.State.IsActive())
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("apply project %s: %w", d.Project, describe(err)))
		}
		if s.cmd.Context().Err() != nil {
			break
		}
	}
	return unfinished, errors.Join(errs...)
}
