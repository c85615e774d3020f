package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/compose/storage"
	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/resolve"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/projects"
	"muster/node/frameworks/services/marathon"
	clusterstorage "muster/node/frameworks/storage"
)

// inventory holds a project's volumes, as its record, the scheduler and the nodes list them.
type inventory struct {
	project  string
	group    string
	record   *recordConfig
	sets     []marathon.VolumeSet
	awaited  []string // see marathon.VolumeList.AwaitedHosts
	listed   apitypes.NodeResponses[apitypes.NodeVolumes]
	active   []target
	confined map[string]bool // by node name
}

func fetchInventory(ctx context.Context, nodes *client.Client, project string) (i *inventory, err error) {
	i = &inventory{project: project, group: projects.Group(project), confined: map[string]bool{}}
	if i.record, err = fetchRecord(ctx, nodes, recordName(project)); err != nil {
		return nil, err
	}

	var view apitypes.NodesView
	err = cli.Concurrently(
		func() error { return i.refresh(ctx, nodes) },
		func() (err error) {
			i.active, err = fetchTargets(ctx, nodes)
			return err
		},
		func() (err error) {
			view, err = resolve.Nodes(ctx, nodes)
			return err
		})
	if err != nil {
		return nil, err
	}
	for _, n := range view.Nodes {
		i.confined[n.Name] = n.Confined
	}
	return i, nil
}

func (i *inventory) refresh(ctx context.Context, nodes *client.Client) error {
	var sets marathon.VolumeList
	if err := nodes.GetJSON(ctx, "/v2/volumes?groupVolumes=true", &sets); err != nil {
		return err
	}
	i.sets, i.awaited, i.listed = sets.Volumes, sets.AwaitedHosts, apitypes.NodeResponses[apitypes.NodeVolumes]{}
	query := url.Values{"group": {i.group}, "directories": {"true"}}
	err := nodes.GetJSON(ctx, cli.NodePath(apitypes.VolumesPath, "*", query), &i.listed)
	if cli.HasStatus(err, http.StatusForbidden) {
		return nil // if the ACLs deny the list, all disks count as unlisted
	}
	return err
}

// state reconciles the record with the cluster. Each call returns a new value.
func (i *inventory) state(d *deployed) (*storage.State, error) {
	record, err := i.record.decode()
	if err != nil {
		return nil, err
	}
	disks := i.groupDisks()
	for _, set := range i.sets {
		if d.service(set.ServiceID) != nil {
			disks = append(disks, i.persistentDisks(set)...)
		}
	}
	// An unreachable node does not report its host name, so it may be the node of any volume that has no other.
	for _, v := range record.Volumes {
		known := slices.ContainsFunc(disks, func(d storage.Disk) bool { return d.Service == "" && d.Node == v.Node })
		if v.Node != "" && !known && len(i.listed.Unreachable) > 0 {
			disks = append(disks, storage.Disk{Node: v.Node, Err: errUnavailable})
		}
	}
	cluster := storage.Cluster{Project: i.project, Users: d.users(), Siblings: d.siblings.users(), Disks: disks}
	cluster.Tracked = i.trackedVolumes()
	return storage.Reconcile(record, cluster), nil
}

// trackedVolumes returns storage.Cluster.Tracked.
func (i *inventory) trackedVolumes() map[string]string {
	hosts := map[string]string{}
	for _, set := range i.sets {
		if set.GroupVolume != "" && set.Index != nil && !set.Global && path.Dir(set.ServiceID) == i.group {
			hosts[set.Volumes[0].Path] = set.Host
		}
	}
	return hosts
}

var (
	errUnavailable = errors.New("the node is not available")
	errUnlisted    = errors.New("the node has not listed its volumes: try again")
)

func (i *inventory) groupDisks() (disks []storage.Disk) {
	for _, n := range i.listed.Nodes {
		d := storage.Disk{Node: n.Host, Confined: i.confined[n.Node]}
		for _, v := range n.Volumes {
			if v.Kind == apitypes.GroupVolume && v.Owner == i.group {
				d.Paths = append(d.Paths, v.ID)
			}
		}
		if n.Problems != nil {
			d.Err = errors.New(strings.Join(n.Problems, "; "))
		}
		disks = append(disks, d)
	}
	for _, t := range i.active {
		if !slices.ContainsFunc(i.listed.Nodes, func(n apitypes.NodeVolumes) bool {
			return n.Host == t.properties.Host
		}) {
			disks = append(disks, storage.Disk{Node: t.properties.Host, Err: errUnlisted})
		}
	}
	for _, away := range i.listed.Unreachable {
		if !slices.ContainsFunc(i.active, func(t target) bool { return t.Name == away.Node }) {
			disks = append(disks, storage.Disk{Node: away.Node, Err: errUnavailable})
		}
	}
	return disks
}

func (i *inventory) persistentDisks(set marathon.VolumeSet) (disks []storage.Disk) {
	if slices.Contains([]string{clusterstorage.Wiping, clusterstorage.Orphaned, clusterstorage.Retained, clusterstorage.Standby}, set.State) {
		return nil
	}
	for _, local := range set.Volumes {
		if local.Path != translate.PersistentPath {
			continue
		}
		d := storage.Disk{Service: set.ServiceID, ID: local.ID, Node: set.Host}
		switch node, v := i.find(d, ""); {
		case set.State == clusterstorage.Incoming:
			d.Err = fmt.Errorf("%s is being moved or restored", set.ServiceID)
		case node == "" && slices.ContainsFunc(i.listed.Nodes, func(n apitypes.NodeVolumes) bool {
			return n.Host == set.Host && n.Problems == nil
		}):
			d.Err = fmt.Errorf("the node does not have the volume of %s: see `muster cluster recovery`", set.ServiceID)
		case node == "" && slices.ContainsFunc(i.active, func(t target) bool { return t.AgentID == set.AgentID }):
			d.Err = errUnlisted
		case node == "":
			d.Err = errUnavailable
		case v.Problem != "":
			d.Err = errors.New(v.Problem)
		default:
			d.Paths = slices.DeleteFunc(slices.Clone(v.Directories), func(dir string) bool {
				return dir == "lost+found"
			})
		}
		disks = append(disks, d)
	}
	return disks
}

// find returns the listed volume that contains a path of a disk, and the name of its node. The name is empty if the
// node has not listed such a volume.
func (i *inventory) find(d storage.Disk, path string) (node string, found apitypes.Volume) {
	for _, n := range i.listed.Nodes {
		for _, v := range n.Volumes {
			if n.Host == d.Node && v.ID == cmp.Or(d.ID, path) && v.Owner == cmp.Or(d.Service, i.group) {
				return n.Node, v
			}
		}
	}
	return "", found
}

// users returns the mounts of all services and jobs, by ID.
func (d *deployed) users() map[string]storage.User {
	users := map[string]storage.User{}
	for _, a := range d.services {
		u := translate.UserOf(a.ID, a.Labels, cmp.Or(a.Container, &definition.Container{}).Volumes)
		u.Stopped, u.Global = a.Labels[stoppedLabel] != "", a.IsGlobal()
		u.Several = a.Instances > 1 || a.CountIsManaged()
		users[a.ID] = u
	}
	for _, j := range d.jobs {
		u := translate.UserOf(j.ID, j.Labels, j.Run.Volumes)
		u.Stopped = j.Labels[stoppedLabel] != ""
		users[j.ID] = u
	}
	return users
}
