package service

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/serviceclient"
	"muster/cmd/muster/volumeclient"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/services/marathon"
	"muster/node/frameworks/storage"
)

func uuidOf(v marathon.VolumeSet) string {
	const infix = ".instance-"
	return v.InstanceID[min(strings.LastIndex(v.InstanceID, infix)+len(infix), len(v.InstanceID)):]
}

func shortID(v marathon.VolumeSet) string { return storage.CopyID(v.InstanceID) }

func printVolumes(out *output.Printer, list []marathon.VolumeSet) {
	var rows [][]string
	orphans := false
	for _, v := range list {
		index := "-"
		if v.Index != nil {
			index = strconv.Itoa(*v.Index)
		}
		var paths []string
		for _, one := range v.Volumes {
			if one.Size > 0 {
				one.Path += fmt.Sprintf(" (%g MiB)", one.Size)
			}
			paths = append(paths, one.Path)
		}
		if v.State == storage.Standby && !v.Time.IsZero() {
			v.State += ", " + output.Since(v.Time) + " old"
		}
		owner := cmp.Or(v.GroupVolume, v.ServiceID)
		rows = append(rows, []string{shortID(v), owner, index, v.State, v.Host, strings.Join(paths, ", ")})
		orphans = orphans || v.State == storage.Orphaned
	}
	out.Table([]string{"VOLUME", "SERVICE", "INDEX", "STATE", "HOST", "PATH"}, rows)
	if orphans {
		out.Line("")
		out.Line("An orphaned volume belongs to no instance. " +
			"Reuse it with `muster volume recover`, or delete it with `muster volume rm`.")
	}
}

func volumesCommand() *cobra.Command {
	c := cli.ServiceCommand("volumes [SERVICE]",
		"List the persistent volumes of services, including spare and orphaned ones",
		cobra.MaximumNArgs(1), func(c *cobra.Command, nodes *client.Client, args []string) error {
			list, err := serviceclient.GetVolumes(c, nodes, strings.Join(args, ""))
			if err != nil {
				return err
			}
			return output.Show(c, list, func(out *output.Printer) { printVolumes(out, list) })
		})
	c.Long = `A spare volume is left after scaling down, and is used again when the service scales up. For the
copies and backups of a service's volumes, see "muster volume show".`
	c.Example = `  muster service volumes
  muster service volumes db`
	return c
}

// findVolume returns the volume of a service that name identifies: an index, the ID from `service volumes`, or an
// instance ID.
func findVolume(list []marathon.VolumeSet, service, name string) (marathon.VolumeSet, error) {
	var found []marathon.VolumeSet
	id, _, _ := strings.Cut(name, "/") // `volume list` appends the mount point
	for _, v := range list {
		hasIndex := v.Index != nil && strconv.Itoa(*v.Index) == id
		if hasIndex || v.InstanceID == id || (len(id) >= storage.ShortIDLength && strings.HasPrefix(uuidOf(v), id)) {
			found = append(found, v)
		}
	}
	if service = definition.Path(service, "/"); len(found) == 0 {
		return marathon.VolumeSet{}, fmt.Errorf("%s has no volume %q: `muster service volumes %[1]s` lists them", service, name)
	}
	if len(found) > 1 {
		return marathon.VolumeSet{}, fmt.Errorf("%q matches %d volumes of %s: use the instance ID", name, len(found), service)
	}
	return found[0], nil
}

// changeVolume sends a request for a volume. It returns the ID of the move that this has started, or else prints a
// confirmation that ends with the text in done.
func changeVolume(
	c *cobra.Command, nodes *client.Client, v marathon.VolumeSet, method, suffix, done string,
) (move string, _ error) {
	var response map[string]string
	err := nodes.SendJSON(c.Context(), method, "/v2/volumes/"+url.PathEscape(v.InstanceID)+suffix, nil, &response)
	if err != nil || response["moveId"] != "" {
		return response["moveId"], err
	}
	return "", output.Result(c, response, "volume %s of %s on %s %s", shortID(v),
		cmp.Or(v.GroupVolume, v.ServiceID), v.Host, done)
}

func getVolume(c *cobra.Command, nodes *client.Client, service, name string) (marathon.VolumeSet, error) {
	if definition.Path(service, "/") == "/" {
		return marathon.VolumeSet{}, fmt.Errorf("%q is not the ID of a service", service)
	}
	list, err := serviceclient.GetVolumes(c, nodes, service)
	if err != nil {
		return marathon.VolumeSet{}, err
	}
	return findVolume(list, service, name)
}

func wipeCommand() *cobra.Command {
	c := cli.ServiceCommand("wipe SERVICE VOLUME", "Delete the persistent volumes of one instance, with their data",
		cli.ExactArgs("SERVICE", "VOLUME"), func(c *cobra.Command, nodes *client.Client, args []string) error {
			v, err := getVolume(c, nodes, args[0], args[1])
			if err != nil {
				return err
			}
			scope := func(one apitypes.Volume) bool { return one.Instance == v.InstanceID }
			err = cli.Approve(c, func() ([]string, error) {
				stop := fmt.Sprintf("stop any instance of %s that uses these volumes", v.ServiceID)
				return append(volumeclient.DeletionEffects(c, nodes, scope), stop), nil
			})
			if err != nil {
				return err
			}

			return volumeclient.Delete(c, nodes, scope, func() error {
				_, err := changeVolume(c, nodes, v, http.MethodDelete, "", "is being deleted")
				return err
			})
		})
	c.Long = `Moves the persistent volumes of one instance to the trash. See "muster volume undelete".
VOLUME is an ID from ` + "`muster service volumes`" + `, or an instance's index.
If the service needs the instance, it starts immediately on a new, empty volume, even while the old node is unreachable.`
	c.Example = "  muster service wipe db 4f1c09ab"
	volumeclient.AddEraseFlag(c)
	return cli.MarkDestructive(c)
}
