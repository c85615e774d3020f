package service

import (
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/serviceclient"
	"muster/cmd/muster/volumeclient"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/services/marathon"
	"muster/node/frameworks/storage"
	"muster/offers/extension/generation"
)

// volumeCommand is like cli.ServiceCommand, but the first argument may also be a name from `muster volume list`, or a
// service whose data is in a group volume. do gets that as a service with --index, or as a group volume with --group.
func volumeCommand(
	use, short string, args cobra.PositionalArgs, do func(*cobra.Command, *client.Client, []string) error,
) *cobra.Command {
	return cli.ServiceCommand(use, short, args, resolvingVolume(do))
}

func resolvingVolume(
	do func(*cobra.Command, *client.Client, []string) error,
) func(*cobra.Command, *client.Client, []string) error {
	return func(c *cobra.Command, nodes *client.Client, args []string) (err error) {
		home, err := cli.Home(c.Context(), nodes)
		if err != nil {
			return err
		}
		if !c.Flags().Changed("group") {
			if args[0], err = resolveShortVolume(c, nodes, home, args[0]); err != nil {
				return err
			}
		}
		if c.Flags().Changed("group") && len(args) < 2 && c.Name() != "show" {
			return errors.New("a group volume needs the place of the backup as a second argument")
		}
		for _, name := range []string{"secret", "key-secret"} {
			if flag := c.Flag(name); flag != nil && flag.Changed && home != "" {
				if err := flag.Value.Set(home.Path(flag.Value.String())); err != nil {
					return err
				}
			}
		}
		return do(c, nodes, args)
	}
}

// resolveShortVolume looks in the user's group for a name that does not select a volume as it is.
func resolveShortVolume(c *cobra.Command, nodes *client.Client, home definition.Home, name string) (string, error) {
	resolved, err := resolveVolume(c, nodes, name)
	if err != nil || resolved != name || c.Flags().Changed("group") || home.Path(name) == name {
		return resolved, err
	}
	if volumeclient.FindTrashedCopy(c, nodes, name) != "" {
		return name, nil
	}
	return resolveVolume(c, nodes, home.Path(name))
}

// resolveVolume returns a name that it does not know unchanged, because a deleted service still has backups. The
// request that follows reports such a name, and any outage.
func resolveVolume(c *cobra.Command, nodes *client.Client, name string) (string, error) {
	a, err := serviceclient.GetApp(c, nodes, name)
	if err != nil || !a.IsResident() {
		switch tracked := trackedVolumes(c, nodes, name); {
		case len(tracked) == 1:
			return tracked[0], nil
		case len(tracked) > 1 && slices.Contains([]string{"show", "recover", "restore"}, c.Name()):
			return name, nil
		case standsForSeveralVolumes(c, nodes, name):
			return name, nil
		}
	}
	if err == nil && !a.IsResident() && c.Flags().Lookup("group") != nil {
		if earlier, err := serviceclient.GetVolumes(c, nodes, name); err != nil || len(earlier) > 0 {
			return name, nil
		}
		switch names := groupVolumesOf(a); len(names) {
		case 0:
		case 1:
			return names[0], setVolumeFlag(c, "group", path.Dir(a.ID))
		default:
			for n, name := range names {
				names[n] = path.Join(path.Dir(a.ID), name)
			}
			return "", fmt.Errorf("%s has several group volumes: name one of %s", a.ID, strings.Join(names, ", "))
		}
	}
	// To a user who is limited to a group, the ID of a volume looks like a service outside that group.
	if !cli.HasStatus(err, http.StatusNotFound, http.StatusBadRequest, http.StatusUnprocessableEntity,
		http.StatusForbidden) {
		return name, nil
	}
	if sets, err := serviceclient.GetVolumes(c, nodes, ""); err == nil {
		if v, err := findVolume(sets, "", name); err == nil && strings.Index(name+"/", "/") >= storage.ShortIDLength { // not an index
			return v.ServiceID, selectIndex(c, name, v)
		}
	}
	found, _ := volumeclient.Named(c, nodes, name) // empty after a failure
	if len(found) > 0 && found[0].Kind == apitypes.ClaimVolume {
		return "", fmt.Errorf("the leader does not track %s: it needs a bound claim, and `muster upgrade finish` after an "+
			"upgrade", found[0].ID)
	}
	if len(found) > 0 && found[0].Kind == apitypes.GroupVolume && c.Flags().Lookup("group") != nil {
		if id := storage.GroupVolumeID(found[0].Owner, found[0].ID); standsForSeveralVolumes(c, nodes, id) {
			return id, nil
		}
		return found[0].ID, setVolumeFlag(c, "group", found[0].Owner)
	}
	return name, nil
}

// trackedVolumes returns the IDs under which the cluster tracks a group volume, or those of a service. It returns none
// after a failure, which the request that follows reports.
func trackedVolumes(c *cobra.Command, nodes *client.Client, name string) (ids []string) {
	sets, _ := serviceclient.GetAllVolumes(c, nodes, name)
	for _, v := range sets {
		if v.GroupVolume != "" && !slices.Contains(ids, v.ServiceID) {
			ids = append(ids, v.ServiceID)
		}
	}
	return ids
}

// groupVolumesOf returns the names of the group volumes to which a service writes.
func groupVolumesOf(a *marathon.App) (names []string) {
	for i := 0; a.Container != nil && i < len(a.Container.Volumes); i++ {
		if v := a.Container.Volumes[i]; v.GroupVolume != "" && v.Mode != "RO" {
			name, _ := generation.SplitGroupPath(v.GroupVolume)
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// selectIndex makes a command apply to the instance that uses a volume.
func selectIndex(c *cobra.Command, name string, v marathon.VolumeSet) error {
	switch {
	case c.Flags().Lookup("index") == nil || v.Index == nil && c.Name() == "show":
		return nil
	case v.Index == nil:
		return fmt.Errorf("no instance uses the volume %s: see `muster volume show %s`", name, v.ServiceID)
	case c.Flags().Changed("index") || c.Flags().Changed("node"):
		return fmt.Errorf("%s names one instance's volume: omit --index and --node", name)
	}
	return setVolumeFlag(c, "index", strconv.Itoa(*v.Index))
}

func setVolumeFlag(c *cobra.Command, name, value string) error {
	return errors.Join(c.Flags().Set(name, value), c.ValidateFlagGroups(), c.ValidateArgs(c.Flags().Args()))
}
