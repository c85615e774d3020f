package claimvolume

import (
	"regexp"
	"slices"

	"muster/offers/acl"
	"muster/offers/extension/generation"
	"muster/offers/mesos"
)

// Group has the volumes of all clusters. Their names are unique, because they contain the UID of a claim.
const Group = "/kubernetes"

const (
	// NameLabel is the reservation label that holds the name of a volume.
	NameLabel = "kubernetes_volume"
	// VacantLabel is the label of a reservation that begins vacant, because its claim already has data.
	VacantLabel = "kubernetes_awaits_copy"
	// UserLabel is the label of a pod's task that names one of its volumes. It can occur several times.
	UserLabel = "muster.uses-volume"

	releaseOption = "MUSTER_ONLY_IF_VACANT"
)

var namePattern = regexp.MustCompile(`^pvc-[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

// Is reports whether a group volume is that of a claim.
func Is(group, name string) bool { return group == Group && namePattern.MatchString(name) }

// ReservedFor returns the name of the volume for which a resource is reserved, or "". r may be nil.
func ReservedFor(r *mesos.Resource) string { return reservationLabel(r, NameLabel) }

// BeginsVacant reports whether a resource has VacantLabel.
func BeginsVacant(r *mesos.Resource) bool { return reservationLabel(r, VacantLabel) != "" }

func reservationLabel(r *mesos.Resource, key string) string {
	reservation := r.LastReservation()
	for _, l := range reservation.GetLabels().GetLabels() {
		if l.GetKey() == key && reservation.GetPrincipal() == acl.BuiltInPrincipal {
			return l.GetValue()
		}
	}
	return ""
}

// IsUsedBy reports whether a pod's task names a volume.
func IsUsedBy(t *mesos.TaskInfo, name string) bool {
	return slices.ContainsFunc(t.GetLabels().GetLabels(), func(l *mesos.Label) bool {
		return l.GetKey() == UserLabel && l.GetValue() == name
	})
}

// ForRelease returns copies of persistent volumes for a DESTROY operation that fails unless they are vacant.
func ForRelease(volumes []*mesos.Resource) []*mesos.Resource {
	named := generation.ForDestroy(volumes, generation.Unspecified)
	for _, r := range named {
		options := r.Disk.Volume.Source.DockerVolume.DriverOptions
		options.Parameter = append(options.Parameter, &mesos.Parameter{Key: new(releaseOption), Value: new("true")})
	}
	return named
}

// IsRelease reports whether the volume of a DESTROY operation comes from ForRelease.
func IsRelease(r *mesos.Resource) bool {
	options := r.GetDisk().GetVolume().GetSource().GetDockerVolume().GetDriverOptions().GetParameter()
	return slices.ContainsFunc(options, func(p *mesos.Parameter) bool { return p.GetKey() == releaseOption })
}
