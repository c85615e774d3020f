package csitest

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"muster/isolate/volume/csi/rpc"
)

// Storage is the state that all instances of the plugin share. It is not safe for concurrent use.
type Storage struct {
	Volumes    map[string]*Volume // by ID
	Violations []string
}

// Volume is a volume's state. Its maps are keyed by node ID.
type Volume struct {
	Name      string // from CreateVolume
	Password  string // if set, attaching, staging and publishing need the secret "password"
	Zone      string
	Attached  map[string]bool
	Staged    map[string]string          // staging path
	Published map[string]map[string]bool // whether each target path is writable
}

// Instance is one running plugin.
type Instance struct {
	Node, Zone string
	// Mount, if set, makes a volume appear at a path, and Unmount removes it. Both must be idempotent.
	Mount   func(volume, path string, c *rpc.VolumeCapability) error
	Unmount func(path string) error
}

// PowerOff drops a node's mounts. Its volumes stay attached.
func (s *Storage) PowerOff(node string) {
	for _, v := range s.Volumes {
		delete(v.Staged, node)
		delete(v.Published, node)
	}
}

func capabilities(kinds ...int32) *rpc.Capabilities {
	out := &rpc.Capabilities{}
	for _, kind := range kinds {
		out.Capabilities = append(out.Capabilities, &rpc.Capabilities_Capability{Kind: &rpc.Capabilities_Kind{Type: kind}})
	}
	return out
}

func zone(name string) *rpc.Topology { return &rpc.Topology{Segments: map[string]string{"zone": name}} }

// Call runs a method on an instance. The function decode decodes the request.
func (s *Storage) Call(on Instance, method string, decode func(proto.Message) error) (proto.Message, error) {
	switch method {
	case rpc.Probe:
		return &rpc.Empty{}, nil
	case rpc.GetPluginInfo:
		return &rpc.GetPluginInfoResponse{Name: "csitest", VendorVersion: "1"}, nil
	case rpc.GetPluginCapabilities:
		return capabilities(rpc.PluginControllerService), nil
	case rpc.ControllerGetCapabilities:
		return capabilities(rpc.ControllerCreateDelete, rpc.ControllerPublish), nil
	case rpc.NodeGetCapabilities:
		return capabilities(rpc.NodeStage), nil
	case rpc.NodeGetInfo:
		return &rpc.NodeGetInfoResponse{NodeId: on.Node, AccessibleTopology: zone(on.Zone)}, nil
	case rpc.CreateVolume:
		r := &rpc.CreateVolumeRequest{}
		if err := decode(r); err != nil {
			return nil, err
		}
		return s.create(r), nil
	}
	r := requests[method]
	if r == nil {
		return nil, &rpc.Error{Method: method, Code: rpc.Unimplemented}
	}
	r = r.ProtoReflect().New().Interface()
	if err := decode(r); err != nil {
		return nil, err
	}
	id := r.(interface{ GetVolumeId() string }).GetVolumeId()
	v := s.Volumes[id]
	if v == nil && method == rpc.DeleteVolume {
		return &rpc.Empty{}, nil
	}
	if v == nil {
		return nil, &rpc.Error{Method: method, Code: rpc.NotFound, Message: "no volume " + id}
	}
	if r, ok := r.(interface{ GetSecrets() map[string]string }); ok && r.GetSecrets()["password"] != v.Password {
		return nil, &rpc.Error{Method: method, Code: rpc.InvalidArgument, Message: "wrong password"}
	}
	return s.change(on, id, v, r)
}

var requests = map[string]proto.Message{
	rpc.DeleteVolume: &rpc.DeleteVolumeRequest{}, rpc.ValidateVolumeCapabilities: &rpc.ValidateVolumeCapabilitiesRequest{},
	rpc.ControllerPublishVolume:   &rpc.ControllerPublishVolumeRequest{},
	rpc.ControllerUnpublishVolume: &rpc.ControllerUnpublishVolumeRequest{},
	rpc.NodeStageVolume:           &rpc.NodeStageVolumeRequest{}, rpc.NodeUnstageVolume: &rpc.NodeUnstageVolumeRequest{},
	rpc.NodePublishVolume: &rpc.NodePublishVolumeRequest{}, rpc.NodeUnpublishVolume: &rpc.NodeUnpublishVolumeRequest{},
}

