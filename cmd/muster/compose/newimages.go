package compose

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"

	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/imageclient"
	"muster/isolate/image/format"
	"muster/node/frameworks/projects"
	"muster/node/frameworks/services/marathon"
	"muster/offers/extension/composelabel"
)

// pulls reports whether the user wants the image that a unit's tag now has in the image registry.
func (u *update) pulls(unit *translate.Unit) bool {
	wasPulled := func(a *marathon.App) bool {
		return (a.ID == unit.ID || unit.Kind != translate.Service) && slices.Contains(a.PulledTags, unit.Image())
	}
	return u.pull == types.PullPolicyAlways || u.pull == "" && (unit.AlwaysPulls() || u.pullIsDue(unit)) ||
		slices.ContainsFunc(u.current.services, wasPulled)
}

// pullIsDue reports whether the interval of a periodic pull policy has passed.
func (u *update) pullIsDue(unit *translate.Unit) bool {
	last := time.Unix(translate.DeployedImage(u.input.Deployed[unit.ID].Labels).Pulled, 0)
	return unit.PullInterval > 0 && time.Since(last).Abs() >= unit.PullInterval // another machine's clock may be ahead
}

// recordPull adds the time of the last successful check to the selected image. That alone restarts no container.
func (u *update) recordPull(unit *translate.Unit, checked bool) {
	before := translate.DeployedImage(u.input.Deployed[unit.ID].Labels)
	selected, changed := u.input.Images[unit.ID]
	if !changed {
		selected = before
	}
	if selected.Pulled = before.Pulled; checked {
		selected.Pulled = time.Now().Unix()
	}
	u.input.Images[unit.ID] = selected
	if deferred, ok := u.deferredImages[unit.ID]; ok {
		deferred.Pulled = selected.Pulled
		u.deferredImages[unit.ID] = deferred
	}
}

// imageOf returns the image name with which a unit is deployed, and its digest. Each is "" if there is none.
func (d *deployed) imageOf(id string) (name, digest string) {
	if a := d.service(id); a != nil {
		return a.Image(), cmp.Or(a.Images.Find(a.Image()).Digest, translate.DeployedImage(a.Labels).Digest)
	}
	if j := d.job(id); j != nil && j.Run.Docker != nil {
		return j.Run.Docker.Image, translate.DeployedImage(j.Labels).Digest
	}
	return "", ""
}

// needsTrustedInspection reports whether selectImage could use an inspection that a confined node has returned.
func (u *update) needsTrustedInspection(unit *translate.Unit, found format.Inspection) bool {
	name, running := u.current.imageOf(unit.ID)
	return name != unit.Image() || u.pulls(unit) || found.Pushed && found.Digest != running ||
		translate.DeployedImage(u.input.Deployed[unit.ID].Labels).Defaults == nil
}

