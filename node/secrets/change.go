package secrets

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"muster/node/feature"
	"muster/node/secrets/catalog"
	"muster/node/users/audit"
	"muster/offers/resource"
)

const (
	keptVersions = 5       // how many of an item's latest versions are retained in addition to those in use
	maxPart      = 1 << 19 // bytes per Raft entry; the log keeps a buffer as large as its largest entry
)

// Set stores a new version of an item, selects an earlier version, or changes the item's scope. It then rolls the
// services that use the item. If dryRun is true, it only reports what would happen.
func (s *Store) Set(
	ctx context.Context, kind catalog.Kind, name string, r catalog.SetRequest, dryRun bool,
) (result catalog.SetResult, err error) {
	err = s.table.Update(ctx, func(tx *transaction) error {
		result, err = s.set(ctx, tx, kind, name, r, dryRun)
		return err
	})
	return result, err
}

func (s *Store) set(
	ctx context.Context, tx *transaction, kind catalog.Kind, name string, r catalog.SetRequest, dryRun bool,
) (catalog.SetResult, error) {
	old, err := s.record(kind, name)
	if errors.Is(err, ErrUnknown) && len(r.Files) > 0 {
		old.Item, err = catalog.Item{Kind: kind, Name: name, Scope: catalog.DefaultScope(name)}, nil
	}
	if err != nil {
		return catalog.SetResult{}, err
	}
	next, err := s.apply(old, r)
	if err != nil {
		return catalog.SetResult{}, err
	}
	result := catalog.SetResult{Item: next.Item, Previous: old.Current, Restarts: []string{}, Jobs: []string{}}
	if !result.Changed() && next.Scope == old.Scope && next.Deferred == old.Deferred {
		feature.ReportChanged(ctx, audit.Unchanged)
		return result, nil
	}
	uses, err := s.usesOf(ctx, next.Item, true)
	if err == nil {
		err = checkConsumers(r.CallerGroup, uses)
		if err == nil {
			err = addImpact(&result, uses)
		}
	}
	if err == nil && result.Changed() {
		err = s.checkRoutes(next, r, uses)
	}
	if err != nil {
		return catalog.SetResult{}, err
	}
	if r.Stage {
		uses = append(uses, catalog.Use{Versions: []int{old.Current}})
	}
	next.prune(uses)
	if err := s.checkLimits(old, next, r); err != nil {
		return catalog.SetResult{}, err
	}
	if result.Item = next.Item; dryRun {
		return result, nil
	}
	added, isStaged := 0, r.Stage && old.Current != 0
	if old.IDs[next.Current] == "" {
		added = next.Current
	}
	if isStaged {
		next.Current = old.Current
		next.Deferred = old.Deferred
	}
	err = s.replace(old, next, func(deletions map[string][]byte) error {
		return s.store(ctx, tx, deletions, next, r.Files, added)
	})
	if err != nil {
		return catalog.SetResult{}, err
	}
	if isStaged {
		return result, nil
	}
	s.cfg.Log.Info(string(kind)+" changed", "name", name, "version", next.Current, "scope", next.Scope.String())
	// If this fails, the scheduler has stopped. The next one rolls the services when it starts.
	result.Warnings, err = s.cfg.Consumers().RestartOutdated(context.WithoutCancel(ctx), &next.Item)
	if err != nil {
		result.Warnings = []string{"the services will be restarted when their scheduler is running again: " + err.Error()}
	}
	return result, nil
}

// checkConsumers keeps a user in a group from changing the input of tasks that have more rights than that user.
func checkConsumers(group string, uses []catalog.Use) error {
	for _, u := range uses {
		if group != "" && u.Confined != nil && !u.Confined(group) {
			return feature.Errorf(http.StatusForbidden, "you are limited to group %s, and a service or job with access "+
				"beyond that group uses %s %s: ask an admin to change it", group, u.Kind, u.Name)
		}
	}
	return nil
}

// apply validates a request and returns the resulting record.
func (s *Store) apply(old record, r catalog.SetRequest) (record, error) {
	next := record{Item: old.Item, IDs: map[int]string{}}
	maps.Copy(next.IDs, old.IDs)
	if r.Scope != nil {
		scope, err := cleanScope(*r.Scope)
		if err != nil {
			return next, fmt.Errorf("%w: scope: %w", ErrInvalid, err)
		}
		next.Scope = scope
	}
	switch {
	case r.Version != 0 && len(r.Files) > 0:
		return next, fmt.Errorf("%w: files and version cannot be combined", ErrInvalid)
	case r.Stage && (len(r.Files) == 0 || r.Scope != nil):
		return next, fmt.Errorf("%w: stage needs files, and cannot be combined with scope", ErrInvalid)
	case r.Version != 0:
		id, err := old.id(r.Version)
		if err == nil {
			_, err = s.versionKey(id)
		}
		if err != nil {
			return next, err
		}
		next.Current = r.Version
	case len(r.Files) > 0 || r.Scope == nil:
		if err := s.addVersion(&next, r.Files, r.Stage); err != nil {
			return next, err
		}
	}
	if next.Current != old.Current || (r.Version != 0 && !r.NoRestart) {
		next.Deferred = r.NoRestart
	}
	return next, nil
}

