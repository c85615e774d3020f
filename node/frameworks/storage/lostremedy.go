package storage

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/instance"
	"muster/node/frameworks/storage/protection"
)

// UnknownAgent is the agent of volumes that are known only from their backups, and their host unless those name it.
const UnknownAgent = instance.UnknownAgent

// ExplainLoss describes the lost volumes of an existing instance.
func (cat *Catalog) ExplainLoss(service string, index int) LostVolume {
	return cat.explainLoss(cat.volumes[service], cat.volumes[service].liveAt(index))
}

// explainLoss gives the one command that brings back the newest data, after the steps without which it would fail.
func (cat *Catalog) explainLoss(vol *Volume, live *Copy) LostVolume {
	v := LostVolume{Service: vol.id, Index: live.Index, Spare: live.isSpare(), Host: live.Host,
		Cause: vol.lossCause(live)}
	request, possible := cat.backups.recoveryRequest(vol, live)
	orphan, orphaned := cat.backups.newerOrphan(vol, live)
	newest := request.from
	damaged, _ := vol.chooseCopy(live, protection.AcceptDamage)
	others := cat.possibleCopies(vol, live)
	if possible || orphaned { // of the other copies, only an undated one may be newer
		others = slices.DeleteFunc(others, func(v VolumeSet) bool { return !v.AsOf.IsZero() })
	}
	switch {
	case vol.activeMove(live.Index) != nil:
		v.Cause += ", and is being restored"
		v.Remedy = fmt.Sprintf("follow the progress with `muster service show %s`", vol.id)
		if vol.group != nil {
			v.Remedy = fmt.Sprintf("follow the progress with `muster service move %s`", vol.id)
		}
		return v
	case orphaned:
		newest, v.Remedy = orphan, "run "+AttachCommand(orphan.Instance, live.Index)
	case !possible && cat.backups.checkOneInstant(vol, live, protection.AvoidDamage) != nil:
		v.Cause += ", and the volumes with the same writer have no copies of one instant"
		v.Remedy = fmt.Sprintf("run `muster volume recover %s --index %d`, which lists the choices", vol.id, live.Index)
		return v
	case !possible:
		fallback := fmt.Sprintf("run `muster volume restore %s FILE --index %d`, or %s", vol.id, live.Index,
			vol.howToStartEmpty(live.Index))
		if len(others) > 0 {
			v.Cause += ", and has no scheduled backups"
			fallback = suggestCopies(others, live.Index) + "; or " + fallback
		} else {
			v.Cause += ", and has neither a copy nor scheduled backups"
		}
		v.Remedy = fmt.Sprintf("if the disk is intact, join %s again, which for a worker also needs `muster node accept`; "+
			"otherwise %s", live.Host, fallback)
		return v
	case newest.Damage != "":
		v.Remedy = fmt.Sprintf("run `muster volume recover %s --index %d --force`, which uses the damaged copy, or "+
			"`muster volume restore %[1]s FILE --index %[2]d`", vol.id, live.Index)
	case request.Kind == Recovery && damaged.Damage != "":
		v.Remedy = "run " + AttachCommand(newest.Instance, live.Index)
	case request.Kind == Recovery:
		v.Remedy = fmt.Sprintf("run `muster volume recover %s --index %d`", vol.id, live.Index)
	case live.Agent == instance.UnknownAgent:
		v.Remedy = fmt.Sprintf("run `muster volume restore %s --index %d`, or %s", vol.id, live.Index,
			vol.howToStartEmpty(live.Index))
	default:
		v.Remedy = fmt.Sprintf("run `muster volume restore %s --index %d`", vol.id, live.Index)
	}
	if newest.Instance != "" {
		v.Cause += fmt.Sprintf("; %s has a copy from %s", newest.Host, newest.AsOf.UTC().Format(time.RFC3339))
	}
	if damaged.Damage != "" {
		v.Cause += "; " + DescribeDamage(damaged)
	}
	if len(others) > 0 {
		v.Remedy += "; alternatively, " + suggestCopies(others, live.Index)
	}
	if vol.latest().IsGlobal() {
		if _, err := cat.mover.restoreAgent(vol, live.Index, request); err != nil {
			v.Remedy = fmt.Sprintf("join a machine named %s, and %s", live.Host, v.Remedy)
		}
	} else if _, permitted := vol.chooseRecoveryNode(live, ""); !permitted {
		v.Remedy = "join another node that may run it, or " + vol.allowAnotherNode() + "; then " + v.Remedy
	}
	return v
}

// suggestCopies gives the command for each result of possibleCopies.
func suggestCopies(copies []VolumeSet, index int) string {
	var choices []string
	for _, v := range copies {
		choices = append(choices, fmt.Sprintf("%s for the copy on %s", AttachCommand(v.Instance, index), v.Host))
	}
	return "run " + strings.Join(choices, " or ") + ", which may have the data, but not its latest changes"
}

func (vol *Volume) lossCause(live *Copy) string {
	text := fmt.Sprintf("instance %d has lost its volume on %s", live.Index, live.Host)
	if claim := vol.claim(); claim != nil {
		text = describeClaim(claim) + " has lost its volume on " + live.Host
	}
	if live.Agent == instance.UnknownAgent {
		text = fmt.Sprintf("instance %d has backups but no volume", live.Index)
	}
	if live.manual && vol.activeMove(live.Index) == nil {
		text += " (only a worker that cannot run it lists the latest backup, or hosts share its backup name)"
	}
	return text
}

// LostVolume is lost data that needs a user's decision.
type LostVolume struct {
	Service           string
	Index             int
	Spare             bool // no instance is waiting for it
	Cause, Remedy     string
	GroupVolume, Host string // GroupVolume is set instead of Remedy
}

// LostVolumes returns the lost copies in no particular order, except those that Backups reports.
func (cat *Catalog) LostVolumes() (out []LostVolume) {
	isLost := func(_ *Volume, c *Copy) bool { return c.IsLost() }
	for _, vol := range cat.volumes {
		if a := vol.latest(); a == nil || vol.hasBackups() || !a.IsResident() {
			continue
		}
		for c := range vol.live.Of {
			if c.IsLost() && !vol.displaced(c) && !vol.defersToCompanion(c.Index, isLost) {
				out = append(out, cat.explainLoss(vol, c))
			}
		}
	}
	return out
}
