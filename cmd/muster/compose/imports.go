package compose

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"github.com/dustin/go-humanize"

	"muster/cmd/muster/compose/localdata"
	"muster/cmd/muster/compose/storage"
	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/output"
	"muster/cmd/muster/volumeclient"
	"muster/isolate/filecopy"
	"muster/node/volumes/archive"
	"muster/node/volumes/wire"
)

// localDocker queries the user's Docker once, and only if a volume is new or has local edits.
func (u *update) localDocker() *localdata.Docker {
	if u.docker == nil {
		d, err := localdata.InspectDocker(u.cmd.Context(), u.input.Project.Name)
		u.docker, u.dockerErr = &d, err
	}
	return u.docker
}

func (u *update) isInDocker(source storage.Source) bool {
	return !u.separateVolumes && u.localDocker().FindVolume(source) != ""
}

// checkNewVolumes fails if a volume would start empty although it may have data elsewhere. No later command would
// import that. So far, only new volumes have caused a query to Docker.
func (u *update) checkNewVolumes() error {
	if u.separateVolumes {
		return nil
	}
	if u.dockerErr != nil {
		return fmt.Errorf("cannot check whether the new volumes have data in Docker: %w\nStart Docker as a user who "+
			"may use it, or use --separate-volumes to start empty", u.dockerErr)
	}
	if missing := u.project.MissingExternal; len(missing) > 0 {
		return fmt.Errorf("the external volume %s exists neither in the project nor in this machine's Docker: "+
			"correct its name, or use --separate-volumes to start empty", missing[0])
	}
	return nil
}

// importedVolumes returns the volumes of the selected units whose data comes from this machine.
func (u *update) importedVolumes() []*storage.Volume {
	return slices.DeleteFunc(slices.Clone(u.storage.Volumes), func(v *storage.Volume) bool {
		mounts := func(unit *translate.Unit) bool { return slices.Contains(unit.Shared, v) }
		return v.Import == nil || !slices.ContainsFunc(u.units, mounts)
	})
}

// volumeImport is the first copy of local data into a volume.
type volumeImport struct {
	volume  *storage.Volume
	origin  string // for messages
	size    int64  // bytes; 0 if unknown
	entries func(archive.AddFunc) error
}

// planImports checks the sources of the volumes that still lack their data.
func (u *update) planImports() (imports []volumeImport, err error) {
	if err := u.checkNewVolumes(); err != nil {
		return nil, err
	}
	for _, v := range u.importedVolumes() {
		if v.Source().Kind == storage.Bind && u.storage.HasLostImport(v) {
			if v.Import.Pending = u.mayOverwrite(v.Source().Name); !v.Import.Pending { // the local files may be outdated
				return nil, fmt.Errorf("%s no longer has the %s: use `muster volume undelete` or `muster volume restore`, "+
					"or import the local files again with `up --overwrite %s`", v.Node, v.Source(), v.Source().Name)
			}
		}
		if !v.AwaitsImport() {
			continue
		}
		prepare := u.prepareDockerImport
		if v.Source().Kind == storage.Bind {
			prepare = u.prepareBindImport
		}
		switch one, err := prepare(v); {
		case errors.Is(err, fs.ErrNotExist) && u.separateVolumes:
			v.Import = nil
		case errors.Is(err, fs.ErrNotExist):
			return nil, fmt.Errorf("the import of the %s has not finished: run `up` on the machine that has its data, "+
				"or use --separate-volumes to start empty", v.Source())
		case err != nil:
			return nil, importError(v, err)
		default:
			imports = append(imports, one)
		}
	}
	return imports, nil
}

func importError(v *storage.Volume, err error) error {
	if errors.Is(err, fs.ErrPermission) {
		err = fmt.Errorf("%w: run the command as a user who can read the files, for example with `sudo -E`", err)
	}
	return fmt.Errorf("cannot import the %s: %w", v.Source(), err)
}

func (u *update) prepareDockerImport(v *storage.Volume) (volumeImport, error) {
	if !u.isInDocker(v.Source()) {
		return volumeImport{}, fs.ErrNotExist
	}
	name := u.docker.FindVolume(v.Source())
	entries := func(add archive.AddFunc) error { return u.docker.WriteVolume(u.cmd.Context(), name, add) }
	return volumeImport{volume: v, origin: "Docker", entries: entries}, u.docker.CheckStopped(name)
}

func (u *update) prepareBindImport(v *storage.Volume) (volumeImport, error) {
	if content, err := readLocal(v.LocalPath); err == nil && translate.OnlyPlaceholders(content) {
		return volumeImport{}, fs.ErrNotExist
	}
	tree, err := localdata.Scan(v.LocalPath)
	if err == nil {
		err = u.checkIdle(tree)
	}
	if err != nil {
		return volumeImport{}, err
	}
	index, err := tree.Index()
	if err == nil || errors.Is(err, localdata.ErrTooManyFiles) { // each later `up` warns of that
		v.Import.Index, err = index.Encode()
		v.Import.Checkout = string(tree.Checkout())
	}
	origin := fmt.Sprintf("this machine (%s)", humanize.IBytes(uint64(tree.Size)))
	return volumeImport{v, origin, tree.Size, tree.WriteAll}, err
}

func (u *update) checkIdle(tree *localdata.Tree) error {
	docker := u.localDocker()
	if u.dockerErr != nil {
		u.warnOnce(fmt.Sprintf("cannot check whether a Docker container is writing to the imported files: %v", u.dockerErr))
	}
	return cmp.Or(docker.CheckStopped(tree.Path), tree.CheckClosed())
}

func (i volumeImport) String() string {
	return fmt.Sprintf("the %s from %s to %s", i.volume.Source(), i.origin, i.volume.Node)
}

// runImports creates the volumes. The node does that atomically, and only if a volume does not exist.
func (u *update) runImports(imports []volumeImport) error {
	for _, i := range imports {
		output.Notef(u.cmd, "importing %v", i)
		if _, err := u.upload(i.volume, volumeclient.GroupUpload{}, i.size, i.entries); err != nil {
			return fmt.Errorf("%w\nIts services have not started: run the command again", importError(i.volume, err))
		}
		i.volume.Import.Pending = false
		if err := u.inventory.record.store(u.cmd.Context(), u.nodes, u.storage.Record); err != nil {
			return err
		}
	}
	return nil
}

func (u *update) upload(
	v *storage.Volume, to volumeclient.GroupUpload, size int64, entries func(archive.AddFunc) error,
) (result wire.Result, err error) {
	at := slices.IndexFunc(u.targets, func(t target) bool { return t.properties.Host == v.Node })
	if at < 0 {
		return result, fmt.Errorf("its node %s is not available", v.Node)
	}
	to.Group, to.Name, to.Agent = u.project.Group, v.Path, u.targets[at].AgentID
	err = filecopy.Pipe(func(w io.Writer) error { return archive.WriteEntries(w, size, entries) },
		func(r io.Reader) (err error) {
			result, err = to.Send(u.cmd, u.nodes, r)
			return err
		})
	return result, err
}
