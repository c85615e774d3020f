package compose

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	composecli "github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/compose/storage"
	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/output"
	"muster/cmd/muster/volumeclient"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/frameworks/projects"
	"muster/node/frameworks/services/marathon"
	"muster/node/volumes/wire"
)

// deletion returns the project's name and the volumes for `down --volumes`. It reads the files only once, because one
// may be standard input. Like Docker Compose, it reads no file if only the project's name is given.
func (p *projectFiles) deletion(c *cobra.Command, nodes *client.Client, all bool) (string, *storage.Deletion, error) {
	d := &storage.Deletion{All: all, NoFile: p.name != "" && len(p.files) == 0}
	if d.NoFile {
		name, err := p.projectName(c, nodes)
		return name, d, err
	}
	defer captureWarnings()() // they concern only deployments
	project, err := p.loadProject(c.Context(), composecli.WithoutEnvironmentResolution)
	if err != nil {
		return "", nil, fmt.Errorf("%w\nTo select a project without its files, use only --project-name", err)
	}
	var mounts []types.ServiceVolumeConfig
	for name, s := range project.Services {
		d.Services, mounts = append(d.Services, name), append(mounts, s.Volumes...)
	}
	for name, j := range project.Jobs {
		d.Services, mounts = append(d.Services, name), append(mounts, j.Volumes...)
	}
	for _, name := range sortedKeys(project.Volumes) {
		uses := func(m types.ServiceVolumeConfig) bool { return m.Type == types.VolumeTypeVolume && m.Source == name }
		if v := project.Volumes[name]; v.External {
			d.External = append(d.External, translate.NamedQuery(project.Name, v))
		} else if slices.ContainsFunc(mounts, uses) {
			d.Named = append(d.Named, translate.NamedQuery(project.Name, v))
		}
	}
	name, err := p.qualify(c.Context(), nodes, project.Name)
	return name, d, err
}

// downResult is the output of `muster compose down`.
type downResult struct {
	Kept           []string         `json:"kept"` // the IDs of the stopped services and jobs
	DeletedVolumes []storage.Source `json:"deletedVolumes,omitempty"`
	KeptVolumes    []storage.Source `json:"keptVolumes,omitempty"`
}

// deleteVolumes moves the selected volumes of a stopped project to the trash, and deletes the services and jobs that
// hold no other data. A failed attempt can be repeated.
func deleteVolumes(c *cobra.Command, nodes *client.Client, project string, d storage.Deletion) (downResult, error) {
	var result downResult
	current, err := fetchDeployed(c.Context(), nodes, project)
	if err != nil {
		return result, err
	}
	i, s, err := settledState(c, nodes, project, current)
	if err != nil {
		return result, err
	}
	if err := i.record.checkDeletion(d); err != nil {
		return result, err
	}
	reasons := s.SelectForDeletion(d)
	keeps := i.keptServices(current, s, d, reasons)
	var failures []error
	for _, v := range slices.Clone(s.Volumes) {
		if reasons[v] == "" && s.IsMissing(v) {
			if err := i.trashCopies(c, nodes, v); err != nil { // an earlier attempt may have left them
				failures = append(failures, err)
				reasons[v] = deletionFailed
				continue
			}
			output.Notef(c, "%s: not found; `muster volume list` shows whether it is in the trash", v.Source())
			s.Remove(v)
			continue
		}
		if reasons[v] == "" {
			err := i.trash(c, nodes, s, v, keeps(v.Service, current.summary()[v.Service].Labels))
			if errors.Is(err, errSkipped) {
				result.KeptVolumes = append(result.KeptVolumes, v.Source())
				warnf(c, "%s: not deleted, because %s is not available: run the command again when it is back",
					v.Source(), v.Node)
				s.Remove(v) // the node may be lost, so the next deployment must not wait for it
				continue
			}
			if err == nil {
				result.DeletedVolumes = append(result.DeletedVolumes, v.Source())
				s.Remove(v)
				continue
			}
			failures = append(failures, fmt.Errorf("delete the %s: %w", v.Source(), err))
			reasons[v] = deletionFailed
		}
		result.KeptVolumes = append(result.KeptVolumes, v.Source())
		output.Notef(c, "%s: kept, because %s", v.Source(), reasons[v])
	}
	result.Kept = sortedKeys(current.where(keeps).summary())
	result.addExtensionVolumes(c, current, d)
	// The labels of the services may be the only other record of the remaining volumes, so store them first.
	s.Vacated = slices.DeleteFunc(s.Vacated, func(l storage.Location) bool {
		return current.service(l.Service) != nil && !slices.Contains(result.Kept, l.Service)
	})
	if err := i.record.store(c.Context(), nodes, s.Record); err != nil {
		return result, err
	}
	unneeded := current.where(func(id string, labels map[string]string) bool { return !keeps(id, labels) })
	if _, err := executeCommand(c, nodes, project, projects.Down, unneeded, projects.Command{DeleteData: true}); err != nil {
		return result, err
	}
	for _, source := range result.DeletedVolumes {
		output.Notef(c, "%s: deleted", source)
	}
	if !d.All && slices.ContainsFunc(s.Volumes, func(v *storage.Volume) bool { return !v.External }) && failures == nil {
		output.Notef(c, "`muster compose down --all-volumes` also deletes bind mounts and unused volumes")
	}
	return result, errors.Join(failures...)
}

