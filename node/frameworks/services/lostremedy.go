package services

import (
	"fmt"
	"time"

	"muster/node/frameworks/services/instance"
	"muster/node/frameworks/services/protection"
)

// UnknownAgent is the agent of volumes that are known only from their backups, and their host unless those name it.
const UnknownAgent = instance.UnknownAgent

// ExplainLoss describes the lost volumes of an existing instance.
func (s *Scheduler) ExplainLoss(service string, index int) LostVolume {
	return s.explainLoss(s.services[service], s.services[service].residentAt(index))
}

// explainLoss gives the one command that brings back the newest data, after the steps without which it would fail.
func (s *Scheduler) explainLoss(sv *Service, i *Instance) LostVolume {
	v := LostVolume{Service: sv.id, Index: i.Index, Spare: i.Spare, Host: i.Host, Cause: sv.lossCause(i)}
	request, possible := s.backups.recoveryRequest(sv, i)
	orphan, orphaned := s.backups.newerOrphan(sv, i)
	newest := request.from
	damaged, _ := sv.chooseCopy(i, protection.AcceptDamage)
	switch {
	case sv.activeMove(i.Index) != nil:
		v.Cause += ", and is being restored"
		v.Remedy = fmt.Sprintf("follow the progress with `muster service show %s`", sv.id)
		if sv.volume != nil {
			v.Remedy = fmt.Sprintf("follow the progress with `muster service move %s`", sv.id)
		}
		return v
	case orphaned:
		newest, v.Remedy = orphan, "run "+attachCommand(orphan.Instance, i.Index)
	case !possible && s.backups.checkOneInstant(sv, i, protection.AvoidDamage) != nil:
		v.Cause += ", and the volumes with the same writer have no copies of one instant"
		v.Remedy = fmt.Sprintf("run `muster volume recover %s --index %d`, which lists the choices", sv.id, i.Index)
		return v
	case !possible:
		v.Cause += ", and has neither a copy nor scheduled backups"
		v.Remedy = fmt.Sprintf("if the disk is intact, join %s again, which for a worker also needs `muster node accept`; "+
			"otherwise run `muster volume restore %s FILE --index %d`, or `muster service wipe %[2]s %[3]d` to start empty",
			i.Host, sv.id, i.Index)
		return v
	case newest.Damage != "":
		v.Remedy = fmt.Sprintf("run `muster volume recover %s --index %d --force`, which uses the damaged copy, or "+
			"`muster volume restore %[1]s FILE --index %[2]d`", sv.id, i.Index)
	case request.Kind == protection.Recovery && damaged.Damage != "":
		v.Remedy = "run " + attachCommand(newest.Instance, i.Index)
	case request.Kind == protection.Recovery:
		v.Remedy = fmt.Sprintf("run `muster volume recover %s --index %d`", sv.id, i.Index)
	case i.Agent == instance.UnknownAgent:
		v.Remedy = fmt.Sprintf("run `muster volume restore %s --index %d`, or `muster service wipe %[1]s %[2]d` to "+
			"start empty", sv.id, i.Index)
	default:
		v.Remedy = fmt.Sprintf("run `muster volume restore %s --index %d`", sv.id, i.Index)
	}
	if newest.Instance != "" {
		v.Cause += fmt.Sprintf("; %s has a copy from %s", newest.Host, newest.AsOf.UTC().Format(time.RFC3339))
	}
	if damaged.Damage != "" {
		v.Cause += "; " + DescribeDamage(damaged)
	}
	if sv.App.IsGlobal() {
		if _, err := s.mover.restoreAgent(sv, i.Index, request); err != nil {
			v.Remedy = fmt.Sprintf("join a machine named %s, and %s", i.Host, v.Remedy)
		}
	} else if _, permitted := sv.chooseRecoveryNode(i, ""); !permitted {
		v.Remedy = "join another node that may run it, or " + sv.allowAnotherNode() + "; then " + v.Remedy
	}
	return v
}

func (sv *Service) lossCause(i *Instance) string {
	text := fmt.Sprintf("instance %d has lost its volume on %s", i.Index, i.Host)
	if i.Agent == instance.UnknownAgent {
		text = fmt.Sprintf("instance %d has backups but no volume", i.Index)
	}
	if i.ManualRestore && sv.activeMove(i.Index) == nil {
		text += " (only a worker that cannot run it lists the latest backup, or hosts share its backup name)"
	}
	return text
}
