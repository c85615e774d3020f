package resources

import (
	"cmp"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/volumeclient"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/resource"
)

func volumeCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "volume", Short: "List, create, back up, delete and undelete volumes",
		Example: `  muster role reserve node1 db disk:1024
  muster volume create node1 db data 1024`,
		Long: `A persistent volume is created on one node from disk space that is reserved for a role. It is
offered to that role's frameworks until it is destroyed. "muster volume list" lists the volumes.`,
	}
	c.AddCommand(volumeCreateCommand(), volumeDestroyCommand(), volumeResizeCommand(), volumeAcceptCommand())
	return c
}

// volumeResult is the output of the volume commands.
type volumeResult struct {
	Agent  string  `json:"agent_id"`
	ID     string  `json:"id"`
	Role   string  `json:"role"`
	SizeMB float64 `json:"size_mb"`
	State  string  `json:"state"`
}

// changeVolume sends an operator call for a volume and prints the result.
func changeVolume(c *cobra.Command, nodes *client.Client, h agentResources, volume *mesos.Resource, state string, call *master.Call) error {
	if _, err := nodes.Master(c.Context(), call); err != nil {
		return err
	}
	done := volumeResult{h.ID, volume.GetDisk().GetPersistence().GetId(), volume.LastReservation().GetRole(), volume.GetScalar().GetValue(), state}
	return output.Result(c, done,
		"%s: volume %s of %s, %g MB, %s", h.label(), done.ID, done.Role, done.SizeMB, done.State)
}

func volumeCreateCommand() *cobra.Command {
	var path string
	c := cli.Command("create NODE ROLE ID SIZE_MB", "Create a volume from disk space that is reserved for a role", cli.ExactArgs("NODE", "ROLE", "ID", "SIZE_MB"),
		func(c *cobra.Command, nodes *client.Client, args []string) error {
			role, id := args[1], args[2]
			size, err := megabytes(args[3])
			if err != nil {
				return err
			}
			h, err := getAgentResources(c, nodes, args[0])
			if err != nil {
				return err
			}
			if _, err := volumeOf(h, id, role); err == nil {
				return fmt.Errorf("%s already has a volume %s of %s: choose another ID, or run `muster volume resize %s %s %g --role %s`", h.label(), id, role, h.label(), id, size, role)
			}
			volume, err := reservedDisk(h, role, size)
			if err != nil {
				return err
			}
			principal, err := cli.Principal(c)
			if err != nil {
				return err
			}
			volume.Disk = &mesos.Resource_DiskInfo{
				Persistence: &mesos.Resource_DiskInfo_Persistence{Id: new(id)},
				Volume:      &mesos.Volume{ContainerPath: new(cmp.Or(path, id)), Mode: mesos.Volume_RW.Enum()},
			}
			if principal != "" {
				volume.Disk.Persistence.Principal = new(principal)
			}
			return changeVolume(c, nodes, h, volume, "created", &master.Call{
				Type:          master.Call_CREATE_VOLUMES.Enum(),
				CreateVolumes: &master.Call_CreateVolumes{AgentId: h.AgentID(), Volumes: []*mesos.Resource{volume}},
			})
		})
	c.Long = `The volume is offered to the role's frameworks until it is destroyed. Reserve its space first, with
"muster role reserve". A service needs neither step, because it creates the volumes in its
definition.`
	c.Example = `  muster role reserve node1 db disk:1024
  muster volume create node1 db data 1024`
	c.Flags().StringVar(&path, "path", "", "mount path in the container, absolute or relative to the sandbox (default: ID)")
	return c
}

// reservedDisk returns size MB of free disk from a single reservation of the role.
func reservedDisk(h agentResources, role string, size float64) (*mesos.Resource, error) {
	most := 0.0
	for _, r := range h.reserved(role, "disk") {
		if most = max(most, r.GetScalar().GetValue()); most >= size {
			return sized(r, size), nil
		}
	}
	return nil, fmt.Errorf("%s has %g MB of free disk reserved for %s, less than %g: reserve more with `muster role reserve %s %s disk:%g`",
		h.label(), most, role, size, h.label(), role, size-most)
}

func volumeDestroyCommand() *cobra.Command {
	c := oneVolumeCommand("destroy NODE ID", "Destroy a volume and its data; the disk space stays reserved", cli.ExactArgs("NODE", "ID"),
		func(c *cobra.Command, nodes *client.Client, h agentResources, volume *mesos.Resource, _ []string) error {
			if h.uses(volume) {
				return fmt.Errorf("volume %s of %s is in use: stop the tasks that use it first; see `muster task list`", volume.GetDisk().GetPersistence().GetId(), h.label())
			}
			name := fmt.Sprintf("the volume %s of %s", volume.GetDisk().GetPersistence().GetId(), h.label())
			if err := cli.ApproveEffects(c, volumeclient.DeletionEffect(c, name)); err != nil {
				return err
			}

			scope := func(v apitypes.Volume) bool {
				return v.Agent == h.ID && v.ID == volume.GetDisk().GetPersistence().GetId() &&
					v.Role == volume.LastReservation().GetRole()
			}
			return volumeclient.Delete(c, nodes, scope, func() error {
				return changeVolume(c, nodes, h, volume, "destroyed", &master.Call{
					Type:           master.Call_DESTROY_VOLUMES.Enum(),
					DestroyVolumes: &master.Call_DestroyVolumes{AgentId: h.AgentID(), Volumes: []*mesos.Resource{volume}},
				})
			})
		})
	volumeclient.AddEraseFlag(c)
	c.Long = `Destroys a volume of a framework, or one from "muster volume create". No task may be using it. To
release its space, run "muster role unreserve" afterwards.`
	c.Example = `  muster volume destroy node1 data`
	return cli.MarkDestructive(c)
}