const deletionFailed = "it could not be deleted"

// keptServices returns a filter for the services and jobs that must outlast a deletion. reasons has the kept volumes.
func (i *inventory) keptServices(
	current *deployed, s *storage.State, d storage.Deletion, reasons map[*storage.Volume]string,
) func(id string, labels map[string]string) bool {
	return func(id string, labels map[string]string) bool {
		// The labels have the node of host paths. They also locate volumes for a command that cannot use the record.
		needsLabels := func(v *storage.Volume) bool {
			unrecorded := reasons[v] != "" && i.record.unavailable != nil
			return s.Users[id].Uses(v) && (reasons[v] == deletionFailed || unrecorded)
		}
		return s.KeepsData(id, reasons) || (labels[translate.HostPathsLabel] != "" && !d.All) ||
			(len(extensionVolumes(current.service(id))) > 0 && !d.SelectsService(labels[translate.ServiceLabel])) ||
			slices.ContainsFunc(s.Volumes, needsLabels)
	}
}

// extensionVolumes returns the persistent volumes that a service declares in x-muster. The service may be nil.
func extensionVolumes(a *marathon.App) (sources []storage.Source) {
	if a == nil || a.Container == nil {
		return nil
	}
	for _, v := range a.Container.Volumes {
		if v.Persistent != nil && v.ContainerPath != translate.PersistentPath {
			name := a.Labels[translate.ServiceLabel] + ":" + v.ContainerPath
			sources = append(sources, storage.Source{Kind: storage.Persistent, Name: name})
		}
	}
	return sources
}

// addExtensionVolumes lists the persistent volumes from x-muster, which are kept or deleted with their service.
func (r *downResult) addExtensionVolumes(c *cobra.Command, current *deployed, d storage.Deletion) {
	for _, a := range current.services {
		if !slices.Contains(r.Kept, a.ID) {
			r.DeletedVolumes = append(r.DeletedVolumes, extensionVolumes(a)...)
			continue
		}
		reason := "the file does not use it"
		if d.SelectsService(a.Labels[translate.ServiceLabel]) {
			reason = "its service has other data that is kept"
		}
		for _, source := range extensionVolumes(a) {
			r.KeptVolumes = append(r.KeptVolumes, source)
			output.Notef(c, "%s: kept, because %s", source, reason)
		}
	}
}

// settledState returns the volumes of a stopped project, after completing any interrupted moves.
func settledState(
	c *cobra.Command, nodes *client.Client, project string, d *deployed,
) (*inventory, *storage.State, error) {
	for {
		i, err := fetchInventory(c.Context(), nodes, project)
		if err != nil {
			return nil, nil, err
		}
		s, err := i.state(d)
		if err != nil || len(s.Moves) == 0 {
			return i, s, err
		}
		if err := i.completeMoves(c, nodes, s); err != nil {
			return nil, nil, err
		}
	}
}

// errSkipped means that the only copy of a shared volume is on a node that is not available.
var errSkipped = errors.New("the volume was skipped")

// trash moves all copies of a volume to the trash. If the volume's service is not kept, its deletion does that.
func (i *inventory) trash(c *cobra.Command, nodes *client.Client, s *storage.State, v *storage.Volume, kept bool) error {
	if v.Service != "" && !kept {
		return nil
	}
	for _, d := range s.Copies(v) {
		err := d.Err
		if err == nil {
			node, listed := i.find(d, v.Path)
			path := apitypes.VolumesPath + "?" + listed.DeleteQuery(node, directoryOf(v.Location)).Encode()
			err = whenUnused(c.Context(), func() error {
				return nodes.SendJSON(c.Context(), http.MethodDelete, path, nil, nil)
			})
		}
		if errors.Is(err, errUnavailable) && v.Service == "" {
			if v.Node != "" {
				return errSkipped
			}
			warnf(c, "%s is not available, so any copy of the %s remains there", d.Node, v.Source())
		} else if err != nil {
			return fmt.Errorf("%s: %w", d.Node, err)
		}
	}
	return i.trashCopies(c, nodes, v)
}

// trashCopies deletes the standby and retained copies of a group volume. Those of a service are deleted with it.
func (i *inventory) trashCopies(c *cobra.Command, nodes *client.Client, v *storage.Volume) error {
	if v.Service != "" {
		return nil
	}
	return volumeclient.DeleteCopiesOf(c, nodes, i.group, v.Path)
}

// releaseTimeout is how long the stopped containers of a project may continue to use a volume.
const releaseTimeout = time.Minute

// whenUnused repeats a request while a node rejects it because of a container that has not exited yet.
func whenUnused(ctx context.Context, request func() error) error {
	return cli.Retry(ctx, releaseTimeout, func() (bool, error) {
		err := request()
		failure, ok := errors.AsType[*wire.Error](err)
		return ok && failure.InUse || cli.HasStatus(err, http.StatusConflict), err
	})
}
