package volumeclient

import (
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
	"muster/node/frameworks/storage"
	"muster/offers/extension/generation"
)

// Undelete brings back the trash entries that a name selects, and prints the user's next steps.
func Undelete(c *cobra.Command, nodes *client.Client, name string) error {
	all, err := fetchInventory(c, nodes)
	if err != nil {
		return err
	}
	all.warnUnreachable(c)
	name, err = all.expandName(c, nodes, name)
	if err != nil {
		return err
	}
	entries, err := all.selectEntries(name)
	if err != nil {
		return err
	}
	var steps []string
	for _, v := range slices.Backward(entries) { // a volume comes back before a directory that was deleted from it
		step, err := undeleteOne(c, nodes, v)
		if err != nil {
			return fmt.Errorf("undelete %s: %w", v, err)
		}
		if output.Notef(c, "%s is back", v.String()); step != "" && !slices.Contains(steps, step) {
			steps = append(steps, step)
		}
	}
	if slices.ContainsFunc(entries, Stored.isInstanceVolume) {
		sets, err := fetchSets(c, nodes)
		if err != nil {
			return err
		}
		if err := checkNoneLeftBehind(name, sets); err != nil {
			return err
		}
	}
	return output.Show(c, entries, func(out *output.Printer) {
		for _, step := range steps {
			out.Line("%s", step)
		}
	})
}

// checkNoneLeftBehind fails if a volume of the named service or group has not reached the trash yet, for example
// because its node is down. Its instance would start empty.
func checkNoneLeftBehind(name string, sets map[string]marathon.VolumeSet) error {
	for _, id := range slices.Sorted(maps.Keys(sets)) {
		for _, v := range volumesOf(sets[id]) {
			if sets[id].State == storage.Wiping && BelongsToGroup(v.Volume, path.Join("/", name)) {
				return fmt.Errorf("%s is not back, because it has not reached the trash yet: run the command again "+
					"when %s is up, and only then create the service", v, v.Node)
			}
		}
	}
	return nil
}

// BelongsToGroup reports whether a volume belongs to the service or group with an absolute ID, or to anything in that
// group.
func BelongsToGroup(v apitypes.Volume, id string) bool {
	return strings.HasPrefix(v.Owner+"/", id+"/")
}

// selectEntries returns the entries that a name selects, with the other volumes of the same instances.
func (all inventory) selectEntries(name string) ([]Stored, error) {
	named := all.where(func(v Stored) bool { return v.trashed() && v.hasName(name) })
	if len(named) == 0 {
		named = all.where(func(v Stored) bool { return v.trashed() && BelongsToGroup(v.Volume, path.Join("/", name)) })
		// Standby copies have no index. They are needed only if their service has nothing else.
		named = slices.DeleteFunc(slices.Clone(named), func(v Stored) bool {
			return v.isInstanceVolume() && v.Generation == 0 && v.Index == nil &&
				slices.ContainsFunc(named, func(o Stored) bool { return o.Owner == v.Owner && o.Generation > 0 })
		})
		named = withoutGroupCopies(named)
	}
	if len(named) == 0 {
		return nil, fmt.Errorf("the trash has no volume %q: see `muster volume list`", name)
	}
	for n, v := range named {
		if at := slices.IndexFunc(named[:n], v.competesWith); at >= 0 {
			return nil, fmt.Errorf("the entries %s (deleted %s ago) and %s (deleted %s ago) are versions of the same "+
				"volume of %s: name one of them", named[at].Entry, output.Since(named[at].Deleted), v.Entry,
				output.Since(v.Deleted), v.Owner)
		}
	}
	return all.where(func(v Stored) bool {
		return v.trashed() && slices.ContainsFunc(named, func(o Stored) bool {
			return o.Entry == v.Entry || o.isInstanceVolume() && v.isInstanceVolume() && o.Instance == v.Instance
		})
	}), nil
}

