package volumeapi

import (
	"context"
	"errors"
	"net/url"
	"slices"

	"muster/node/agent"
	"muster/node/agent/trash"
	"muster/node/agent/volume"
	"muster/node/apitypes"
	"muster/offers/acl"
	"muster/offers/extension/generation"
	"muster/offers/mesos"
)

// List returns the response to GET /muster/v1/volumes. The parameter "group" limits it to that group and its subgroups.
func (a API) List(ctx context.Context, q url.Values) (apitypes.NodeVolumes, error) {
	info := a.Agent.State().Agent
	out := apitypes.NodeVolumes{
		Node: a.Node, Host: info.GetHostname(), Imports: q.Get("directories") == "true",
		Volumes: []apitypes.Volume{}, Trash: []apitypes.TrashEntry{},
	}
	selected := func(v apitypes.Volume) bool {
		return !slices.ContainsFunc(q["group"], func(g string) bool { return g != "/" && !inGroup(v, g) })
	}
	locations, listErr := a.Agent.VolumeLocations()
	for _, at := range locations {
		v, problem := a.Agent.LocateVolume(at)
		one := a.describe(at, v.Resource)
		if errors.Is(problem, volume.ErrUnknown) || !selected(one) {
			continue
		}
		users, err := a.Agent.LocationUsers(ctx, at)
		if err != nil {
			return out, err
		}
		one.Lineage, one.Generation, one.InUse = v.History.Lineage, v.History.Generation, len(users) > 0
		if problem == nil && one.Kind == apitypes.ServiceVolume && q.Get("directories") == "true" {
			one.Directories, problem = volume.Subdirectories(v.Dir, ".")
		}
		if problem != nil {
			one.Problem = problem.Error()
		}
		one.Placeholder = at.Group != "" && a.Agent.GroupCopies().IsEmptyPlaceholder(at)
		one.Agent = info.GetId().GetValue()
		out.Volumes = append(out.Volumes, one)
	}
	entries, trashErr := a.Agent.Trash()
	for _, e := range entries {
		if one := a.describeEntry(e); selected(one.Volume) {
			one.Agent = info.GetId().GetValue()
			out.Trash = append(out.Trash, one)
		}
	}
	if err := errors.Join(listErr, trashErr); err != nil {
		out.Problems = []string{err.Error()}
	}
	return out, nil
}

// describe returns the identity and owner of the volume at a location. r is nil unless it is a persistent volume.
func (a API) describe(at volume.Location, r *mesos.Resource) apitypes.Volume {
	if at.Group != "" {
		name, _ := volume.SplitGroupPath(at.Path)
		return apitypes.Volume{Kind: apitypes.GroupVolume, ID: name, Owner: at.Group}
	}
	v := apitypes.Volume{
		Kind: apitypes.FrameworkVolume, ID: at.ID, Role: at.Role, Owner: at.Role,
		WholeDisk: r.GetDisk().GetSource().GetMount() != nil,
	}
	if r.GetDisk().GetPersistence().GetPrincipal() == acl.BuiltInPrincipal {
		if v.Kind, v.Instance = apitypes.ClaimVolume, a.InstanceOf(r); v.Instance != "" {
			v.Kind, v.Owner = apitypes.ServiceVolume, a.ServiceOf(v.Instance)
		}
	}
	return v
}

func (a API) describeEntry(e trash.Entry) apitypes.TrashEntry {
	r := agent.TrashedResource(e)
	out := apitypes.TrashEntry{
		Volume: a.describe(e.Location, r), Entry: e.Name(), Directory: e.Path, Index: generation.IndexOf(r),
		Deleted: e.Deleted, Incomplete: e.Incomplete,
	}
	out.Lineage, out.Generation = e.History.Lineage, e.History.Generation
	if e.Group != "" {
		_, out.Directory = volume.SplitGroupPath(e.Path)
	}
	if e.Restoring {
		out.Problem = trash.ErrRestoring.Error()
	} else if e.Name() != "" {
		out.Remaining = (trash.DefaultRetention - e.Age).Seconds()
	}
	return out
}

// inGroup reports whether a volume belongs to a group or to one of its subgroups. Every volume is in the group "".
func inGroup(v apitypes.Volume, group string) bool {
	g := acl.Grant{Group: group}
	return group == "" || v.Kind == apitypes.GroupVolume && g.CoversGroup(v.Owner) ||
		v.Kind == apitypes.ServiceVolume && g.Covers(v.Owner)
}
