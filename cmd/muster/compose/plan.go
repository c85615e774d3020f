package compose

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"

	"muster/cmd/muster/compose/storage"
	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/output"
	"muster/cmd/muster/preview"
	"muster/node/frameworks/jobs"
	"muster/node/frameworks/services/marathon"
	"muster/node/secrets/catalog"
)

// plan is the output of `muster compose up --dry-run`.
type plan struct {
	Items   []catalog.SetResult         `json:"items"`   // the secrets and configs that change
	Changes []marathon.DefinitionChange `json:"changes"` // of services and jobs
	Runs    []string                    `json:"runs"`    // the one-time jobs that run
	Builds  []string                    `json:"builds"`
	Moves   []storage.Move              `json:"moves,omitempty"`  // of volumes
	Copies  []string                    `json:"copies,omitempty"` // of local data into volumes

	Dependents []string `json:"dependents,omitempty"` // the services that restart with a dependency
}

// showPlan prints what up would change. It builds no images.
func (u *update) showPlan() error {
	printNotes(u.cmd, u.project)
	u.warnOfOrphans()
	if err := u.checkSettings(); err != nil {
		u.warnInLines(err.Error())
	}

	p, err := u.plan()
	if err != nil {
		return err
	}
	return output.Show(u.cmd, p, p.print)
}

func (u *update) plan() (p plan, err error) {
	p.Moves, p.Dependents = u.storage.Moves, u.dependents
	if p.Copies, err = u.describeCopies(); err != nil {
		return p, err
	}
	for _, b := range u.selectedBuilds() {
		p.Builds = append(p.Builds, b.Image)
	}
	if p.Items, err = u.storeItems(true); err != nil {
		return p, err
	}
	if p.Changes, err = u.serviceChanges(p.Items); err != nil {
		return p, err
	}
	for _, unit := range u.units {
		if unit.Kind != translate.Service {
			if err := u.planJob(unit, &p); err != nil {
				return p, err
			}
		} else if u.reruns(unit) {
			p.Runs = append(p.Runs, unit.ID)
		}
	}
	for _, id := range sortedKeys(u.obsolete().summary()) {
		p.Changes = append(p.Changes, marathon.DefinitionChange{ID: id, Before: map[string]any{"id": id}})
	}
	return p, nil
}

func (u *update) describeCopies() (lines []string, err error) {
	imports, err := u.planImports()
	for _, i := range imports {
		lines = append(lines, "import "+i.String())
	}
	edits, editErr := u.planEdits()
	for _, e := range edits {
		if len(e.changes) > 0 {
			lines = append(lines, "copy "+e.String()+", and restart the services that mount them")
		}
	}
	return lines, errors.Join(err, editErr)
}

func (u *update) planJob(unit *translate.Unit, p *plan) error {
	digest, err := stampJob(unit, u.versions)
	if err != nil {
		return err
	}
	before := u.current.job(unit.ID)
	changed := before == nil || before.Labels[digestLabel] != digest
	if unit.Kind == translate.OneTime && (changed || !before.completed()) {
		p.Runs = append(p.Runs, unit.ID)
	}
	if !changed && !undigestedLabelsDiffer(unit, before.Labels) {
		return nil
	}
	change := marathon.DefinitionChange{ID: unit.ID}
	after, err := parseJob(unit.Definition)
	if err == nil {
		err = convert(after.comparable(), &change.After)
	}
	if err == nil && before != nil {
		err = convert(before.comparable(), &change.Before)
	}
	p.Changes = append(p.Changes, change)
	return err
}

// parseJob fills in the defaults of a job's definition, as the cluster does.
func parseJob(definition map[string]any) (*job, error) {
	fields, j := maps.Clone(definition), &job{}
	delete(fields, "schedules")
	text, err := json.Marshal(fields)
	if err == nil {
		j.Job, err = jobs.ParseJob(text)
	}
	return j, errors.Join(err, convert(definition["schedules"], &j.Schedules))
}

func (j *job) comparable() map[string]any {
	labels, schedules := maps.Clone(j.Labels), []string{}
	delete(labels, digestLabel)
	for _, s := range j.Schedules {
		schedules = append(schedules, s.Cron+" "+s.Timezone)
	}
	return map[string]any{"labels": labels, "run": j.Run, "schedules": schedules}
}

func (p plan) print(out *output.Printer) {
	for _, item := range p.Items {
		switch {
		case item.Previous == 0:
			out.Line("+ %s (new)", item.Item)
		case len(item.Restarts) > 0:
			out.Line("~ %s (restarts %s)", item.Item, strings.Join(item.Restarts, ", "))
		default:
			out.Line("~ %s", item.Item)
		}
	}
	for _, m := range p.Moves {
		out.Line("%s", describeMove("move", m))
	}
	for _, line := range p.Copies {
		out.Line("%s", line)
	}
	preview.PrintChanges(out, p.Changes)
	for _, id := range p.Dependents {
		out.Line("restart %s with its dependency", id)
	}
	for _, id := range p.Runs {
		if id[0] == '/' {
			out.Line("restart the exited service %s", id)
		} else {
			out.Line("run job %s", id)
		}
	}
	if len(p.Items)+len(p.Changes)+len(p.Runs)+len(p.Copies) == 0 {
		out.Line("no changes")
	}
	for _, name := range p.Builds {
		out.Line("build %s; its services restart if the image changes", name)
	}
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
