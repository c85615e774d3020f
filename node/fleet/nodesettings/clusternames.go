package nodesettings

import (
	"encoding/json"
	"fmt"
	"slices"

	"muster/node/config"
	"muster/node/feature"
	"muster/node/fleet/profile"
	"muster/offers/registry"
	"muster/p2p/directory"
)

const (
	profilesStore = "settings-profiles"
	nameProfile   = "cluster-name" // the profile that `muster init` creates for advertise_name
)

// NameClusterOp returns the operation that gives a new cluster a DNS name.
func NameClusterOp(name string) (*registry.Op, error) {
	value, err := json.Marshal(profile.Profile{Name: nameProfile, Values: map[string]string{profile.NameKey: name}})
	if err != nil {
		return nil, err
	}
	entry := &registry.Entry{Store: new(profilesStore), Key: new(nameProfile), Value: value}
	return registry.UpdateEntriesOp(entry), nil
}

// MayRenameCluster reports whether an operation can change the result of ClusterNames.
func MayRenameCluster(op *registry.Op) bool {
	return slices.ContainsFunc(op.UpdatedEntries(), func(e *registry.Entry) bool { return e.GetStore() == profilesStore })
}

// ClusterNames returns the cluster's DNS names. It works before the term has begun, and while the secrets are locked.
func (f *Feature) ClusterNames() ([]string, error) {
	profiles, err := f.profiles.List()
	names := clusterNames(profiles)
	return names[:min(len(names), directory.MaxNames)], err // an earlier release may have stored more
}

func clusterNames(profiles map[string]profile.Profile) (names []string) {
	for _, p := range profile.Sorted(profiles) {
		if name := config.CanonicalName(p.ClusterName()); name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// checkClusterNames returns an error if storing p would give the cluster too many names.
func checkClusterNames(tx *feature.Tx[profile.Profile], p profile.Profile) error {
	if p.ClusterName() == "" {
		return nil
	}
	profiles, err := tx.List()
	if err != nil {
		return err
	}
	profiles[p.Name] = p
	if len(clusterNames(profiles)) > directory.MaxNames {
		return fmt.Errorf("%w: %s: cannot add %q, because a cluster has at most %d names: see `muster node settings list`",
			feature.ErrRefused, profile.NameKey, p.ClusterName(), directory.MaxNames)
	}
	return nil
}
