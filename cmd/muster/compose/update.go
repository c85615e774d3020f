package compose

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/compose/allow"
	"muster/cmd/muster/compose/localdata"
	"muster/cmd/muster/compose/storage"
	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/nodewarnings"
	"muster/cmd/muster/secretclient"
	"muster/node/client"
	"muster/node/secrets/catalog"
)

// update is the difference between a Compose project and the cluster. Both up and plan start from it.
type update struct {
	cmd     *cobra.Command
	nodes   *client.Client
	project *translate.Project
	units   []*translate.Unit // those selected on the command line, and their dependencies
	current *deployed
	orphans *deployed // deployed, but no longer in the Compose file
	targets []target  // the nodes that can run the project

	updateFlags
	input    translate.Input
	selected []string          // on the command line
	revision int               // of the project when it was read
	conflict string            // why the leader would have rejected the release before the uploads, or ""
	versions map[string]int    // of the secrets and configs that the release uses, by KIND:NAME
	built    map[string]string // the pushed images, by Build.Image

	uninspected    error                      // failed inspections of new images, which stop up but not plan
	uncopied       error                      // edits that copyEdits has skipped; fails up after the release
	deferredImages map[string]translate.Image // by ID; see applyDeferredImages
	dependents     []string                   // IDs; see selectDependents
	relocated      []string                   // IDs of the units whose volumes have moved

	docker    *localdata.Docker // see localDocker
	dockerErr error
	settings  map[string]*allow.Node // see settingsOf
	inventory *inventory
	storage   *storage.State // as the translation has updated it
	avoided   []string       // host names of the nodes outside the cluster network

	nodeWarnings *nodewarnings.Printer // nil until the first use
}

// updateFlags are the flags that up and plan have in common.
type updateFlags struct {
	removeOrphans, separateVolumes bool
	pull                           string // overrides pull_policy for this command
	overwrite                      []string
	dockerFlags

	// Only `muster apply` presets these.
	prune       bool     // see draft.Source
	assumed     []string // see draft.Source
	warned      []string // the warnings that have been printed
	isConfirmed bool     // the user has agreed to the instances that stop
}

func (f *updateFlags) add(c *cobra.Command) {
	c.Flags().BoolVar(&f.removeOrphans, "remove-orphans", false,
		"remove the project's services that are no longer in the file")
	c.Flags().BoolVar(&f.separateVolumes, "separate-volumes", false,
		"create empty volumes even if they are external, or Docker or another project may have their data")
	c.Flags().StringArrayVar(&f.overwrite, "overwrite", nil,
		"copy local edits below this path in the project even if a container has changed the same files")
}

// prepareUpdate loads and translates the project, and assigns it to nodes. It changes nothing.
func prepareUpdate(
	c *cobra.Command, nodes *client.Client, files *projectFiles, selected []string, flags updateFlags,
) (*update, error) {
	in, err := files.loadForCluster(c, nodes, selected)
	if err != nil {
		return nil, err
	}
	if err := flags.applyScale(in.Project); err != nil {
		return nil, err
	}
	u := &update{
		cmd: c, nodes: nodes, updateFlags: flags, selected: selected,
		versions: map[string]int{}, built: map[string]string{},
	}
	project := translate.QualifiedName(in.Parent, in.Project.Name)
	if err := nodes.GetJSON(c.Context(), projectPath(project, "revision"), &u.revision); err != nil {
		return nil, explainMissingAPI(err)
	}
	if u.current, err = fetchDeployed(c.Context(), nodes, project); err != nil {
		return nil, err
	}
	if u.inventory, err = fetchInventory(c.Context(), nodes, project); err != nil {
		return nil, err
	}
	if in.InternalNetworks, err = fetchInternalNetworks(c.Context(), nodes, in); err != nil {
		return nil, err
	}
	if r := u.inventory.record; r.hidden {
		warnf(c, "searching the nodes for the project's volumes, because their list is unavailable: %v", r.unavailable)
	}
	in.Deployed, in.Undisturbed, in.ImageVolumes = u.current.summary(), u.current.mayLackVolumes(), map[string][]string{}
	in.Stored = func(kind catalog.Kind, name string) bool { // later requests report any other error
		if slices.Contains(flags.assumed, string(kind)+":"+name) {
			return true
		}
		return !cli.HasStatus(nodes.GetJSON(c.Context(), kind.Path()+(&url.URL{Path: name}).String(), nil), http.StatusNotFound)
	}
	in.Images = map[string]translate.Image{}
	in.ChecksSettings = true
	in.InDocker = u.isInDocker
	u.input, u.deferredImages = in, map[string]translate.Image{}
	if err := u.selectNodes(u.inventory.active); err != nil {
		return nil, err
	}
	defer u.printWarnings()
	if err := u.translate(); err != nil {
		return nil, err
	}
	if err := u.checkOutdated(); err != nil {
		if !cli.IsDryRun(c) {
			return nil, err
		}
		u.warnInLines(err.Error()) // the plan shows what the new containers would be like
	}
	if err := errors.Join(u.checkContainerNames(), u.checkSharedNetworks()); err != nil {
		return nil, err
	}
	if err := u.applyUnconfined(); err != nil {
		return nil, err
	}
	built := u.builtUnits()
	pulled := slices.DeleteFunc(slices.Clone(u.units), func(unit *translate.Unit) bool {
		return slices.Contains(built, unit)
	})
	if err := u.checkNeverPulled(pulled); err != nil { // an inspection already pulls the image
		return nil, err
	}
	if err := u.applyImageVolumes(pulled); err != nil {
		return nil, err
	}
	u.warnOfUnsharedNames()
	u.warnOfAmbiguousHostGateway()
	return u, errors.Join(u.checkOtherProjects(), u.checkUndeleted(), u.checkMoves())
}