// addVersion makes content the current version of r, unless it already is. With reuseNewest, it selects the newest
// version if that has the content, so that repeating a release changes nothing.
func (s *Store) addVersion(r *record, content catalog.Content, reuseNewest bool) error {
	if err := content.Validate(r.Kind); err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	v := catalog.Version{Number: 1, Created: time.Now().UTC().Truncate(time.Second), Tree: content.IsDir()}
	if r.Current != 0 {
		candidates, newest := []int{r.Current}, r.Versions[len(r.Versions)-1].Number
		if reuseNewest && newest != r.Current {
			candidates = append(candidates, newest)
		}
		for _, number := range candidates {
			stored, err := s.content(r.IDs[number])
			if err != nil && !errors.Is(err, errLostKey) {
				return err
			}
			if err == nil && stored.Equal(content) {
				r.Current = number
				return nil
			}
		}
		v.Number = newest + 1
	}
	if r.Kind == catalog.Config {
		v.Size = content.Size()
	}
	r.Current, r.Versions, r.IDs[v.Number] = v.Number, append(slices.Clip(r.Versions), v), rand.Text()
	return nil
}

func cleanScope(scope catalog.Scope) (_ catalog.Scope, err error) {
	if scope == (catalog.Scope{}) {
		return scope, errors.New("needs a group or a role")
	}
	if scope.Group != "" && scope.Group != "/" {
		if scope.Group, err = catalog.CleanName(strings.TrimSuffix(scope.Group, "/")); err != nil {
			return scope, fmt.Errorf("group: %w", err)
		}
	}
	if scope.Role != "" {
		err = resource.ValidateRole(scope.Role)
	}
	return scope, err
}

// usesOf returns the uses of an item. If changed is true, they also describe the effect of storing it.
func (s *Store) usesOf(ctx context.Context, item catalog.Item, changed bool) ([]catalog.Use, error) {
	uses, err := s.cfg.Consumers().SecretUses(ctx, &item, changed)
	return slices.DeleteFunc(uses, func(u catalog.Use) bool { return u.Kind != item.Kind || u.Name != item.Name }), err
}

// addImpact lists the affected services and jobs in result. It returns an error if the change would break one of them.
func addImpact(result *catalog.SetResult, uses []catalog.Use) error {
	var broken []string
	for _, u := range uses {
		switch {
		case u.Broken != "":
			broken = append(broken, fmt.Sprintf("%v would break: %s", u.Consumer, u.Broken))
		case u.Changes && u.Job != "":
			result.Jobs = append(result.Jobs, u.Job)
		case u.Changes:
			result.Restarts = append(result.Restarts, u.Service)
		}
	}
	if len(broken) > 0 {
		return fmt.Errorf("%v %w: %s", result.Item, ErrInUse, strings.Join(broken, "; "))
	}
	return nil
}

// prune drops the old versions that nothing uses.
func (r *record) prune(uses []catalog.Use) {
	var kept []catalog.Version
	for i, v := range r.Versions {
		used := slices.ContainsFunc(uses, func(u catalog.Use) bool { return slices.Contains(u.Versions, v.Number) })
		if used || v.Number == r.Current || i >= len(r.Versions)-keptVersions {
			kept = append(kept, v)
		} else {
			delete(r.IDs, v.Number)
		}
	}
	r.Versions = kept
}

// store commits a record with other writes. Unless added is 0, it first stores content as the version with that number.
func (s *Store) store(
	ctx context.Context, tx *transaction, writes map[string][]byte, r record, content catalog.Content, added int,
) error {
	encoded, err := json.Marshal(r)
	if err != nil {
		return err
	}
	writes[recordKey(r.Kind, r.Name)] = encoded
	if added == 0 {
		return commit(ctx, tx, writes)
	}
	cluster, err := s.ensureKey(ctx, tx)
	if err != nil {
		return err
	}
	plain, err := encodeContent(content.Sorted())
	if err != nil {
		return err
	}
	id, k := r.IDs[added], newKey()
	writes[versionKeys+id] = cluster.encrypt(id, k[:])
	// The last part is committed with the record. If that never happens, the next change deletes the earlier parts.
	parts := slices.Collect(slices.Chunk(k.encrypt(id, plain), maxPart))
	last := len(parts) - 1
	for n, part := range parts[:last] {
		if err := commit(ctx, tx, map[string][]byte{dataKey(id, n): part}); err != nil {
			return err
		}
	}
	writes[dataKey(id, last)] = parts[last]
	return commit(ctx, tx, writes)
}

// Remove deletes an item with all its versions, unless a service, a job or the snapshot schedule uses it.
func (s *Store) Remove(ctx context.Context, kind catalog.Kind, name string) error {
	return s.table.Update(ctx, func(tx *transaction) error { return s.remove(ctx, tx, kind, name) })
}

func (s *Store) remove(ctx context.Context, tx *transaction, kind catalog.Kind, name string) error {
	r, err := s.record(kind, name)
	if err == nil {
		err = s.checkUnused(ctx, r.Item)
	}
	if err != nil {
		return err
	}
	// Hide the item from the schedulers and check again, because a service may have been created in the meantime.
	s.removing.Store(new(recordKey(kind, name)))
	defer s.removing.Store(nil)
	if err := s.checkUnused(ctx, r.Item); err != nil {
		return err
	}
	err = s.replace(r, record{}, func(deletions map[string][]byte) error {
		deletions[recordKey(kind, name)] = nil
		return commit(ctx, tx, deletions)
	})
	if err == nil {
		s.cfg.Log.Info(string(kind)+" removed", "name", name)
	}
	return err
}

func (s *Store) checkUnused(ctx context.Context, item catalog.Item) error {
	scheduled, err := s.cfg.SnapshotSecret()
	if err != nil {
		return err
	}
	if name, err := catalog.CleanName(scheduled); err == nil && item.Kind == catalog.Secret && item.Name == name {
		return fmt.Errorf("%v %w by the snapshot schedule", item, ErrInUse)
	}
	uses, err := s.usesOf(ctx, item, false)
	if err != nil || len(uses) == 0 {
		return err
	}
	var names []string
	for _, u := range uses {
		names = append(names, u.Consumer.String())
	}
	return fmt.Errorf("%v %w by %s", item, ErrInUse, strings.Join(names, ", "))
}
