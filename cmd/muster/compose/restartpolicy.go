package compose

import (
	"fmt"
	"strings"

	"muster/cmd/muster/deffile"
	"muster/offers/registry/gate"
)

// omitUnsupportedRestartPolicies lets a project deploy on a cluster that is not fully upgraded, and would reject the
// field restartPolicy. The rollout then stops the services that it sees exit.
func (u *update) omitUnsupportedRestartPolicies() error {
	format, err := deffile.QuorumFormat(u.cmd.Context(), u.nodes)
	if err != nil || format >= gate.V4 {
		return err
	}
	var names []string
	for _, unit := range u.units {
		// Removing a deployed policy would restart the exited instances.
		a := u.current.service(unit.ID)
		if unit.Definition["restartPolicy"] != nil && (a == nil || a.RestartPolicy == "") {
			delete(unit.Definition, "restartPolicy")
			delete(unit.Definition, "maxRestarts")
			names = append(names, unit.Name)
		}
	}
	if names != nil {
		u.warnOnce(fmt.Sprintf("the cluster restarts %s even after exit status 0: upgrade all voters and standbys, "+
			"and then run `muster compose up` again", strings.Join(names, ", ")))
	}
	return nil
}
