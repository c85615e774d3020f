package compose

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/compose/storage"
	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/output"
	"muster/cmd/muster/volumeclient"
	"muster/node/client"
	clusterstorage "muster/node/frameworks/storage"
)

// stopEffects describes for cli.Approve what stopping the services and jobs affects.
func (d *deployed) stopEffects() (effects []string) {
	for _, a := range d.services {
		if n := a.Running + a.Staged; n > 0 {
			effects = append(effects, fmt.Sprintf("stop %s of %s", output.Count(n, "container"), a.ID))
		}
	}
	for _, j := range d.jobs {
		if n := len(j.ActiveRuns); n > 0 {
			effects = append(effects, fmt.Sprintf("stop %s of the job %s", output.Count(n, "run"), j.ID))
		}
	}
	return effects
}

// removalEffects is like stopEffects for their removal.
func (d *deployed) removalEffects() []string {
	effects := d.stopEffects()
	if ids := sortedKeys(d.withContainers().summary()); len(ids) > 0 {
		effects = append(effects, "remove the containers of "+output.JoinTruncated(ids, ", ")+
			", with their files outside volumes")
	}
	return effects
}

// approveStops calls cli.Approve for the work that --scale SERVICE=0 and --remove-orphans stop.
func (u *update) approveStops() error {
	scaledToZero := u.current.where(func(id string, _ map[string]string) bool {
		return slices.ContainsFunc(u.units, func(unit *translate.Unit) bool {
			return unit.ID == id && u.scalesToZero(unit.Name)
		})
	})
	effects := scaledToZero.stopEffects()
	if u.removeOrphans {
		effects = append(effects, u.obsolete().removalEffects()...)
	}
	if len(effects) == 0 {
		return nil
	}
	return cli.ApproveEffects(u.cmd, effects...)
}

// approveDown calls cli.Approve for `muster compose down`. deletion is nil if the volumes are kept.
func approveDown(c *cobra.Command, nodes *client.Client, project string, d *deployed, deletion *storage.Deletion) error {
	return cli.Approve(c, func() ([]string, error) {
		effects := d.withOneOffs().removalEffects()
		if deletion == nil {
			return effects, nil
		}

		stored, err := fetchInventory(c.Context(), nodes, project)
		if err != nil {
			return nil, err
		}
		state, err := stored.state(d)
		if err != nil {
			return nil, err
		}
		reasons := state.SelectForDeletion(*deletion)
		var owners []string // of the copies that are deleted too
		for _, v := range state.Volumes {
			if reasons[v] == "" && !state.IsMissing(v) {
				effects = append(effects, volumeclient.DeletionEffect(c, "the "+v.Source().String()))
			}
			if reasons[v] == "" && v.Service == "" {
				owners = append(owners, clusterstorage.GroupVolumeID(stored.group, v.Path))
			}
		}
		keeps := stored.keptServices(d, state, *deletion, reasons)
		for _, a := range d.services {
			if len(extensionVolumes(a)) > 0 && deletion.SelectsService(a.Labels[translate.ServiceLabel]) {
				effects = append(effects, volumeclient.DeletionEffect(c, "the persistent volumes of "+a.ID))
			}
			if a.IsResident() && !keeps(a.ID, a.Labels) {
				owners = append(owners, a.ID)
			}
		}

		for _, owner := range owners {
			copies, err := volumeclient.CopiesDeletedWith(c, nodes, owner)
			if err != nil {
				return nil, err
			}
			for _, set := range copies {
				effects = append(effects, volumeclient.DeletionEffect(c, volumeclient.DescribeCopy(set)))
			}
		}
		return effects, nil
	})
}
