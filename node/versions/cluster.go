package versions

import (
	"strconv"

	"muster/offers/registry"
	"muster/offers/registry/gate"
)

// Keys of registry.VersionStore. Each value is a decimal number.
const (
	FormatKey  = "format"  // set by each finished upgrade
	EditionKey = "edition" // set by an adoption
)

// Cluster finds a cluster's format and edition. Only voters and standbys know more than their initial values. The zero
// value is a cluster from before the editions.
type Cluster struct {
	Created Edition                     // in the CA certificate, so a node knows it before its first start
	Read    func(func(*registry.State)) // may be nil
}

// InitialFormat returns the newest format that the cluster may use before it has finished an upgrade.
func (c Cluster) InitialFormat() gate.Format { return max(gate.OnDemand, c.Created.Release().Format) }

// Format returns the newest format that the cluster may use, given the newest kind of operation that it has applied.
func (c Cluster) Format(appliedKind int) gate.Format {
	return max(c.InitialFormat(), registry.FormatOfKind(appliedKind))
}

// Edition returns the cluster's edition. It must not be called within Read.
func (c Cluster) Edition() Edition {
	edition := c.Created
	if c.Read != nil {
		c.Read(func(s *registry.State) { edition = c.EditionIn(s) })
	}
	return edition
}

// EditionIn is like Edition, for a caller that is already reading the state.
func (c Cluster) EditionIn(s *registry.State) Edition {
	adopted, _ := strconv.Atoi(string(s.Entry(registry.VersionStore, EditionKey))) // 0 if there is no entry
	return max(c.Created, Edition(adopted))
}

// Has reports whether the cluster has a default. It must not be called within Read.
func (c Cluster) Has(d *Default) bool { return c.Edition().Has(d) }

// Missing returns the defaults of this release that the cluster lacks.
func (c Cluster) Missing() []*Default { return Current().Edition.DefaultsSince(c.Edition()) }

// AdoptedSettings returns the defaults of settings that nodes cannot derive from the CA certificate.
func (c Cluster) AdoptedSettings() map[string]string { return c.Edition().SettingsSince(c.Created) }
