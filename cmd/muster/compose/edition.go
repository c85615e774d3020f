package compose

import (
	"errors"

	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/deffile"
	"muster/cmd/muster/output"
	"muster/offers/registry/gate"
)

// checkEdition fails if the cluster cannot store the project's edition, and warns if some nodes cannot run it.
func (u *update) checkEdition() error {
	if u.project.Edition == translate.Edition1 || len(u.inventory.outdated) == 0 {
		return nil
	}
	format, err := deffile.QuorumFormat(u.cmd.Context(), u.nodes)
	if err != nil {
		return err
	}
	if format < gate.V5 {
		return errors.New("x-muster.edition: a voter or standby runs a release without edition 2: upgrade it first")
	}
	u.warnOnce("x-muster.edition: nodes of an earlier release do not run projects of edition 2: upgrade them")
	return nil
}

// suggestEdition mentions edition 2 to the owner of a project who has not chosen an edition.
func (u *update) suggestEdition() {
	if u.project.Edition != translate.Edition1 || u.project.EditionInFile || u.oneOff != "" {
		return
	}
	first := ""
	if len(u.inventory.outdated) > 0 {
		first = "upgrade all nodes and "
	}
	output.Notef(u.cmd, "the project has edition 1: for containers that are closer to Docker's, %sadd "+
		"`x-muster: {edition: 2}` to the file", first)
}
