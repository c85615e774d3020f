package compose

import (
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"muster/cmd/muster/compose/storage"
	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/frameworks/projects"
)

// checkDisplaced fails if a move would stop a service that the command is not going to start again.
func (u *update) checkDisplaced() error {
	for _, unit := range u.project.Units {
		if u.storage.MustStopForMove(unit.ID) && !slices.Contains(u.units, unit) {
			return fmt.Errorf("%s has to restart, because one of its volumes moves: add it to the command", unit.Name)
		}
	}
	return nil
}

// checkMoves has the nodes validate the planned moves, before any service stops.
func (u *update) checkMoves() error {
	for _, m := range u.storage.Moves {
		if err := u.inventory.move(u.cmd, u.nodes, m, true); err != nil {
			return fmt.Errorf("cannot %s: %w", describeMove("move", m), err)
		}
	}
	return nil
}

// storeVolumes records the project's volumes and gives them their data. The record is written first, so that the next
// command completes an interrupted import or move.
func (u *update) storeVolumes() error {
	imports, err := u.planImports()
	if err != nil {
		return err
	}
	edits, err := u.planEdits()
	if err != nil {
		return err
	}
	stopsServices := len(u.storage.Moves) > 0 || slices.ContainsFunc(edits, func(e *localEdits) bool { return len(e.changes) > 0 })
	if stopsServices && u.conflict != "" { // no release would start them again
		return errors.New(u.conflict)
	}

	if err := u.inventory.record.store(u.cmd.Context(), u.nodes, u.storage.Record); err != nil {
		return err
	}
	if err := u.runImports(imports); err != nil {
		return err
	}
	if err := u.moveVolumes(); err != nil {
		return err
	}
	return u.copyEdits(edits)
}

func (u *update) moveVolumes() (err error) {
	if len(u.storage.Moves) == 0 {
		return nil
	}
	ctx := u.cmd.Context()
	displaced := u.current.where(func(id string, _ map[string]string) bool { return u.storage.MustStopForMove(id) })
	if err := u.stopUsers(projects.Down, displaced, projects.Command{}); err != nil {
		return err
	}
	isMoved := func(v *storage.Volume) bool {
		return slices.ContainsFunc(u.storage.Moves, func(m storage.Move) bool { return m.To == v.Location })
	}
	for _, unit := range u.units {
		if u.storage.MustStopForMove(unit.ID) || slices.ContainsFunc(unit.Shared, isMoved) {
			u.relocated = append(u.relocated, unit.ID)
		}
	}
	u.orphans = u.orphans.where(func(id string, _ map[string]string) bool { return !u.storage.MustStopForMove(id) })
	if err := u.inventory.completeMoves(u.cmd, u.nodes, u.storage); err != nil {
		return err
	}
	u.current, err = fetchDeployed(ctx, u.nodes, u.project.Name)
	return err
}

// completeMoves makes the recorded moves. The users of the volumes must have been stopped.
func (i *inventory) completeMoves(c *cobra.Command, nodes *client.Client, s *storage.State) error {
	for len(s.Moves) > 0 {
		m := s.Moves[0]
		output.Notef(c, "%s", describeMove("moving", m))
		if err := whenUnused(c.Context(), func() error { return i.move(c, nodes, m, false) }); err != nil {
			return fmt.Errorf("move the %s: %w\nIts data is intact: run the command again to continue", m.Source, err)
		}
		s.Moves = s.Moves[1:]
		if err := i.record.store(c.Context(), nodes, s.Record); err != nil {
			return err
		}
	}
	return nil
}

func (i *inventory) move(c *cobra.Command, nodes *client.Client, m storage.Move, dryRun bool) error {
	if err := i.refresh(c.Context(), nodes); err != nil {
		return err
	}
	node, v := i.find(storage.Disk{Service: m.From.Service, ID: m.Disk, Node: m.Node}, m.From.Path)
	if node == "" {
		listed := func(d storage.Disk) bool { return d.Node == m.Node && d.Err == nil }
		if m.Disk == "" && slices.ContainsFunc(i.groupDisks(), listed) {
			return nil // it has been moved, or was never created
		}
		return fmt.Errorf("%s does not list %s: wait for the node, or run `muster config rm %s` to have the next command "+
			"search the nodes for the volumes", m.Node, m.From, i.record.name)
	}
	query := v.DeleteQuery(node, directoryOf(m.From))
	if query.Set("to", m.To.Path); dryRun {
		query.Set("dryRun", "true")
	}
	return nodes.SendJSON(c.Context(), http.MethodPost, apitypes.RelocatePath+"?"+query.Encode(), nil, nil)
}

// directoryOf returns the path of a location within the volume that its node lists.
func directoryOf(l storage.Location) string {
	if l.Service == "" {
		return ""
	}
	return l.Path
}

func describeMove(verb string, m storage.Move) string {
	return fmt.Sprintf("%s the %s to %s on %s", verb, m.Source, m.To, m.Node)
}