// selectImage decides whether a unit gets the inspected image. found is empty if the inspection has failed.
func (u *update) selectImage(unit *translate.Unit, found format.Inspection) {
	warn := func(text string, args ...any) {
		u.warnOnce(fmt.Sprintf("services.%s.image: ", unit.Name) + fmt.Sprintf(text, args...))
	}
	name, running := u.current.imageOf(unit.ID)
	before := translate.DeployedImage(u.input.Deployed[unit.ID].Labels)
	next := translate.Image{Digest: found.Digest, Defaults: found.Defaults}
	// Otherwise the result is one node's cached tag, which may be older or newer than the running image.
	wanted := found.Digest != "" && found.ResolveError == "" && (found.Pushed || u.pulls(unit))
	mutable := !strings.Contains(name, "@") && u.built[strings.Split(name, ":")[0]] != name
	switch {
	case name != unit.Image():
		u.input.Images[unit.ID] = next
	case wanted && mutable && running != found.Digest && (running != "" || u.pull == types.PullPolicyAlways):
		next.Replaces = cmp.Or(running, "unknown")
		if u.input.Images[unit.ID] = next; next.Digest == before.Digest && next.Replaces == before.Replaces {
			warn("the service still runs an earlier image of %s: run `muster service restart --pull %s`", name, unit.ID)
		}
	default:
		if !wanted && u.pulls(unit) {
			warn("cannot check whether %s has changed: %s", name, cmp.Or(found.ResolveError, "no node reported its digest"))
		} else if wanted && mutable && running == "" {
			warn("cannot check whether %s has changed, because the deployed digest is unknown: "+
				"`up --pull always` deploys the current image", name)
		}
		if next.Defaults == nil || running != "" && running != found.Digest {
			next = translate.Image{Digest: running, Defaults: cmp.Or(before.Defaults, found.Defaults)}
		}
		next.Replaces = before.Replaces
		u.deferredImages[unit.ID] = next
	}
	if unit.PullInterval > 0 {
		u.recordPull(unit, wanted && u.pulls(unit))
	}
	if next.Defaults == nil && unit.Kind == translate.Service && unit.HealthyWithin == 0 {
		warn("cannot read the HEALTHCHECK of %s, so the service has no health check: set healthcheck.test, "+
			"or pull the image again", unit.Image())
	}
}

// checkNeverPulled applies the pull policy never. A node downloads any image that it lacks, unless it was pushed.
func (u *update) checkNeverPulled(units []*translate.Unit) error {
	for _, unit := range units {
		never := u.pull == types.PullPolicyNever || (u.pull == "" && unit.NeverPulls)
		if !never {
			continue
		}

		pushed, err := imageclient.IsPushed(u.cmd.Context(), u.nodes, unit.Image())
		if err != nil {
			return fmt.Errorf("services.%s.image: the pull policy never needs a pushed image: %w", unit.Name, err)
		}
		if !pushed {
			return fmt.Errorf("services.%s.image: the pull policy is never, but the cluster does not store %s: "+
				"upload it with `muster image push`, or use the policy missing", unit.Name, unit.Image())
		}
	}
	return nil
}

// refreshJobImage updates the nodes' cached copies of a job's tag for --pull. Jobs have no pinned digests.
func (u *update) refreshJobImage(unit *translate.Unit) {
	if u.pull != types.PullPolicyAlways || unit.AlwaysPulls() || slices.Contains(u.builtUnits(), unit) {
		return
	}
	if err := imageclient.Refresh(u.cmd, u.nodes, unit.Image()); err != nil {
		warnf(u.cmd, "services.%s.image: the job may run an earlier image unless you set `pull_policy: always`: %v",
			unit.Name, err)
	}
}

// applyDeferredImages applies the latest inspection to the units that get new containers anyway. It does not justify a
// restart, which would delete a container's own files or repeat a job.
func (u *update) applyDeferredImages() error {
	if !slices.ContainsFunc(u.units, u.hasDeferredImage) {
		return nil
	}
	if err := u.translate(); err != nil {
		return err
	}
	restarting, err := u.restarting()
	if err != nil {
		return err
	}
	for _, unit := range u.units {
		a := u.current.service(unit.ID)
		replaced := slices.Contains(restarting, unit.ID) ||
			a != nil && a.Instances == 0 && (a.Labels[suspendedLabel] == "" || a.Labels[stoppedLabel] != "")
		if j := u.current.job(unit.ID); j != nil {
			digest := projects.JobDigest(unit.Definition, func(key string) int { return u.versions[key] })
			replaced = digest != j.Labels[composelabel.Digest]
		}
		if image, ok := u.deferredImages[unit.ID]; ok && replaced {
			u.input.Images[unit.ID] = image
		}
	}
	return nil
}

func (u *update) hasDeferredImage(unit *translate.Unit) bool {
	image, ok := u.deferredImages[unit.ID]
	return ok && !reflect.DeepEqual(image, translate.DeployedImage(u.input.Deployed[unit.ID].Labels))
}
