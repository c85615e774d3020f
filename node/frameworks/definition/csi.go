package definition

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
)

const csiProvider = "csi"

// CSIPlugin marks a service as a CSI plugin.
type CSIPlugin struct {
	Name string `json:"name"`
	Type string `json:"type" enum:"node controller both"`
	// AttachRequired is false if volumes can be mounted without a controller, although the node plugin cannot tell.
	AttachRequired *bool `json:"attachRequired,omitempty"`
}

// CSIOptions are the options of an external volume with the provider "csi". Marathon: api/v2/types/volumes.raml.
type CSIOptions struct {
	PluginName string        `json:"pluginName"`
	Capability CSICapability `json:"capability"`
	// Each secret is a key of App.Secrets or, as in Marathon, a source.
	NodeStageSecret   map[string]string `json:"nodeStageSecret"`
	NodePublishSecret map[string]string `json:"nodePublishSecret"`
	VolumeContext     map[string]string `json:"volumeContext"`
}

// CSICapability says how a CSI volume is used.
type CSICapability struct {
	AccessMode string   `json:"accessMode" enum:"SINGLE_NODE_WRITER SINGLE_NODE_READER_ONLY MULTI_NODE_READER_ONLY MULTI_NODE_SINGLE_WRITER MULTI_NODE_MULTI_WRITER"`
	AccessType string   `json:"accessType" enum:"mount block"`
	FSType     string   `json:"fsType"`
	MountFlags []string `json:"mountFlags"`
}

// CSIVolume is a decoded CSI volume with its defaults.
type CSIVolume struct {
	Name       string `json:"name"` // the name of a registered volume, or the plugin's ID of a volume
	Provider   string `json:"provider"`
	CSIOptions `json:"options"`
	ReadOnly   bool `json:"-"`
}

// AsCSI decodes a CSI volume. It returns nil for other volumes.
func (v Volume) AsCSI() *CSIVolume {
	if len(v.External) == 0 {
		return nil
	}
	x := &CSIVolume{ReadOnly: v.Mode == "RO"}
	if json.Unmarshal(v.External, x) != nil || x.Provider != csiProvider {
		return nil
	}
	x.Capability.AccessMode = cmp.Or(x.Capability.AccessMode, "SINGLE_NODE_WRITER")
	return x
}

// CSIVolumes returns the app's CSI volumes.
func (a *App) CSIVolumes() (all []*CSIVolume) {
	if a.Container == nil {
		return nil
	}
	for _, v := range a.Container.Volumes {
		if x := v.AsCSI(); x != nil {
			all = append(all, x)
		}
	}
	return all
}

// ExclusiveCSI reports whether the app has a CSI volume that two of its tasks cannot use at the same time.
func (a *App) ExclusiveCSI() bool {
	return slices.ContainsFunc(a.CSIVolumes(), func(x *CSIVolume) bool {
		mode := x.Capability.AccessMode
		return mode == "SINGLE_NODE_WRITER" || mode == "SINGLE_NODE_READER_ONLY" ||
			mode == "MULTI_NODE_SINGLE_WRITER" && !x.ReadOnly
	})
}

// csiVolume validates what the agent's own check of the task cannot see.
func (v *violations) csiVolume(field string, volume Volume, names map[string]bool) {
	x := volume.AsCSI()
	var rest struct {
		Options map[string]json.RawMessage
		Size    float64
		Shared  bool
	}
	if err := json.Unmarshal(volume.External, &rest); err != nil || x == nil {
		v.add(field, "is not a valid CSI volume")
		return
	}
	v.required(field+"/name", x.Name)
	v.unique(field+"/name", x.PluginName+"/"+x.Name, names)
	v.required(field+"/options/pluginName", x.PluginName)
	known := schemaFor[CSIOptions]().fields
	for _, key := range slices.Sorted(maps.Keys(rest.Options)) {
		if known[key] == nil {
			v.add(field+"/options/"+displayKey(key), "is not an option of CSI volumes: use pluginName, capability, "+
				"nodeStageSecret, nodePublishSecret or volumeContext")
		}
	}
	if rest.Size != 0 {
		v.add(field+"/size", "got %v, but a CSI volume gets its size from `muster volume csi create`", rest.Size)
	}
	if rest.Shared {
		v.add(field+"/shared", "does not apply to CSI volumes: set options.capability.accessMode")
	}
	if c := x.Capability; c.AccessType == "block" && (c.FSType != "" || len(c.MountFlags) > 0) {
		v.add(field+"/options/capability", "fsType and mountFlags require the access type mount")
	}
}

func (a *App) validateCSI(v *violations) {
	if p := a.CSIPlugin; p != nil {
		v.required("/csiPlugin/name", p.Name)
		v.required("/csiPlugin/type", p.Type)
	}
	if !a.ExclusiveCSI() {
		return
	}
	const why = "only one task at a time can use the service's CSI volume"
	if a.Replication == Global {
		v.add("/mode", "got global, but "+why)
	}
	if a.Autoscale != nil && a.Autoscale.Max > 1 {
		v.add("/autoscale/max", "got %d, but "+why, a.Autoscale.Max)
	}
	if a.UpgradeStrategy.Canary > 0 {
		v.add("/upgradeStrategy/canary", "got %d, but "+why, a.UpgradeStrategy.Canary)
	}
}
