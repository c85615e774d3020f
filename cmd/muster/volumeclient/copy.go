package volumeclient

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
	"muster/node/frameworks/storage"
)

// copyName matches the ID of a copy or an instance ID. `muster volume list` appends a slash and the mount point.
var copyName = regexp.MustCompile(`^([^/]+\.instance-)?[0-9a-f]{8}[0-9a-f-]*(/|$)`)

func hasCopyName(instance, name string) bool {
	id, _, _ := strings.Cut(name, "/")
	return copyName.MatchString(name) && (instance == id || strings.Contains(instance, ".instance-"+id))
}

// FindCopy returns the volumes with a name, unless an instance runs on them or waits for them. It needs only the leader.
// If that does not respond, it finds nothing, and the caller's next request reports the outage.
func FindCopy(c *cobra.Command, nodes *client.Client, name string) (v marathon.VolumeSet, found bool, _ error) {
	if !copyName.MatchString(name) {
		return v, false, nil
	}
	sets, _ := fetchSets(c, nodes)
	for id, set := range sets {
		if !hasCopyName(id, name) {
			continue
		}
		if found {
			return v, false, fmt.Errorf("%q matches several copies: use an instanceId from `muster service volumes -o json`", name)
		}
		v, found = set, true
	}
	needed := []string{storage.InUse, storage.Waiting, storage.Lost, storage.Wiping}
	return v, found && !slices.Contains(needed, v.State), nil
}

// FindTrashedCopy returns the service of a copy in the trash, or "". name may also be the ID of an entry.
func FindTrashedCopy(c *cobra.Command, nodes *client.Client, name string) (service string) {
	if !copyName.MatchString(name) {
		return ""
	}
	all, _ := fetchInventory(c, nodes) // see FindCopy
	for _, v := range all.where(Stored.trashed) {
		if v = v.asCopy(); v.isInstanceVolume() && (v.Entry == name || hasCopyName(v.Instance, name)) {
			return v.Owner
		}
	}
	return ""
}

// DescribeCopy names a copy in messages.
func DescribeCopy(v marathon.VolumeSet) string {
	return fmt.Sprintf("the %s copy %s of %s on %s", v.State, storage.CopyID(v.InstanceID),
		cmp.Or(v.GroupVolume, v.ServiceID), v.Host)
}

// removeCopy moves a copy to the trash. If its node is down, that happens when the node returns.
func removeCopy(c *cobra.Command, nodes *client.Client, v marathon.VolumeSet, name string) error {
	if strings.Contains(name, "/") && len(v.Volumes) > 1 {
		return fmt.Errorf("%s is one of %d volumes of %s: to delete them all, run `muster volume rm %s`",
			name, len(v.Volumes), DescribeCopy(v), storage.CopyID(v.InstanceID))
	}
	if err := cli.ApproveEffects(c, DeletionEffect(c, DescribeCopy(v))); err != nil {
		return err
	}
	return Delete(c, nodes, func(one apitypes.Volume) bool { return one.Instance == v.InstanceID }, func() error {
		if err := deleteSet(c, nodes, v); err != nil {
			return err
		}
		return output.Result(c, v, "%s is being deleted", DescribeCopy(v))
	})
}

// SuggestRemoval returns the command that deletes the volumes that a move has retained.
func SuggestRemoval(m marathon.Move) string {
	return fmt.Sprintf("`muster volume rm %s`", storage.CopyID(m.Retained))
}

// SuggestReturn returns the command that gives an instance the volumes that a move has retained.
func SuggestReturn(m marathon.Move) string {
	return fmt.Sprintf("`muster volume recover %s`", storage.CopyID(m.Retained))
}