// create identifies a volume by its name. To be predictable, the ID omits the name's suffix unless that is ambiguous.
func (s *Storage) create(r *rpc.CreateVolumeRequest) proto.Message {
	id := "vol/" + r.Name
	if short, _, found := strings.CutLast(id, "-"); found && s.Volumes[id] == nil {
		if v := s.Volumes[short]; v == nil || v.Name == r.Name {
			id = short
		}
	}
	if s.Volumes == nil {
		s.Volumes = map[string]*Volume{}
	}
	if s.Volumes[id] == nil {
		s.Volumes[id] = &Volume{
			Password: r.Secrets["password"], Attached: map[string]bool{}, Staged: map[string]string{},
			Name: r.Name, Published: map[string]map[string]bool{},
		}
		for _, t := range r.AccessibilityRequirements.GetRequisite() {
			s.Volumes[id].Zone = t.Segments["zone"]
		}
	}
	created := &rpc.CreateVolumeResponse_Volume{VolumeId: id, CapacityBytes: r.CapacityRange.GetRequiredBytes()}
	if name := s.Volumes[id].Zone; name != "" {
		created.AccessibleTopology = []*rpc.Topology{zone(name)}
	}
	return &rpc.CreateVolumeResponse{Volume: created}
}

// Access modes as the specification numbers them.
const (
	lastSingleNodeMode    = 2
	multiNodeSingleWriter = 4
)

func (s *Storage) change(on Instance, id string, v *Volume, request proto.Message) (proto.Message, error) {
	require := func(ok bool, what string) {
		if !ok {
			s.Violations = append(s.Violations, fmt.Sprintf("%s %s: %T %v on %s", id, what, request, request, on.Node))
		}
	}
	var err error
	switch r := request.(type) {
	case *rpc.ValidateVolumeCapabilitiesRequest:
		return &rpc.ValidateVolumeCapabilitiesResponse{Confirmed: &rpc.Empty{}}, nil
	case *rpc.DeleteVolumeRequest:
		require(len(v.Attached) == 0, "is deleted while attached")
		delete(s.Volumes, id)
	case *rpc.ControllerPublishVolumeRequest:
		v.Attached[r.NodeId] = true
		require(len(v.Attached) == 1 || r.VolumeCapability.AccessMode.Mode > lastSingleNodeMode, "is attached twice")
		return &rpc.ControllerPublishVolumeResponse{PublishContext: map[string]string{"node": r.NodeId}}, nil
	case *rpc.ControllerUnpublishVolumeRequest:
		require(v.Staged[r.NodeId] == "", "is detached while staged")
		delete(v.Attached, r.NodeId)
	case *rpc.NodeStageVolumeRequest:
		require(v.Attached[on.Node] && r.PublishContext["node"] == on.Node, "is staged but not attached")
		require(v.Staged[on.Node] == "" || v.Staged[on.Node] == r.StagingTargetPath, "is staged at two paths")
		v.Staged[on.Node] = r.StagingTargetPath
		if on.Mount != nil && r.VolumeCapability.Block == nil {
			err = on.Mount(id, r.StagingTargetPath, r.VolumeCapability)
		}
	case *rpc.NodeUnstageVolumeRequest:
		require(len(v.Published[on.Node]) == 0, "is unstaged while published")
		if delete(v.Staged, on.Node); on.Unmount != nil {
			err = on.Unmount(r.StagingTargetPath)
		}
	case *rpc.NodePublishVolumeRequest:
		require(v.Staged[on.Node] == r.StagingTargetPath, "is published but not staged")
		users, writers := v.publish(on.Node, r)
		mode := r.VolumeCapability.AccessMode.Mode
		require((users == 1 || mode > lastSingleNodeMode) && (writers <= 1 || mode != multiNodeSingleWriter),
			"is published twice")
		if on.Mount != nil {
			err = on.Mount(id, r.TargetPath, r.VolumeCapability)
		}
	case *rpc.NodeUnpublishVolumeRequest:
		if delete(v.Published[on.Node], r.TargetPath); on.Unmount != nil {
			err = on.Unmount(r.TargetPath)
		}
	}
	return &rpc.Empty{}, err
}

// publish records a target, and counts the targets on all nodes.
func (v *Volume) publish(node string, r *rpc.NodePublishVolumeRequest) (users, writers int) {
	if v.Published[node] == nil {
		v.Published[node] = map[string]bool{}
	}
	v.Published[node][r.TargetPath] = !r.Readonly
	for _, targets := range v.Published {
		for _, writable := range targets {
			if users++; writable {
				writers++
			}
		}
	}
	return users, writers
}

// AttachedTo returns the sorted IDs of the nodes to which a volume is attached.
func (s *Storage) AttachedTo(id string) []string {
	if v := s.Volumes[id]; v != nil {
		return slices.Sorted(maps.Keys(v.Attached))
	}
	return nil
}
