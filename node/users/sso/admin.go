package sso

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"muster/node/feature"
	"muster/node/limits"
	"muster/node/users"
	"muster/offers/acl"
	"muster/offers/registry"
)

func (f *Feature) find(name string) (Provider, error) {
	p, found, err := f.providers.Get(name)
	if err == nil && !found {
		err = feature.Errorf(http.StatusNotFound, "single sign-on provider %.40q does not exist", name)
	}
	return p, err
}

// list returns the providers by name, without their secrets.
func (f *Feature) list() ([]Provider, error) {
	all, err := f.providers.List()
	out := []Provider{}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		p := all[name]
		p.ClientSecret = ""
		out = append(out, p)
	}
	return out, err
}

func (f *Feature) listProviders(*http.Request) (any, error) { return f.list() }

// listCredentials lists the providers and rules for a users.Review. The issuer of an unreadable provider is unknown.
func (f *Feature) listCredentials() (list []users.Credential) {
	var stored map[string][]byte
	f.cfg.Terms.Read(func(s *registry.State) { stored = s.Entries(Store) })
	for name := range stored {
		c := users.Credential{Kind: users.SSOProvider, ID: name, Command: "muster user sso rm " + name}
		if p, err := f.find(name); err == nil {
			c.Issuer, c.Holder = p.AddedBy, p.Issuer
			for ruleName, r := range p.Rules {
				list = append(list, users.Credential{
					Kind: users.SSORule, ID: name + "/" + ruleName, Issuer: r.SetBy, Holder: string(r.Role),
					Command: "muster user sso rule rm " + name + " " + ruleName,
				})
			}
		}
		list = append(list, c)
	}
	return list
}

// withoutRemoved omits a provider or rule from the review of its own removal, during which it was still stored.
func withoutRemoved(r users.Review, id string) users.Review {
	r.Kept = slices.DeleteFunc(r.Kept, func(c users.Credential) bool {
		return (c.Kind == users.SSOProvider || c.Kind == users.SSORule) && strings.HasPrefix(c.ID+"/", id+"/")
	})
	return r
}

// patched returns a provider, which may be new, with the settings in a request's body.
func (f *Feature) patched(name, caller string, patch json.RawMessage) (Provider, error) {
	old, found, err := f.providers.Get(name)
	if err != nil {
		return old, err
	}
	p := old
	if !found {
		p = Provider{Name: name, Rules: map[string]Rule{}, AddedBy: caller}
	}
	d := json.NewDecoder(bytes.NewReader(patch))
	d.DisallowUnknownFields()
	if err := d.Decode(&p.Settings); err != nil {
		return p, invalid("body: %v", err)
	}
	if found && (p.Issuer != old.Issuer || p.CI != old.CI) {
		return p, invalid("issuer and ci cannot change, because the rules depend on them: remove provider %s first", name)
	}
	if err := checkName(name, maxProviderName); err != nil {
		return p, err
	}
	return p, p.validate()
}

func (f *Feature) setProvider(r *http.Request, patch json.RawMessage) (any, error) {
	caller, err := f.cfg.Caller(r)
	if err != nil {
		return nil, err
	}
	p, err := f.patched(r.PathValue("name"), caller.Name, patch)
	if err != nil {
		return nil, err
	}
	feature.ReportChanged(r.Context(), "issuer="+p.Issuer, "client="+p.ClientID, fmt.Sprint("ci=", p.CI), fmt.Sprint("ttl=", p.TTL()))
	if !p.CI {
		feature.ReportChanged(r.Context(), "name-claim="+p.nameClaim())
	}
	if missing, err := f.cfg.Users.NeedsAdmin(""); err != nil {
		return nil, err
	} else if missing {
		return nil, invalid("single sign-on needs a local admin: add one with `muster user add NAME --role admin`")
	}
	old, found, err := f.providers.Get(p.Name)
	if err == nil && (!found || p.CA != old.CA) { // no other change affects the discovery
		_, err = discover(r.Context(), p, newTransport(p.Settings, f.now))
	}
	if err != nil {
		return nil, err
	}
	err = f.update(r, func(tx *feature.Tx[Provider]) (err error) {
		if p, err = f.patched(p.Name, caller.Name, patch); err != nil { // it may have changed during the discovery
			return err
		}
		if tx.Put(p.Name, p); len(tx.Encoded()) > int(limits.SSOProviders.Total) {
			return invalid("the cluster already has the maximum of %d providers", int(limits.SSOProviders.Total))
		}
		return nil
	})
	p.ClientSecret = ""
	return p, err
}

func (f *Feature) update(r *http.Request, edit func(*feature.Tx[Provider]) error) error {
	f.changing.Lock()
	defer f.changing.Unlock()
	return f.providers.Update(r.Context(), edit)
}

func (f *Feature) removeProvider(r *http.Request) (any, error) {
	name := r.PathValue("name")
	var review users.Review
	err := f.update(r, func(tx *feature.Tx[Provider]) (err error) {
		if _, err := f.find(name); tx.Encoded()[name] == nil { // an unreadable provider can be removed too
			return err
		}
		tx.Delete(name)
		review, err = f.cfg.Users.ResetRule(r.Context(), name, "", acl.Grant{})
		return err
	})
	review.Audit(r.Context())
	return withoutRemoved(review, name), err
}

func (f *Feature) setRule(r *http.Request, rule Rule) (any, error) {
	feature.ReportChanged(r.Context(), "role="+string(rule.Role))
	if rule.Group != "" {
		feature.ReportChanged(r.Context(), "group="+rule.Group)
	}
	feature.ReportChanged(r.Context(), rule.Conditions()...)
	caller, err := f.cfg.Caller(r)
	if err != nil {
		return nil, err
	}
	rule.SetBy = caller.Name
	saved := SavedRule{Rule: rule}
	_, err = f.changeRule(r, func(p Provider, name string) error {
		if p.Rules[name] = rule; len(p.Rules) > maxRules {
			return invalid("provider %s already has the maximum of %d rules", p.Name, maxRules)
		}
		if err := checkName(name, maxName); err != nil {
			return err
		}
		saved.Warning = rule.Warning(p.Settings)
		return rule.validate(p.Settings)
	})
	return saved, err
}

func (f *Feature) removeRule(r *http.Request) (any, error) {
	return f.changeRule(r, func(p Provider, name string) error {
		if _, found := p.Rules[name]; !found {
			return feature.Errorf(http.StatusNotFound, "provider %s has no rule %.80q", p.Name, name)
		}
		delete(p.Rules, name)
		return nil
	})
}

// changeRule edits the rule in a request's path. If that changes the rule, it first removes the rule's users.
func (f *Feature) changeRule(r *http.Request, edit func(p Provider, rule string) error) (review users.Review, err error) {
	name := r.PathValue("rule")
	err = f.update(r, func(tx *feature.Tx[Provider]) error {
		if _, _, err := tx.Get(r.PathValue("name")); err != nil || tx.Locked() != nil {
			return cmp.Or(err, tx.Locked())
		}
		p, err := f.find(r.PathValue("name"))
		if err != nil {
			return err
		}
		old := p.Rules[name]
		if err := edit(p, name); err != nil {
			return err
		}
		if p.Rules[name].isEquivalent(old) {
			return nil
		}
		tx.Put(p.Name, p)
		review, err = f.cfg.Users.ResetRule(r.Context(), p.Name, name, p.Rules[name].Grant)
		return err
	})
	review.Audit(r.Context())
	return withoutRemoved(review, r.PathValue("name")+"/"+name), err
}
