package service

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/serviceclient"
	"muster/cmd/muster/volumeclient"
	"muster/node/client"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/services/marathon"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/transfer"
	"muster/node/volumes/backups"
)

// volumeCopy is one copy of an instance's volumes.
type volumeCopy struct {
	Name    string    `json:"name"` // the ID of a copy, or the location of a backup
	Index   *int      `json:"index,omitempty"`
	State   string    `json:"state"` // live, spare, standby, retained, trashed, backup, incoming or lost
	Node    string    `json:"node,omitempty"`
	Lineage string    `json:"lineage,omitempty"`
	Time    time.Time `json:"time,omitzero"` // of its data; for a trashed copy, of its deletion
	Note    string    `json:"note,omitempty"`

	GroupVolume string `json:"groupVolume,omitempty"` // its path, if it is a copy of one

	// See marathon.VolumeSet.
	Ready    bool   `json:"ready,omitempty"`
	Diverged bool   `json:"diverged,omitempty"`
	Remedy   string `json:"remedy,omitempty"`
}

const liveCopy = "live"

func showCopiesCommand() *cobra.Command {
	c := volumeCommand("show SERVICE", "List every copy of a service's volumes", cli.ExactlyOneArg("SERVICE"),
		func(c *cobra.Command, nodes *client.Client, args []string) error {
			if c.Flags().Changed("group") {
				v := groupVolumeOf(c, args[0])
				return volumeclient.ShowNamed(c, nodes, path.Join(v.Group, v.Name), c.Flag("node").Value.String())
			}
			service := definition.Path(args[0], "/")
			if err := resolveNodeFlag(c, nodes, service); err != nil {
				return err
			}
			all, err := getAllCopies(c, nodes, service)
			if err != nil {
				return err
			}
			return output.Show(c, all, func(out *output.Printer) { printCopies(out, service, all) })
		})
	c.Long = `Lists the live, standby, retained, trashed and backed-up copies of each instance's volumes, newest first.
Copies with the same lineage are states of the same data. "muster volume recover" gives an instance any of them.`
	c.Example = `  muster volume show db
  muster volume show till --node shop2`
	addIndexFlag(c)
	addNodeFlag(c)
	return addGroupFlag(c)
}

// getAllCopies returns the copies of a service's persistent and group volumes that --index selects.
func getAllCopies(c *cobra.Command, nodes *client.Client, service string) ([]volumeCopy, error) {
	all, index, tracked := []volumeCopy{}, indexOf(c), trackedVolumes(c, nodes, service)
	var host string // of the selected instance, once it is known
	add := func(copies []volumeCopy) {
		if index != nil {
			copies, host = copiesOfInstance(copies, *index, host)
		}
		all = append(all, copies...)
	}
	if a, err := serviceclient.GetApp(c, nodes, service); len(tracked) == 0 || err == nil && a.IsResident() {
		copies, err := getCopies(c, nodes, service)
		if err != nil {
			return nil, err
		}
		add(copies)
	}
	for _, id := range tracked {
		copies, err := getGroupCopies(c, nodes, id)
		if err != nil {
			return nil, err
		}
		add(copies)
	}
	return all, nil
}

// copiesOfInstance returns the copies of one instance, and its node. The instance is the one on host, because its
// volumes can have different indexes. If host is empty or has none, it is the one with the index.
func copiesOfInstance(all []volumeCopy, index int, host string) ([]volumeCopy, string) {
	for _, state := range []string{liveCopy, storage.Lost, storage.Spare} {
		if at := slices.IndexFunc(all, func(v volumeCopy) bool {
			return v.State == state && v.Index != nil && (host != "" && v.Node == host || host == "" && *v.Index == index)
		}); at >= 0 {
			index, host = *all[at].Index, all[at].Node
			break
		}
	}
	return slices.DeleteFunc(all, func(v volumeCopy) bool { return v.Index != nil && *v.Index != index }), host
}

// getGroupCopies is getCopies for a tracked group volume.
func getGroupCopies(c *cobra.Command, nodes *client.Client, id string) ([]volumeCopy, error) {
	sets, err := serviceclient.GetVolumes(c, nodes, id)
	var scheduled struct{ Backups []marathon.BackupStatus }
	if err == nil {
		err = nodes.GetJSON(c.Context(), "/v2/backups?"+url.Values{"service": {id}}.Encode(), &scheduled)
	}
	if err != nil {
		return nil, err
	}
	var stored []transfer.StoredBackup
	if len(scheduled.Backups) > 0 {
		if stored, err = getStoredBackups(c, nodes, marathon.VerifyRequest{Service: id}); err != nil {
			output.Notef(c, "warning: the backups are missing: %v", cli.FormatAPIError(err))
		}
	}
	onNodes, err := volumeclient.OfGroupVolume(c, nodes, id, sets)
	if err != nil {
		output.Notef(c, "warning: the trash and the lineages are missing: %v", err)
	}
	all := mergeCopies(sets, onNodes, stored)
	for n := range all {
		all[n].GroupVolume = storage.GroupVolumePath(id)
	}
	return all, nil
}

