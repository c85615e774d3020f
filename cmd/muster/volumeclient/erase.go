package volumeclient

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/frameworks/storage"
)

// AddEraseFlag adds --erase to a command that calls Delete.
func AddEraseFlag(c *cobra.Command) {
	c.Flags().Bool("erase", false, "delete the data permanently instead of keeping it in the trash")
}

func erases(c *cobra.Command) bool {
	erase, err := c.Flags().GetBool("erase")
	return err == nil && erase
}

// CheckErase returns an error if --erase is set without the flag that makes the command delete volumes.
func CheckErase(c *cobra.Command, deletes bool, flag string) error {
	if erases(c) && !deletes {
		return fmt.Errorf("--erase requires %s", flag)
	}
	return nil
}

// Delete calls request, which deletes some or all of the volumes in scope. With --erase, it then waits until they are
// in the trash, and erases them. Earlier entries of the trash are kept. Finally, it lists the copies that remain.
func Delete(c *cobra.Command, nodes *client.Client, scope func(apitypes.Volume) bool, request func() error) error {
	if !erases(c) {
		return moveToTrash(c, nodes, scope, request)
	}
	before, err := fetchInventory(c, nodes)
	if err != nil {
		return err
	}
	sets, err := fetchSets(c, nodes)
	if err != nil {
		return err
	}
	before.addStates(sets)
	known := before.where(func(v Stored) bool { return scope(v.Volume) })
	if err := request(); err != nil {
		return err
	}

	defer printRemains(c, nodes, known)
	if err := await(c, func() (string, error) { return eraseDeleted(c, nodes, known) }); err != nil {
		return fmt.Errorf("not all data was erased: %w. Run `muster volume rm --erase VOLUME` once it is in the trash", err)
	}
	return nil
}

// moveToTrash is Delete without --erase. It needs no inventory, so a node that is down does not delay it.
func moveToTrash(c *cobra.Command, nodes *client.Client, scope func(apitypes.Volume) bool, request func() error) error {
	sets, _ := fetchSets(c, nodes) // request reports an outage
	if err := request(); err != nil {
		return err
	}

	if cli.Waits(c) { // otherwise the copies may yet be deleted
		var deleted deletedVolumes
		for _, set := range sets {
			deleted = append(deleted, slices.DeleteFunc(volumesOf(set), func(v Stored) bool { return !scope(v.Volume) })...)
		}
		printRemains(c, nodes, deleted)
	}
	PrintUndoNote(c)
	return nil
}

// PrintUndoNote explains how deleted volumes can be brought back.
func PrintUndoNote(c *cobra.Command) {
	output.Notef(c, "Deleted volumes stay in the trash for a day, unless their disk is needed. "+
		"See `muster volume undelete --help`.")
}

// eraseDeleted erases the new entries of known volumes. It returns what it still has to wait for, or "".
func eraseDeleted(c *cobra.Command, nodes *client.Client, known []Stored) (string, error) {
	sets, err := fetchSets(c, nodes)
	if err != nil {
		return "", err
	}
	now, err := fetchInventory(c, nodes)
	if err != nil {
		return "", err
	}

	var pending []string
	for _, was := range slices.DeleteFunc(slices.Clone(known), Stored.trashed) {
		set, kept := sets[was.Instance]
		absent := slices.ContainsFunc(now.Unreachable, func(a apitypes.UnreachableNode) bool { return a.Node == was.Node })
		if set.State == storage.Wiping || (absent && was.Lineage != "") {
			pending = append(pending, was.String())
		}
		for _, v := range now.where(was.sameVolume) {
			if !v.trashed() && !kept && v.Kind != apitypes.GroupVolume { // group volumes are deleted synchronously
				pending = append(pending, v.String())
			}
			if v.trashed() && !slices.ContainsFunc(known, func(old Stored) bool { return old.Entry == v.Entry }) {
				if err := erase(c, nodes, v); err != nil {
					return "", err
				}
				output.Notef(c, "%s was erased", v.String())
			}
		}
	}
	if len(pending) == 0 {
		return "", nil
	}
	return strings.Join(slices.Compact(pending), ", ") + " to reach the trash", nil
}

// sameVolume also matches a copy of a group volume with its entry in the trash, which has another name.
func (v Stored) sameVolume(o Stored) bool {
	if o.isDiscardedCopy() && v.Instance != "" {
		return v.Owner == o.ownerID() && storage.CopyID(v.Instance) == storage.CopyID(o.asCopy().Instance)
	}
	return v.ID == o.ID && v.Owner == o.Owner && (v.Node == o.Node || v.Kind == apitypes.ServiceVolume)
}

// erase succeeds also if the node has erased the entry first.
func erase(c *cobra.Command, nodes *client.Client, v Stored) error {
	err := nodes.SendJSON(c.Context(), http.MethodDelete, v.entryPath(""), nil, nil)
	if cli.HasStatus(err, http.StatusNotFound) {
		return nil
	}
	return err
}

func (v Stored) entryPath(suffix string) string {
	return cli.NodePath(apitypes.TrashPath+"/"+v.Entry+suffix, v.Node, nil)
}

// quietWait is how long await prints no progress, because most waits are shorter.
const quietWait = 3 * time.Second

// await calls check until it no longer returns something to wait for, but at most for two minutes.
func await(c *cobra.Command, check func() (pending string, err error)) error {
	began := time.Now()
	printer := progressPrinter{c: c}
	wait := cli.Wait{Interval: 500 * time.Millisecond}
	return wait.Await(c.Context(), func() (bool, error) {
		pending, err := check()
		if pending == "" || err != nil {
			return pending == "", err
		}
		if time.Since(began) > 2*time.Minute {
			return false, fmt.Errorf("waiting for %s: timed out", pending)
		}
		if time.Since(began) > quietWait {
			printer.print("waiting", "waiting up to two minutes for "+pending)
		}
		return false, nil
	})
}
