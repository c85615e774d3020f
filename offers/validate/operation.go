package validate

import (
	"cmp"
	"slices"
	"strings"

	"muster/offers/mesos"
	"muster/offers/operation"
	"muster/offers/resource"
)

// Client identifies the framework or operator that requests an operation.
type Client struct {
	Principal string               // "" if the client has no principal
	Framework *mesos.FrameworkInfo // nil for an operator
}

// Agent holds the agent state against which an operation is validated.
type Agent struct {
	ID           string
	Capabilities mesos.AgentCapabilities
	Total        resource.Set
	Allocated    resource.Set // resources in use by tasks and executors
	Temporary    bool         // see pool.TemporaryAttribute
}

// MaxParts limits the number of distinct reservations and volumes on an agent, because the cost of each operation grows
// with that number.
const MaxParts = 1000

// checkParts returns an error if new reservations or volumes would take the agent over the limit MaxParts.
func checkParts(a *Agent, more int) error {
	if n := a.Total.Parts(); n+more > MaxParts {
		return mesos.Errorf("Agent %s has %d different reservations and volumes; with %d more it would have more than %d", a.ID, n, more, MaxParts)
	}
	return nil
}

// Operation validates an operation against an agent's resources. The operation's resources must already be upgraded to
// the reservations[] format.
// Mesos: src/master/validation.cpp, operation::validate.
func Operation(op *mesos.Offer_Operation, a *Agent, by Client) error {
	switch op.GetType() {
	case mesos.Offer_Operation_RESERVE:
		if err := checkParts(a, len(op.GetReserve().GetResources())); err != nil {
			return err
		}
		return validateReserve(op.GetReserve(), a, by)
	case mesos.Offer_Operation_UNRESERVE:
		return validateUnreserve(op.GetUnreserve())
	case mesos.Offer_Operation_CREATE:
		if a.Temporary {
			return mesos.Error("A temporary node cannot have persistent volumes")
		}
		if err := checkParts(a, len(op.GetCreate().GetVolumes())); err != nil {
			return err
		}
		return validateCreate(op.GetCreate(), a, by)
	case mesos.Offer_Operation_DESTROY:
		return validateDestroy(op.GetDestroy(), a)
	case mesos.Offer_Operation_GROW_VOLUME:
		return validateGrow(op.GetGrowVolume(), a)
	case mesos.Offer_Operation_SHRINK_VOLUME:
		return validateShrink(op.GetShrinkVolume(), a)
	}
	// CREATE_DISK and DESTROY_DISK require a resource provider, which muster's agents do not have.
	return mesos.Errorf("'source' is not managed by a resource provider: %s", resource.Of(operation.Resources(op)[0]...))
}

// validateResources performs the checks that a Mesos master makes in addition to those of resource.Validate.
// Mesos: src/master/validation.cpp, resource::validate.
func validateResources(rs []*mesos.Resource) error {
	for _, r := range rs {
		if r.GetName() == "gpus" && resource.Of(r).Scalar("gpus")%resource.Milli != 0 {
			return errGPUs
		}
	}
	for _, r := range rs {
		if err := validateDisk(r); err != nil {
			return mesos.Errorf("Invalid DiskInfo: %v: %s", err, resource.Of(r))
		}
	}
	for _, r := range rs {
		if dynamic(r) && r.Revocable != nil {
			return mesos.Errorf("Invalid ReservationInfo: Dynamically reserved resource %s cannot be created from revocable resources", resource.Of(r))
		}
	}
	return nil
}

func validateDisk(r *mesos.Resource) error {
	d := r.GetDisk()
	switch {
	case d == nil:
		return nil
	case d.Persistence == nil && d.Volume != nil:
		return mesos.Error("Non-persistent volume not supported")
	case d.Persistence == nil && d.Source == nil:
		return mesos.Error("DiskInfo is set but empty")
	case d.Persistence == nil:
		return nil
	case r.Revocable != nil:
		return mesos.Error("Persistent volumes cannot be created from revocable resources")
	case r.LastReservation().GetRole() == "":
		return mesos.Error("Persistent volumes cannot be created from unreserved resources")
	case d.Volume == nil:
		return mesos.Error("Expecting 'volume' to be set for persistent volume")
	case d.GetVolume().HostPath != nil:
		return mesos.Error("Expecting 'host_path' to be unset for persistent volume")
	}
	return prefixed("Invalid persistence ID for persistent volume: ", ID(d.GetPersistence().GetId()))
}

// validateVolumes performs the initial checks of CREATE and DESTROY.
func validateVolumes(rs []*mesos.Resource) error {
	return cmp.Or(validateCommon(rs), prefixed("Not a persistent volume: ", validatePersistent(rs)))
}

// validatePersistent checks that all resources are persistent volumes.
func validatePersistent(rs []*mesos.Resource) error {
	for _, r := range rs {
		switch d := r.GetDisk(); {
		case d == nil:
			return mesos.Errorf("Resource %s does not have DiskInfo", resource.Of(r))
		case d.Persistence == nil:
			return mesos.Errorf("'persistence' is not set in DiskInfo: %s", resource.Of(r))
		case d.Volume == nil:
			return mesos.Errorf("Expecting 'volume' to be set for persistent volume: %s", resource.Of(r))
		case d.GetVolume().GetMode() == mesos.Volume_RO:
			return mesos.Errorf("Read-only persistent volume not supported: %s", resource.Of(r))
		}
	}
	return nil
}

// validateProvider checks that all resources belong to the same resource provider.
func validateProvider(rs []*mesos.Resource) error {
	var ids []string
	seen := map[string]bool{}
	for _, r := range rs {
		if id := r.GetProviderId().GetValue(); !seen[id] {
			seen[id] = true
			ids = append(ids, id)
		}
	}
	switch {
	case len(ids) > 1 && slices.Contains(ids, ""):
		return mesos.Errorf("Some resources have a resource provider and some do not: %q", ids)
	case len(ids) > 1:
		return mesos.Errorf("The resources have multiple resource providers: %s", strings.Join(ids, ", "))
	}
	return nil
}

// validateCommon performs the initial checks of RESERVE, UNRESERVE, CREATE and DESTROY.
func validateCommon(rs []*mesos.Resource) error {
	return prefixed("Invalid resources: ", cmp.Or(validateResources(rs), validateProvider(rs)))
}

// dynamic reports whether the resource's last reservation is dynamic.
func dynamic(r *mesos.Resource) bool {
	return r.LastReservation().GetType() == mesos.Resource_ReservationInfo_DYNAMIC
}