func volumeResizeCommand() *cobra.Command {
	c := oneVolumeCommand("resize NODE ID SIZE_MB", "Grow or shrink a volume within its reservation", cli.ExactArgs("NODE", "ID", "SIZE_MB"),
		func(c *cobra.Command, nodes *client.Client, h agentResources, volume *mesos.Resource, args []string) error {
			size, err := megabytes(args[2])
			if err != nil {
				return err
			}
			call, err := resize(h, volume, size)
			if err != nil {
				return err
			}
			return changeVolume(c, nodes, h, sized(volume, size), "resized", call)
		})
	c.Long = `No task may be using the volume. To grow it beyond the reservation, run "muster role reserve" first.`
	c.Example = `  muster volume resize node1 data 2048`
	return c
}

func resize(h agentResources, volume *mesos.Resource, size float64) (*master.Call, error) {
	id, has, role := volume.GetDisk().GetPersistence().GetId(), volume.GetScalar().GetValue(), volume.LastReservation().GetRole()
	switch {
	case size == has:
		return nil, fmt.Errorf("volume %s of %s is already %g MB", id, h.label(), has)
	case h.uses(volume):
		return nil, fmt.Errorf("volume %s of %s is in use: stop the tasks that use it first; see `muster task list`", id, h.label())
	case size < has:
		return &master.Call{Type: master.Call_SHRINK_VOLUME.Enum(), ShrinkVolume: &master.Call_ShrinkVolume{
			AgentId: h.AgentID(), Volume: volume, Subtract: &mesos.Value_Scalar{Value: new(has - size)},
		}}, nil
	}
	addition := sized(volume, size-has)
	addition.Disk, addition.Shared = nil, nil
	if source := volume.GetDisk().GetSource(); source != nil {
		addition.Disk = &mesos.Resource_DiskInfo{Source: source}
	}
	need, err := resource.FromProto([]*mesos.Resource{addition})
	if err != nil {
		return nil, err
	}
	if !h.unused().Contains(need) {
		return nil, fmt.Errorf("%s has less than %g MB of free disk for %s in the reservation of volume %s: run `muster role reserve %s %s disk:%g` as the same principal to reserve more",
			h.label(), size-has, role, id, h.label(), role, size-has)
	}
	return &master.Call{Type: master.Call_GROW_VOLUME.Enum(), GrowVolume: &master.Call_GrowVolume{
		AgentId: h.AgentID(), Volume: volume, Addition: addition,
	}}, nil
}

// oneVolumeCommand returns a command that acts on the volume selected by its first two arguments, NODE and ID.
func oneVolumeCommand(use, short string, args cobra.PositionalArgs, do func(c *cobra.Command, nodes *client.Client, h agentResources, volume *mesos.Resource, args []string) error) *cobra.Command {
	var role string
	c := cli.Command(use, short, args, func(c *cobra.Command, nodes *client.Client, args []string) error {
		h, err := getAgentResources(c, nodes, args[0])
		if err != nil {
			return err
		}
		volume, err := volumeOf(h, args[1], role)
		if err != nil {
			return err
		}
		return do(c, nodes, h, volume, args)
	})
	c.Flags().StringVar(&role, "role", "", "role of the volume, if several roles have a volume with this ID")
	return c
}

func volumeOf(h agentResources, id, role string) (*mesos.Resource, error) {
	var found *mesos.Resource
	for _, r := range h.total.PersistentVolumes().Proto() {
		of := r.LastReservation().GetRole()
		switch {
		case r.GetDisk().GetPersistence().GetId() != id || role != "" && role != of:
		case found != nil:
			return nil, fmt.Errorf("%s has a volume %s of %s and one of %s: select one with --role", h.label(), id, found.LastReservation().GetRole(), of)
		default:
			found = r
		}
	}
	if found == nil {
		return nil, fmt.Errorf("%s has no volume %q: see `muster node resources %s`", h.label(), id, h.label())
	}
	return found, nil
}

func megabytes(text string) (float64, error) {
	size, err := strconv.ParseUint(text, 10, 32)
	if err != nil || size == 0 {
		return 0, fmt.Errorf("SIZE_MB: %q is not a whole number of megabytes above 0", text)
	}
	return float64(size), nil
}
