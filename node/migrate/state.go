package migrate

import (
	"fmt"
	"log/slog"

	"muster/isolate/lib/crash"
	"muster/offers/registry"
	"muster/offers/registry/gate"
)

// stateStep returns the entries that it replaces or deletes, sorted by key, or none if it finds no old shape. It must
// not change the state. It leaves a record that it cannot decode as it is, for the record's owner to report.
type stateStep struct {
	name    string
	convert func(*registry.State) []*registry.Entry
}

// stateSteps run in order, and each sees the result of the earlier ones. Each is committed atomically.
var stateSteps = []stateStep{
	{"upgrade plan", moveUpgradePlan},
	{"unfinished upgrade", reopenUpgradePlan},
	{"job records", completeJobRecords},
	{"job chains", listPendingSuccesses},
	{"variable owners", recordVariableOwners},
	{"service leftovers", deleteServiceLeftovers},
	{"instance indexes", assignInstanceIndexes},
	{"service versions", numberServiceVersions},
	{"pod limits", pinSharedPodLimits},
	{"unavailable volumes", nameUnavailableVolumes},
	{"backup results", splitBackupResults},
	{"unencrypted backups of services", allowUnencryptedServiceBackups},
	{"unencrypted backups of jobs", allowUnencryptedJobBackups},
	{"compose projects", pinComposeNetworking},
	{"old defaults", pinOldDefaults},
	{"old defaults of jobs", pinOldJobDefaults},
	{"idle virtual IPs", renewIdleVIPs},
	{"Kubernetes clusters", completeKubernetesClusters},
}

// formatStep comes before all others, so that a release that would misread their results can no longer vote.
const formatStep = "format"

// writer is the name under which a large step is staged.
const writer = "migration"

// State converts s, a private copy of the replicated state. It passes each operation to commit before it applies it to
// s. After the upgrade has been finished, no earlier release can have written, so there is nothing to convert.
func State(s *registry.State, commit func(*registry.Op) error, log *slog.Logger) error {
	if s.UpgradeFinished() {
		return nil
	}
	run := func(step string, ops ...*registry.Op) error {
		for _, op := range ops {
			if err := commit(op); err != nil {
				return fmt.Errorf("migrate the replicated state: %s: %w", step, err)
			}
			if err := s.Apply(op); err != nil {
				return fmt.Errorf("migrate the replicated state: %s: %w", step, err)
			}
		}
		if len(ops) > 0 {
			log.Info("migrated the replicated state", "step", step)
		}
		crash.At(crash.Migrated(step))
		return nil
	}

	var raise []*registry.Op
	if s.NewestAppliedKind() < registry.PreviousKind() {
		raise = append(raise, registry.RaiseFormatOp(gate.Previous))
	}
	if err := run(formatStep, raise...); err != nil {
		return err
	}
	for _, step := range stateSteps {
		if err := run(step.name, registry.EntryOps(writer, step.convert(s))...); err != nil {
			return err
		}
	}
	return nil
}

// Steps returns the names of the steps of Dir and State, in the order in which a voter runs them.
func Steps() (names []string) {
	for _, step := range dirSteps {
		names = append(names, step.name)
	}
	names = append(names, formatStep)
	for _, step := range stateSteps {
		names = append(names, step.name)
	}
	return names
}

// put returns the entry that stores a value.
func put(store, key string, value []byte) *registry.Entry {
	return &registry.Entry{Store: &store, Key: &key, Value: value}
}

// remove returns the entry that deletes a key.
func remove(store, key string) *registry.Entry { return &registry.Entry{Store: &store, Key: &key} }
