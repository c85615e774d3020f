package nodesettings

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"muster/node/config"
	"muster/node/feature"
	"muster/node/fleet/profile"
	"muster/node/fleet/selector"
	"muster/offers/registry"
	"muster/offers/registry/gate"
)

func (f *Feature) serveList(*http.Request) (any, error) {
	profiles, err := f.profiles.List()
	redactProfiles(profiles)
	return append([]profile.Profile{}, profile.Sorted(profiles)...), err
}

func (f *Feature) servePut(r *http.Request, body profile.Profile) (any, error) {
	return f.editProfile(r, func(p *profile.Profile, _ bool) error {
		if body.Name != "" && body.Name != p.Name {
			return fmt.Errorf("name: %.80q differs from the name in the path", body.Name)
		}
		if body.Values == nil {
			return errors.New("values: the field is required")
		}
		p.Selector, p.Values = body.Selector, body.Values
		return nil
	})
}

func (f *Feature) servePatch(r *http.Request, patch profile.Patch) (any, error) {
	return f.editProfile(r, func(p *profile.Profile, exists bool) error {
		for _, key := range patch.Unset {
			if _, ok := p.Values[key]; !ok {
				return fmt.Errorf("profile %.80q does not set %.80q: see `muster node settings list`", p.Name, key)
			}
			delete(p.Values, key)
		}
		if patch.Selector != nil {
			p.Selector = *patch.Selector
		} else if !exists {
			return fmt.Errorf("the new profile %.80q needs a selector: use --all, --in-pool, --with-label or --node", p.Name)
		}
		maps.Copy(p.Values, patch.Values)
		return nil
	})
}

// editProfile validates and stores a change to the profile that a request names.
func (f *Feature) editProfile(r *http.Request, edit func(p *profile.Profile, exists bool) error) (any, error) {
	p := profile.Profile{Name: r.PathValue("name"), Values: map[string]string{}}
	err := f.updateProfiles(r, func(tx *feature.Tx[profile.Profile]) error {
		old, exists, err := tx.Get(p.Name)
		if err != nil {
			return err
		}
		p.Selector = old.Selector
		maps.Copy(p.Values, old.Values)
		if err := edit(&p, exists); err != nil {
			return fmt.Errorf("%w: %w", feature.ErrRefused, err)
		}
		if err := restoreSecrets(&p, old); err != nil {
			return fmt.Errorf("%w: %w", feature.ErrRefused, err)
		}
		if err := cmp.Or(p.Validate(), config.ValidateStored(p.Values)); err != nil {
			return fmt.Errorf("%w: %w", feature.ErrRefused, err)
		}
		if err := checkClusterNames(tx, p); err != nil {
			return err
		}
		if err := f.checkOpensAPI(p); err != nil {
			return err
		}
		if err := f.checkMirrorPrefix(p); err != nil {
			return err
		}
		if !feature.IsDryRun(r) {
			if err := addSalts(r.Context(), tx, &p, old); err != nil {
				return err
			}
			keys := strings.Join(slices.Sorted(maps.Keys(p.Values)), ",")
			feature.ReportChanged(r.Context(), fmt.Sprintf("%s (%s): %s", p.Name, p.Selector, keys))
			tx.Put(p.Name, p)
		}
		return nil
	})
	return f.selection(p.Selector), err
}

// checkMirrorPrefix rejects a docker_registry with a path until the upgrade is finished, because a daemon of 0.7.0 does
// not start with it.
func (f *Feature) checkMirrorPrefix(p profile.Profile) error {
	var finished bool
	f.cfg.Terms.Read(func(s *registry.State) { finished = s.UpgradeFinished() })
	if u, err := url.Parse(p.Values["docker_registry"]); err == nil && strings.Trim(u.Path, "/") != "" && !finished {
		return fmt.Errorf("%w: docker_registry: a path is not available: %w", feature.ErrRefused, gate.ErrUnfinished)
	}
	return nil
}

// checkOpensAPI rejects a profile that would let other machines call an API without TLS.
func (f *Feature) checkOpensAPI(p profile.Profile) error {
	var secured bool
	f.cfg.Terms.Read(func(s *registry.State) { secured = s.Secured() })
	if api, ok := p.Values["api"]; ok && !config.IsLoopback(api) && !secured {
		return feature.Errorf(http.StatusConflict,
			"api: %q: a profile can open the API only in a secured cluster: run `muster cluster secure` first", api)
	}
	return nil
}

func restoreSecrets(p *profile.Profile, old profile.Profile) error {
	for key, text := range p.Values {
		if text != profile.Redacted {
			continue
		}
		if p.Values[key] = old.Values[key]; p.Values[key] == "" {
			return fmt.Errorf("%.80s: the value is redacted and none is stored: set it with `muster node settings set`", key)
		}
	}
	return nil
}

func (f *Feature) serveDelete(r *http.Request) (result any, err error) {
	name := r.PathValue("name")
	err = f.updateProfiles(r, func(tx *feature.Tx[profile.Profile]) error {
		p, exists, err := tx.Get(name)
		if !exists {
			return feature.Errorf(http.StatusNotFound, "no profile is named %.80q: see `muster node settings list`", name)
		}
		if result = f.selection(p.Selector); !feature.IsDryRun(r) {
			feature.ReportChanged(r.Context(), name)
			tx.Delete(name)
		}
		return err
	})
	return result, err
}

func (f *Feature) selection(s selector.Selector) profile.Selection {
	names := []string{}
	for _, m := range f.members() {
		if s.Matches(m) {
			names = append(names, m.Name)
		}
	}
	return profile.Selection{Nodes: names}
}