func (u *update) printWarnings() {
	if u.project != nil {
		u.warnOnce(u.project.Warnings...)
	}
}

func (u *update) warnOnce(texts ...string) {
	for _, text := range texts {
		if !slices.Contains(u.warned, text) {
			u.warned = append(u.warned, text)
			warnf(u.cmd, "%s", text)
		}
	}
}

// translate sets the project, its units and its storage. It is repeated when more is known about the images.
func (u *update) translate() (err error) {
	if u.storage, err = u.inventory.state(u.current); err != nil {
		return err
	}
	in := u.input
	in.Project, in.Storage = in.Project.WithServicesDisabled(), u.storage // copies the project
	if u.project, err = translate.Translate(in); err != nil {
		return err
	}
	for _, unit := range u.project.Units {
		if slices.Contains(u.current.foreign, unit.ID) {
			return fmt.Errorf("%s already exists and does not belong to the Compose project %s: delete it, "+
				"or choose another project name", unit.ID, u.project.Name)
		}
	}
	u.orphans = u.current.where(func(id string, labels map[string]string) bool {
		name := labels[translate.ServiceLabel]
		_, inactiveService := in.Project.DisabledServices[name]
		_, inactiveJob := in.Project.DisabledJobs[name]
		wanted := slices.ContainsFunc(u.project.Units, func(unit *translate.Unit) bool { return unit.ID == id })
		return !wanted && !inactiveService && !inactiveJob
	}).active()
	if err := u.selectUnits(u.selected); err != nil {
		return err
	}
	if err := u.inventory.record.checkUpdate(u.storage, u.project.NewVolumes); err != nil {
		return err
	}
	if err := u.applyPlatforms(); err != nil {
		return err
	}
	u.useExistingImages()
	return errors.Join(u.checkDisplaced(), u.assignNodes(), u.useDeployedDefinitions())
}

func (u *update) selectUnits(names []string) error {
	u.units = nil
	wanted := map[*translate.Unit]bool{}
	for _, name := range names {
		at := slices.IndexFunc(u.project.Units, func(unit *translate.Unit) bool { return unit.Name == name })
		if at < 0 {
			return fmt.Errorf("the project %s has no service %q", u.project.Name, name)
		}
		wanted[u.project.Units[at]] = true
	}
	for _, unit := range slices.Backward(u.project.Units) {
		if wanted[unit] || len(names) == 0 {
			u.units = slices.Insert(u.units, 0, unit)
			u.omitDependencies(unit)
			for _, need := range unit.Needs {
				wanted[need.Unit] = true
			}
			unit.Needs = slices.DeleteFunc(unit.Needs, func(need translate.Dependency) bool { return need.Unit.Skipped })
		}
	}
	u.units = slices.DeleteFunc(u.units, func(unit *translate.Unit) bool { return unit.Skipped && unit.Name != u.oneOff })
	return nil
}

// stageItems uploads the secrets and configs of the selected units, and returns the results for those that change. No
// service or job gets them before the release reaches it.
func (u *update) stageItems(dryRun bool) (changed []catalog.SetResult, err error) {
	for _, item := range u.project.Items {
		key := string(item.Kind) + ":" + item.Name
		if !slices.ContainsFunc(u.units, func(unit *translate.Unit) bool { return unit.UsesItem(key) }) {
			continue
		}
		kept := slices.ContainsFunc(u.project.Units, func(unit *translate.Unit) bool {
			return unit.UsesItem(key) && u.keepsDeployed(unit) // a new version would restart it
		})
		request := catalog.SetRequest{Files: item.Content, Stage: true}
		result, err := secretclient.Set(u.cmd.Context(), u.nodes, item.Kind, item.Name, request, dryRun || kept)
		if err != nil {
			return nil, fmt.Errorf("%s %s: %w", item.Kind, item.Name, err)
		}
		u.versions[key] = result.Current
		if kept {
			u.versions[key] = cmp.Or(result.Previous, result.Current)
		} else if result.Changed() {
			changed = append(changed, result)
		}
	}
	return changed, nil
}

// obsolete returns the orphans that the update removes. A service that has become a job, or the reverse, is always
// removed. So is one whose volume moves to another service.
func (u *update) obsolete() *deployed {
	stateless := u.orphans.withVolumes(false).summary()
	return u.orphans.where(func(id string, labels map[string]string) bool {
		_, isStateless := stateless[id]
		return u.removeOrphans || (u.prune && isStateless) || u.storage.MustStopForMove(id) ||
			slices.ContainsFunc(u.units, func(unit *translate.Unit) bool {
				return unit.Name == labels[translate.ServiceLabel]
			})
	})
}

func (u *update) warnOfOrphans() {
	obsolete := u.obsolete().summary()
	for _, id := range sortedKeys(u.orphans.summary()) {
		if _, removed := obsolete[id]; !removed {
			warnf(u.cmd, "%s is no longer in the Compose file: use --remove-orphans to remove it", id)
		}
	}
}
