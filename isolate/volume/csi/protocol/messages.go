package protocol

import (
	"time"
)

// ClaimRequest asks for a container's right to use a volume.
type ClaimRequest struct {
	Plugin     string            `json:"plugin"`
	Volume     string            `json:"volume"` // the name of a registered volume, or the plugin's ID of any volume
	Container  string            `json:"container"`
	Task       string            `json:"task,omitempty"` // for display only
	Capability Capability        `json:"capability"`
	ReadOnly   bool              `json:"readOnly,omitempty"`
	Context    map[string]string `json:"context,omitempty"`
	NodeID     string            `json:"nodeId"`             // from the node plugin's PluginStatus
	Attaches   bool              `json:"attaches,omitempty"` // from the node plugin's PluginStatus
}

// Grant holds what a node needs to mount a volume that it has claimed.
type Grant struct {
	ID             string            `json:"id"`
	Capability     Capability        `json:"capability"`
	Context        map[string]string `json:"context,omitempty"`
	PublishContext map[string]string `json:"publishContext,omitempty"`
}

// Plugin identifies the plugin that a container runs.
type Plugin struct {
	Name string `json:"name"`
	Type string `json:"type"` // Node, Controller or Both
	// NoAttach means that volumes need no attaching. It applies if the plugin itself cannot tell.
	NoAttach bool `json:"noAttach,omitempty"`
}

// The types of plugins.
const (
	Node       = "node"
	Controller = "controller"
	Both       = "both"
)

// Serves reports whether the plugin provides the service Node or Controller.
func (p Plugin) Serves(service string) bool { return p.Type == service || p.Type == Both }

// ReportInterval is the longest time between two reports of a node that runs plugins.
const ReportInterval = time.Minute

// PluginStatus describes one plugin container.
type PluginStatus struct {
	Plugin
	Problem string `json:"problem,omitempty"` // why the plugin cannot be used; empty if it is healthy
	Driver  string `json:"driver,omitempty"`  // the name and version that the plugin reports

	NodeID     string            `json:"nodeId,omitempty"`
	Topology   map[string]string `json:"topology,omitempty"`
	MaxVolumes int64             `json:"maxVolumes,omitempty"` // per node; 0 means no limit
	Stages     bool              `json:"stages,omitempty"`

	// Attaches means that volumes need ControllerPublishVolume. A node plugin that cannot tell reports !NoAttach.
	Attaches         bool `json:"attaches,omitempty"`
	AttachesReadOnly bool `json:"attachesReadOnly,omitempty"`
	Creates          bool `json:"creates,omitempty"`
}

// Fence orders the controller calls of all leaders.
type Fence struct {
	Term uint64 `json:"term"`
	Seq  uint64 `json:"seq"`
}

// ControllerCall is a call that the leader makes to a controller plugin on this node.
type ControllerCall struct {
	Plugin  string            `json:"plugin"`
	Volume  string            `json:"volume"` // the ID, or the name of a volume that is being created
	Fence   Fence             `json:"fence"`
	Method  string            `json:"method"`
	Request []byte            `json:"request"`           // encoded, without its secrets
	Secrets map[string]Secret `json:"secrets,omitempty"` // by the key that the plugin expects
}

// Secret is the value of a cluster secret or, if Value is nil, the name of a file in the node's secret_dir.
type Secret struct {
	Name  string `json:"name"`
	Value []byte `json:"value,omitempty"`
}
