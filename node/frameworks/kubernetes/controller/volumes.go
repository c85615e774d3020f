package controller

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"

	"muster/node/frameworks/kubernetes"
	"muster/node/frameworks/kubernetes/kubeapi"
	"muster/node/frameworks/kubernetes/object"
	"muster/node/frameworks/kubernetes/protocol"
)

// volumeFinalizer keeps a PersistentVolume until the scheduler has seen what must happen to its data.
const volumeFinalizer = "muster/volume"

func (c *Controller) createVolume(ctx context.Context, e kubernetes.CreateVolume) error {
	settings, err := c.completeSettings(ctx, e.Settings)
	if kubeapi.HasCode(err, http.StatusNotFound) {
		return c.warn(ctx, "PersistentVolumeClaim", e.Claim, "ProvisioningFailed", errors.Unwrap(err).Error())
	} else if err != nil {
		return err
	}

	annotations := map[string]string{"pv.kubernetes.io/provisioned-by": kubernetes.Provisioner}
	maps.Copy(annotations, settings.Annotations)
	onNode := object.Requirement{Key: "kubernetes.io/hostname", Operator: "In", Values: []string{e.Node}}
	return c.api.Create(ctx, volumes, fields{
		"metadata": fields{
			"name": e.Name, "finalizers": []string{volumeFinalizer}, "annotations": annotations, "labels": settings.Labels,
		},
		"spec": fields{
			"capacity":         fields{"storage": fmt.Sprintf("%.0fMi", e.Size)},
			"accessModes":      settings.AccessModes,
			"storageClassName": settings.StorageClass,
			"claimRef":         reference("PersistentVolumeClaim", e.Claim),
			"local":            fields{"path": protocol.VolumePath(e.Name)},
			"nodeAffinity": fields{"required": fields{
				"nodeSelectorTerms": []object.SelectorTerm{{Labels: []object.Requirement{onNode}}},
			}},
			"persistentVolumeReclaimPolicy": settings.ReclaimPolicy,
		},
	})
}

// completeSettings completes the settings of a new PersistentVolume from its StorageClass. One that replaces another needs
// no class.
func (c *Controller) completeSettings(
	ctx context.Context, settings kubernetes.VolumeSettings,
) (kubernetes.VolumeSettings, error) {
	if settings.ReclaimPolicy != "" {
		return settings, nil
	}

	var class struct {
		Metadata      struct{ Annotations map[string]string }
		ReclaimPolicy string
	}
	if err := c.api.Get(ctx, storageClasses+"/"+settings.StorageClass, &class); err != nil {
		return settings, err
	}
	settings.ReclaimPolicy = class.ReclaimPolicy
	if settings.Annotations == nil {
		settings.Annotations = class.Metadata.Annotations
		maps.DeleteFunc(settings.Annotations, func(key, _ string) bool {
			return key != kubernetes.StandbyAnnotation && key != kubernetes.BackupAnnotation
		})
	}
	return settings, nil
}

func (c *Controller) deleteVolume(ctx context.Context, e kubernetes.DeleteVolume) error {
	path := volumes + "/" + e.Name
	if err := c.api.Delete(ctx, path, ifUID(e.UID)); err != nil {
		return err
	}
	metadata := fields{"uid": e.UID, "$deleteFromPrimitiveList/finalizers": []string{volumeFinalizer}}
	if e.Force {
		metadata = fields{"uid": e.UID, "finalizers": nil}
	}
	return c.api.Patch(ctx, path, fields{"metadata": metadata})
}
