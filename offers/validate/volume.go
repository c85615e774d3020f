package validate

import (
	"muster/offers/capability"
	"muster/offers/mesos"
	"muster/offers/operation"
	"muster/offers/resource"
)

// validateCreate validates a CREATE operation. The persistent volumes must have unique IDs, must use resources of a
// single role, and must name the client's own principal. Mesos: src/master/validation.cpp, operation::validate(Create).
func validateCreate(op *mesos.Offer_Operation_Create, a *Agent, by Client) error {
	if err := validateVolumes(op.GetVolumes()); err != nil {
		return err
	}
	if err := validateNewVolumeIDs(a.Total, op.GetVolumes()); err != nil {
		return err
	}
	for _, r := range op.GetVolumes() {
		if f := by.Framework; f != nil && r.Shared != nil && !capability.Of(f).Shared {
			return mesos.Errorf("Create volume operation for '%s' has been attempted by framework '%s' with no SHARED_RESOURCES capability",
				resource.Of(r), f.GetId().GetValue())
		}
		if err := validateStack(r, a, "Volume", "created"); err != nil {
			return err
		}
		p := r.GetDisk().GetPersistence()
		switch {
		case by.Principal == "":
		case p.Principal == nil:
			return mesos.Errorf("Create volume operation attempted by principal '%s', but there is a volume in the operation with no "+
				"principal set in 'disk.persistence'", by.Principal)
		case p.GetPrincipal() != by.Principal:
			return mesos.Errorf("Create volume operation attempted by authenticated principal '%s', which does not match a volume in the "+
				"operation with principal '%s' set in 'disk.persistence'", by.Principal, p.GetPrincipal())
		}
	}
	if by.Framework == nil {
		return nil
	}
	return prefixed("Invalid volume resources: ", oneRole(resource.Of(op.GetVolumes()...)))
}

// validateNewVolumeIDs checks that the persistence ID of each new volume is unique among the new volumes and the
// agent's existing volumes. IDs must be unique within a role, because the role and the ID determine the volume's
// directory.
func validateNewVolumeIDs(total resource.Set, volumes []*mesos.Resource) error {
	seen := map[[2]string]bool{}
	for _, r := range total.PersistentVolumes().Proto() {
		seen[operation.VolumeKey(r)] = true
	}
	for _, r := range volumes {
		key := operation.VolumeKey(r)
		if seen[key] {
			return mesos.Errorf("Persistence ID '%s' is not unique", key[1])
		}
		seen[key] = true
	}
	return nil
}

// validateDestroy checks that the volumes exist and are not in use.
func validateDestroy(op *mesos.Offer_Operation_Destroy, a *Agent) error {
	if err := validateVolumes(op.GetVolumes()); err != nil {
		return err
	}
	volumes := resource.Of(op.GetVolumes()...).Unallocate()
	if !a.Total.Contains(volumes) {
		return mesos.Errorf("Persistent volumes not found: %s", volumes.Sub(a.Total))
	}
	used := a.Allocated.Unallocate()
	for _, r := range op.GetVolumes() {
		if v := resource.Of(r).Unallocate(); used.Contains(v) {
			return mesos.Errorf("Persistent volumes in use: %s", v)
		}
	}
	return nil
}

// validateGrow checks that the disk space added by GROW_VOLUME is the same kind of disk as the existing volume.
func validateGrow(op *mesos.Offer_Operation_GrowVolume, a *Agent) error {
	volume, addition := op.GetVolume(), op.GetAddition()
	switch err := validatePersistent([]*mesos.Resource{volume}); {
	case resource.Of(addition).Scalar(addition.GetName()) <= 0:
		return mesos.Error("The size of 'GrowVolume.addition' field must be greater than zero")
	case volume.ProviderId != nil:
		return mesos.Error("Growing a volume from a resource provider is not supported")
	case err != nil:
		return mesos.Errorf("Invalid persistent volume in the 'GrowVolume.volume' field: %v", err)
	case volume.Shared != nil:
		return mesos.Error("Growing a shared persistent volume is not supported")
	case len(resource.Sum(resource.Of(volume).StripVolumes(), resource.Of(addition)).Proto()) != 1:
		return mesos.Error("Incompatible resources in the 'GrowVolume.volume' and 'GrowVolume.addition' fields")
	case !a.Capabilities.Has(mesos.AgentInfo_Capability_RESIZE_VOLUME):
		return mesos.Errorf("Volume %s cannot be grown on an agent without RESIZE_VOLUME capability", resource.Of(volume))
	}
	return nil
}

// validateShrink checks that both the subtracted amount and the remaining size are at least 0.001.
func validateShrink(op *mesos.Offer_Operation_ShrinkVolume, a *Agent) error {
	volume, subtract := op.GetVolume(), op.GetSubtract().GetValue()
	switch err := validatePersistent([]*mesos.Resource{volume}); {
	case !(subtract >= 0.001):
		return mesos.Error("Value of 'ShrinkVolume.subtract' must be greater than zero")
	case !(subtract <= volume.GetScalar().GetValue()-0.001):
		return mesos.Error("Value of 'ShrinkVolume.subtract' must be smaller than the size of 'ShrinkVolume.volume'")
	case volume.ProviderId != nil:
		return mesos.Error("Shrinking a volume from a resource provider is not supported")
	case volume.GetDisk().GetSource().GetType() == mesos.Resource_DiskInfo_Source_MOUNT:
		return mesos.Error("Shrinking a volume on a MOUNT disk is not supported")
	case err != nil:
		return mesos.Errorf("Invalid persistent volume in the 'ShrinkVolume.volume' field: %v", err)
	case volume.Shared != nil:
		return mesos.Error("Shrinking a shared persistent volume is not supported")
	case !a.Capabilities.Has(mesos.AgentInfo_Capability_RESIZE_VOLUME):
		return mesos.Errorf("Volume %s cannot be shrunk on an agent without RESIZE_VOLUME capability", resource.Of(volume))
	}
	return nil
}