// getCopies asks the leader, the nodes and the backup store. It also works for a deleted service.
func getCopies(c *cobra.Command, nodes *client.Client, service string) ([]volumeCopy, error) {
	sets, err := serviceclient.GetVolumes(c, nodes, service)
	if err != nil {
		return nil, err
	}
	onNodes, err := volumeclient.OfService(c, nodes, service)
	if err != nil {
		output.Notef(c, "warning: the trash and the lineages are missing: %v", err)
	}
	var stored []transfer.StoredBackup
	switch a, err := serviceclient.GetApp(c, nodes, service); {
	case cli.HasStatus(err, http.StatusNotFound) && len(sets)+len(onNodes) == 0:
		return nil, explainUnknownName(c, nodes, service)
	case err != nil && (len(sets)+len(onNodes) == 0 || cli.IsOutage(err)):
		return nil, err
	case err == nil && !a.IsResident() && len(sets)+len(onNodes) == 0:
		return nil, fmt.Errorf("%s has no persistent volumes: `muster volume list` shows the other kinds", service)
	case err == nil && a.Backup != nil:
		if stored, err = getStoredBackups(c, nodes, marathon.VerifyRequest{Service: service}); err != nil {
			output.Notef(c, "warning: the backups are missing: %v", cli.FormatAPIError(err))
		}
	}
	return mergeCopies(sets, onNodes, stored), nil
}

// explainUnknownName returns the error for an ID that has neither a service nor copies. It ignores failed requests,
// which could only have improved the message.
func explainUnknownName(c *cobra.Command, nodes *client.Client, id string) error {
	var names []string
	sets, _ := serviceclient.GetVolumes(c, nodes, "")
	for _, v := range sets {
		if name := volumeclient.PlainName(v.ServiceID); strings.HasPrefix(name, id+"/") {
			names = append(names, name)
		}
	}
	if len(names) > 0 {
		slices.Sort(names)
		return fmt.Errorf("%s is a group: run `muster volume show NAME` with one of %s", id,
			strings.Join(slices.Compact(names), ", "))
	}

	var list struct{ Apps []*marathon.App }
	_ = nodes.GetJSON(c.Context(), "/v2/apps?pods=true&id="+url.QueryEscape(id+"/"), &list)
	if slices.ContainsFunc(list.Apps, func(a *marathon.App) bool { return strings.HasPrefix(a.ID, id+"/") }) {
		return fmt.Errorf("%s is a group: run `muster volume show NAME` with a volume from `muster volume list`", id)
	}
	return fmt.Errorf("%s has no copies in the cluster's records: the service does not exist, or the group volume is "+
		"new or deleted; see `muster volume list`", id)
}

func mergeCopies(sets []marathon.VolumeSet, onNodes []volumeclient.Stored, stored []transfer.StoredBackup) []volumeCopy {
	all, reported, indexOfHost := []volumeCopy{}, map[string][]volumeclient.Stored{}, map[string]*int{}
	for _, v := range onNodes {
		reported[v.Instance] = append(reported[v.Instance], v)
	}
	for _, set := range sets {
		if set.State != storage.Wiping {
			all = append(all, copyOfSet(set, reported[set.InstanceID]))
		}
		if host := backups.SafeHost(set.Host); set.Index != nil && (set.Live || indexOfHost[host] == nil) {
			indexOfHost[host] = set.Index
		}
	}
	for id, parts := range reported {
		if parts = slices.DeleteFunc(parts, func(v volumeclient.Stored) bool { return v.Entry == "" }); len(parts) > 0 {
			v := parts[0]
			note := output.Duration(definition.Duration(v.Remaining)) + " left"
			if slices.ContainsFunc(parts, func(v volumeclient.Stored) bool { return v.Incomplete }) {
				note = "incomplete; " + note
			}
			all = append(all, volumeCopy{
				Name: shortID(marathon.VolumeSet{InstanceID: id}), Index: v.Index, State: "trashed", Node: v.Node,
				Lineage: lineageOf(parts), Time: v.Deleted, Note: note,
			})
		}
	}
	for _, b := range stored {
		v := volumeCopy{Name: argumentFor(b.Location), Index: &b.Index, State: "backup", Lineage: b.Lineage, Time: b.Time}
		if b.Node != "" { // a global service's indexes differ between clusters
			v.Index = indexOfHost[b.Node]
		}
		if !b.Verified {
			v.Note = "not verified"
		}
		all = append(all, v)
	}
	slices.SortFunc(all, compareCopies)
	return all
}

