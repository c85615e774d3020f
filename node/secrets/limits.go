package secrets

import (
	"strings"

	"muster/node/limits"
	"muster/node/secrets/catalog"
)

var itemLimits = map[catalog.Kind]*limits.Limit{catalog.Secret: limits.Secrets, catalog.Config: limits.Configs}

// MeasureLimits adds the number and size of the secrets and configs.
func (s *Store) MeasureLimits(measured map[*limits.Limit]limits.Usage) error {
	_, err := s.measure(measured)
	return err
}

// versionSizes holds the stored bytes of each version, by its ID.
type versionSizes map[string]int64

func (sizes versionSizes) of(r record) (total int64) {
	for _, id := range r.IDs {
		total += sizes[id]
	}
	return total
}

func (s *Store) measure(measured map[*limits.Limit]limits.Usage) (versionSizes, error) {
	entries, sizes := s.entries(), versionSizes{}
	for key, value := range entries {
		if part, ok := strings.CutPrefix(key, dataKeys); ok {
			id, _, _ := strings.Cut(part, "/")
			sizes[id] += int64(len(value))
		}
	}
	measured[limits.SecretData] = limits.Usage{}
	for kind, l := range itemLimits {
		all, err := records(entries, kind)
		if err != nil {
			return nil, err
		}
		measured[l] = limits.Usage{}
		for _, r := range all {
			measured[l][r.Name] = 1
			measured[limits.SecretData][r.Name] += sizes.of(r)
		}
	}
	return sizes, nil
}

// checkLimits returns an error if next may not replace old, which has no versions if the item is new.
func (s *Store) checkLimits(tx *transaction, old, next record, r catalog.SetRequest) error {
	if old.IDs[next.Current] != "" {
		return nil // it adds no version
	}
	measured, exists := map[*limits.Limit]limits.Usage{}, len(old.IDs) > 0
	sizes, err := s.measure(measured)
	if err != nil {
		return err
	}
	check := func(l *limits.Limit, growth int64) error {
		change := limits.Change{Growth: limits.Usage{next.Name: growth}, Deployer: r.ByDeployer, Update: exists}
		return limits.Checker{Terms: s.cfg.Terms}.Check(l, change, func() limits.Usage { return measured[l] })
	}
	if l := itemLimits[next.Kind]; !exists {
		if err := check(l, 1); err != nil {
			return err
		}
	}
	sizes[next.IDs[next.Current]] = max(int64(r.Files.Size()), 1) // the names of empty files need space too
	return check(limits.SecretData, sizes.of(next)-sizes.of(old))
}