// withoutGroupCopies omits the copies of the group volumes that are themselves among the entries.
func withoutGroupCopies(entries []Stored) []Stored {
	return slices.DeleteFunc(slices.Clone(entries), func(v Stored) bool {
		isOriginal := func(o Stored) bool { return !o.isDiscardedCopy() && o.ownerID() == v.ownerID() }
		return v.isDiscardedCopy() && slices.ContainsFunc(entries, isOriginal)
	})
}

func (v Stored) isInstanceVolume() bool { return v.Kind == apitypes.ServiceVolume && v.Directory == "" }

// competesWith reports whether two entries would go back to the same place.
func (v Stored) competesWith(o Stored) bool {
	if v.isInstanceVolume() && o.isInstanceVolume() && v.Index != nil && o.Index != nil {
		return v.Owner == o.Owner && *v.Index == *o.Index && v.Instance != o.Instance
	}
	return v.sameVolume(o) && v.Directory == o.Directory
}

// undeleteOne returns what the user has to do before the data is used again, or "".
func undeleteOne(c *cobra.Command, nodes *client.Client, v Stored) (step string, _ error) {
	if v.isInstanceVolume() { // or the scheduler would destroy the volume again
		if err := notifyScheduler(c, nodes, v); err != nil {
			return "", err
		}
	}
	switch err := nodes.SendJSON(c.Context(), http.MethodPost, v.entryPath("/undelete"), nil, nil); {
	case err != nil:
		return "", err
	case v.Kind == apitypes.ClaimVolume:
		return "To use the volume, create a claim with `volumeName: " + v.ID + "`.", nil
	case v.isInstanceVolume():
		return serviceStep(c, nodes, v)
	}
	return "", nil
}

// notifyScheduler stops the wipe of a volume. Once the volume is back, it makes the scheduler store its location.
func notifyScheduler(c *cobra.Command, nodes *client.Client, v Stored) error {
	return nodes.SendJSON(c.Context(), http.MethodPost, "/v2/volumes/"+url.PathEscape(v.Instance)+"/undelete", nil, nil)
}

// serviceStep waits until the leader knows an undeleted volume, and returns how its service gets it.
func serviceStep(c *cobra.Command, nodes *client.Client, v Stored) (string, error) {
	var state string
	if err := await(c, func() (string, error) {
		sets, err := fetchSets(c, nodes)
		if state = sets[v.Instance].State; slices.ContainsFunc(volumesOf(sets[v.Instance]), v.sameVolume) {
			return "", err
		}
		return v.Node + " to report the volume to the leader (see `muster doctor`)", err
	}); err != nil || state != storage.Orphaned {
		return "", err
	}
	if v.Generation > 0 && v.Generation == generation.Fenced(v.Generation) {
		output.Notef(c, "warning: %s is from before a move or restore, and lacks any later writes", v.name())
	}
	attach := fmt.Sprintf("`muster volume recover %s`", storage.CopyID(v.Instance))
	if v.Index != nil {
		attach = fmt.Sprintf("`muster volume recover %s --index %d`", storage.CopyID(v.Instance), *v.Index)
	}
	switch err := nodes.GetJSON(c.Context(), "/v2/apps"+v.Owner+"?pods=true", &struct{}{}); {
	case v.Generation == 0:
		return fmt.Sprintf("No task has used %s, so it may be an incomplete copy.", v.name()), nil
	case !cli.HasStatus(err, http.StatusNotFound):
		return fmt.Sprintf("To use the volume, run %s. The instance's current volume is kept as a spare.", attach), err
	case v.Index == nil:
		return fmt.Sprintf("To use the volume, create %s with `instances: 0`, and run %s.", v.Owner, attach), nil
	}
	if err := notifyScheduler(c, nodes, v); err != nil {
		return "", fmt.Errorf("the volume is back, but create %s only while %s is up: %w", v.Owner, v.Node, err)
	}
	return fmt.Sprintf("Create %s again, with the same volume paths. It starts with its old data.", v.Owner), nil
}
