package restore

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"muster/node/frameworks/storage"
	"muster/node/volumes/backups"
)

// describeWriters names the writers of Omission.AtRisk.
func describeWriters(ids []string) string {
	if slices.ContainsFunc(ids, storage.IsClaimVolume) {
		return "its pods"
	}
	return strings.Join(ids, " and ")
}

// stopAdvice returns a sentence with the commands that stop some writers. They do not wait, because a node may be down.
// It returns "" for pods, because the catalog does not know whether they would start.
func stopAdvice(purpose string, ids []string) string {
	if slices.ContainsFunc(ids, storage.IsClaimVolume) {
		return ""
	}
	var commands []string
	for _, id := range ids {
		commands = append(commands, "`muster service scale "+id+" 0 --wait=false`")
	}
	return fmt.Sprintf("To %s, first run %s. ", purpose, strings.Join(commands, " and "))
}

// errIncompleteArchive rejects a restore. unread means that the client has not sent the archive's manifest.
func errIncompleteArchive(service string, o storage.Omission, unread bool) error {
	cause := "lacks a volume"
	if unread {
		cause += " or was sent without the field head"
	}
	return invalid("/from", "the archive of %s %[5]s, so %[2]s would start on it with the current data of %s, "+
		"which can corrupt a database. Nothing was changed. To restore all volumes from one instant, name a backup that "+
		"`muster volume show %[1]s` lists. %[4]sTo restore only this one, add --single-volume", service,
		describeWriters(o.AtRisk), strings.Join(o.Volumes, ", "),
		stopAdvice("restore them from separate archives", o.AtRisk), cause)
}

// errUnmatchedCopy rejects an attachment.
func errUnmatchedCopy(id string, o storage.Omission) error {
	return invalid("/groupVolumes", "no copy of %s is known to be from the same instant as %s, so %s would "+
		"start on data from different times, which can corrupt a database. %sTo recover only this one, add "+
		"--single-volume", strings.Join(o.Volumes, ", "), storage.CopyID(id), describeWriters(o.AtRisk),
		stopAdvice("recover each volume by itself", o.AtRisk))
}

// DescribeOmission returns the warning for a restore that leaves some volumes of a writer as they are, or "".
func DescribeOmission(volumes []string) string {
	if len(volumes) == 0 {
		return ""
	}
	return fmt.Sprintf("the restore omits other volumes of the same writer, so its data is from different times: %s",
		strings.Join(volumes, ", "))
}

// describeUnusedParts returns the warning for the parts of an archive that are not restored, or "".
func describeUnusedParts(parts []backups.Part) string {
	if len(parts) == 0 {
		return ""
	}
	var names []string
	for _, p := range parts {
		names = append(names, cmp.Or(storage.GroupVolumePath(p.Service), p.Service))
	}
	return "the backup has further volumes, which are not restored because none here matches them: " +
		strings.Join(names, ", ")
}

// DescribeOmittedParts returns the warning for a backup that lacks some volumes of a writer, or "".
func DescribeOmittedParts(volumes []string) string {
	if len(volumes) == 0 {
		return ""
	}
	return "the application may not start from this backup, which omits " + strings.Join(volumes, ", ")
}