func copyOfSet(set marathon.VolumeSet, reported []volumeclient.Stored) volumeCopy {
	v := volumeCopy{
		Name: shortID(set), Index: cmp.Or(set.Index, set.CopyOf), State: set.State, Node: set.Host,
		Lineage: cmp.Or(set.Lineage, lineageOf(reported)), Time: set.Time,
		Ready: set.Ready, Diverged: set.Diverged, Remedy: set.Remedy,
	}
	switch set.State {
	case storage.InUse, storage.Waiting:
		v.State = liveCopy
	case storage.Orphaned:
		v.State, v.Note = storage.Retained, set.State
	case storage.Standby:
		if v.Note = volumeclient.DescribeProgress(set.Progress); set.Time.IsZero() {
			v.Lineage, v.Note = "", "incomplete: "+cmp.Or(v.Note, "waiting for the first pass")
		} else {
			v.Note = joinNotes(describeReadiness(set), v.Note)
		}
	}
	if set.Diverged {
		v.Note = joinNotes(v.Note, "has writes that the live volume lacks")
	}
	if set.StandbyError != "" {
		v.Note = "its standby copy is not being updated: " + set.StandbyError
	}
	if len(reported) == 0 && set.State != storage.Lost && set.GroupVolume == "" {
		v.Note = joinNotes("its node has not reported it", v.Note)
	}
	for _, part := range reported {
		v.Note = cmp.Or(part.Problem, v.Note)
	}
	return v
}

func describeReadiness(set marathon.VolumeSet) (text string) {
	switch {
	case set.NotReady != "":
		text = "not ready: " + set.NotReady
	case set.Ready && set.Replaces != "":
		text = "ready for a replacement of " + set.Replaces
	case set.Ready:
		text = "ready"
	}
	if frozen := definition.Duration(set.Frozen).Round(time.Millisecond); frozen > 0 {
		text = joinNotes(text, fmt.Sprintf("the last pass froze the instance for %v", frozen))
	}
	return text
}

func joinNotes(notes ...string) string {
	return strings.Join(slices.DeleteFunc(notes, func(note string) bool { return note == "" }), "; ")
}

func lineageOf(parts []volumeclient.Stored) string {
	var lineages []string
	for _, v := range parts {
		lineages = append(lineages, v.Lineage)
	}
	if len(lineages) == 0 {
		return ""
	}
	return backups.CombineLineages(lineages)
}

// compareCopies sorts by index, with each instance's own volumes first, and then the newest.
func compareCopies(a, b volumeCopy) int {
	rank := func(v volumeCopy) int {
		return slices.Index([]string{liveCopy, storage.Spare, storage.Lost}, v.State)
	}
	index := func(v volumeCopy) uint { return uint(*cmp.Or(v.Index, new(-1))) }
	return cmp.Or(
		cmp.Compare(index(a), index(b)), cmp.Compare(rank(b), rank(a)), b.Time.Compare(a.Time), cmp.Compare(a.Name, b.Name),
	)
}

func printCopies(out *output.Printer, service string, all []volumeCopy) {
	var rows [][]string
	first := 1 // column
	if slices.ContainsFunc(all, func(v volumeCopy) bool { return v.GroupVolume != "" }) {
		first = 0
	}
	for _, v := range all {
		index, age := "-", "-"
		if v.Index != nil {
			index = strconv.Itoa(*v.Index)
		}
		if !v.Time.IsZero() {
			age = output.Since(v.Time)
		}
		if v.Note != "" {
			v.Name += " (" + v.Note + ")"
		}
		row := []string{cmp.Or(v.GroupVolume, service), index, v.State, cmp.Or(v.Node, "-"), cmp.Or(v.Lineage, "-"),
			age, v.Name}
		rows = append(rows, row[first:])
	}
	out.Table([]string{"VOLUME", "INDEX", "STATE", "NODE", "LINEAGE", "AGE", "COPY"}[first:], rows)
	if first == 0 {
		service = "VOLUME"
	}
	if slices.ContainsFunc(all, func(v volumeCopy) bool { return v.State != liveCopy }) {
		out.Line("")
		out.Line("Use a copy with `muster volume recover COPY`, or a backup with `muster volume restore %s COPY`.", service)
	}
	for _, v := range all {
		if v.Remedy != "" {
			out.Line("To make %s ready, %s.", v.Name, v.Remedy)
		}
	}
}
