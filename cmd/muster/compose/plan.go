package compose

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/compose/storage"
	"muster/cmd/muster/output"
	"muster/cmd/muster/preview"
	"muster/node/frameworks/projects/projectapi"
	"muster/node/secrets/catalog"
)

// plan is the output of a dry run: the leader's plan, and what this machine would upload first.
type plan struct {
	projectapi.Plan

	Items  []catalog.SetResult `json:"items"` // the secrets and configs that change
	Builds []string            `json:"builds"`
	Moves  []storage.Move      `json:"moves,omitempty"`  // of volumes
	Copies []string            `json:"copies,omitempty"` // of local data into volumes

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
	return p.show(u.cmd)
}

func (u *update) plan() (p plan, err error) {
	p.Moves = u.storage.Moves
	p.Dependents = u.dependents
	if p.Copies, err = u.describeCopies(); err != nil {
		return p, err
	}
	for _, b := range u.selectedBuilds() {
		p.Builds = append(p.Builds, b.Image)
	}
	if p.Items, err = u.stageItems(true); err != nil {
		return p, err
	}
	p.Plan, err = u.fetchPlan()
	return p, err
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

// show prints the plan, and returns its obstacles as an error.
func (p plan) show(c *cobra.Command) error {
	if err := output.Show(c, p, p.print); err != nil {
		return err
	}
	if p.Conflict != "" {
		return errors.Join(preview.CheckObstacles(c, p.Changes), fmt.Errorf("the release would be rejected: %s", p.Conflict))
	}
	return preview.CheckObstacles(c, p.Changes)
}

// hasEdits reports whether a definition, a secret, a config or a volume changes.
func (p plan) hasEdits() bool { return len(p.Items)+len(p.Changes)+len(p.Copies)+len(p.Moves) > 0 }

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
	if !p.hasEdits() && len(p.Runs) == 0 {
		out.Line("no changes")
	}
	for _, name := range p.Builds {
		out.Line("build %s; its services restart if the image changes", name)
	}
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
