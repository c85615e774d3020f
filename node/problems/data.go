package problems

import (
	"cmp"
	"fmt"
	"path"
	"strconv"
	"strings"
	"time"
)

// backupTimeout is how long a scheduled backup may wait or run before it is overdue.
const backupTimeout = time.Hour

func (f *findings) checkBackups(s *Snapshot) {
	nodes := s.indexNodes()
	for _, b := range s.Backups {
		index, n := strconv.Itoa(b.Index), nodes.find(b.Agent, b.Host)
		if b.KeyError != "" {
			f.add(BackupKeyUnusable, b.Service, b.KeyError)
		}
		if b.Lost {
			p := f.add(VolumeLost, b.Service, b.Error).on(n)
			p.part = index
			p.Remedy = cmp.Or(b.Remedy, Remedyf("run `muster volume restore %s --index %d`", b.Service, b.Index))
			continue
		}
		if b.Error != "" {
			p := f.addf(BackupFailed, b.Service, "instance %d: %s", b.Index, b.Error).on(n)
			p.part, p.Since = index, b.Failed
			p.Remedy = Remedyf("fix the cause, and run `muster volume backup %s --index %d`", b.Service, b.Index)
			continue
		}
		if b.SameDisk {
			f.addf(BackupOnSameDisk, b.Service, "the last backup of instance %d would be lost with its volume", b.Index).on(n).part = index
		}
		if b.Warning != "" {
			p := f.addf(BackupWarning, b.Service, "instance %d: %s", b.Index, b.Warning).on(n)
			p.part, p.Since = index, b.Time
		}
		if b.Due {
			state := "has not finished"
			if b.Offline {
				state = "waits for its node, which is offline"
			}
			p := f.addf(BackupOverdue, b.Service, "the scheduled backup of instance %d %s", b.Index, state).on(n)
			p.Secondary = n.offline()
			p.part, p.grace = fmt.Sprint(b.Index, b.Time.Unix()), backupTimeout // a success restarts the timeout
			p.Remedy = Remedyf("check the instance's node, its free disk space and its link to the backup's destination, "+
				"and run `muster volume backup %s --index %d`", b.Service, b.Index)
		}
	}
}

func (f *findings) checkMoves(s *Snapshot) {
	for _, v := range s.SplitVolumes {
		p := f.addf(GroupVolumeSplit, v.Volume, "it has copies on %s, and is in use on %s. Instances restart on the copy "+
			"that they have used, and other tasks wait", strings.Join(v.Hosts, ", "),
			cmp.Or(strings.Join(v.InUse, ", "), "none"))
		p.Remedy = Remedyf("if its service was global, run the service's file again, so that each node keeps its data; "+
			"otherwise keep one copy, and move each other to the trash with `muster volume rm %s --node NODE`, "+
			"or give each of its services and jobs a hostname constraint", v.Volume)
	}
	for _, m := range s.Moves {
		switch index := strconv.Itoa(m.Index); {
		case m.Warning != "":
			p := f.addf(MoveFailed, m.Service, "instance %d: %s", m.Index, m.Warning)
			p.part, p.Remedy = index, fmt.Sprintf("repair the disk, boot %s with its network connected, and then run %s",
				m.FromHost, m.removeCommand())
		case m.Retained != "" && (m.Phase == "switched" || m.Phase == "failed"):
			p := f.addf(MoveUnconfirmed, m.Service, "the previous volumes of instance %d still take space on %s",
				m.Index, m.FromHost)
			p.part, p.Remedy = m.Retained, "if the service works, run "+m.removeCommand()
		case m.Error != "" && m.Phase != "switched":
			p := f.addf(MoveFailed, m.Service, "the %s of instance %d (%s): %s", m.Kind, m.Index, m.Phase, m.Error)
			p.part, p.Remedy = index, "fix the cause, or give up with "+m.cancelCommand()
		}
	}
}

func (f *findings) checkDifferences(s *Snapshot) {
	for _, v := range s.LostVolumes {
		p := f.add(VolumeLost, v.Service, v.Cause)
		p.part, p.Check, p.Remedy = strconv.Itoa(v.Index), "volumes", v.Remedy
		if v.Remedy == "" {
			p.Remedy = Remedyf("mount its disk, restore it with `muster volume restore %s FILE --group %s --node %s`, "+
				"or accept an empty one", v.GroupVolume, path.Dir(v.Service), v.Host)
		}
	}
	for _, d := range s.Differences {
		switch d.Kind {
		case "image": // see checkImages
		case "empty":
			p := f.add(VolumeStartedEmpty, d.Service, d.What)
			p.part, p.Remedy = d.ID, d.Remedy
		case "orphan":
			p := f.add(VolumeOrphaned, d.ID, d.What)
			if p.Remedy = d.Remedy; d.Service != "" {
				p.Severity, p.Summary = Warning, "An orphaned volume may have newer data than "+d.Service+" uses"
			}
		case "rewind":
			f.add(StateRecovered, s.Name, d.What).Remedy = d.Remedy
		case "conflict", "missing", "service":
			f.add(RecoveryDifference, d.ID, d.What).Severity = Critical
		default:
			f.add(RecoveryDifference, d.ID, d.What)
		}
	}
}

// ReleaseImages begins the names of the images in which an upgrade stores releases.
const ReleaseImages = "muster.invalid/release:"

// imageCopyTimeout is how long the nodes may take to copy an image, after a push or the loss of a node.
const imageCopyTimeout = 5 * time.Minute

func (f *findings) checkImages(s *Snapshot) {
	for _, image := range s.Images {
		if strings.HasPrefix(image.Name, ReleaseImages) {
			continue // the upgrade reports a release that nodes cannot download
		}
		if copies := len(image.Nodes); copies == 0 {
			f.add(ImageLost, image.Name, "no node that is up has a copy of it")
		} else if copies < image.Wanted {
			f.addf(ImageUnderreplicated, image.Name, "%d of %d copies are on nodes that are up", copies, image.Wanted).
				grace = imageCopyTimeout
		}
	}
}

func (f *findings) checkCSI(s *Snapshot) {
	for _, p := range s.CSI.Plugins {
		if p.Problem != "" {
			f.addf(CSIPluginUnhealthy, p.Name, "on %s: %s", p.Node.Name, p.Problem).on(Node{Name: p.Node.Name})
		}
	}
	for _, v := range s.CSI.Volumes {
		if v.Problem != "" {
			f.add(CSIVolumeBlocked, cmp.Or(v.Name, v.ID), v.Problem)
		}
	}
}

// nameGroupVolumes corrects the summaries for group volumes, which the rules treat as services.
func (f findings) nameGroupVolumes(s *Snapshot) {
	for n, p := range f {
		if rest, ok := strings.CutPrefix(p.Summary, "Service "); ok && s.GroupVolumes[p.Subject.Name] {
			f[n].Summary = "Group volume " + strings.Replace(rest, " is waiting for a lost volume", " is lost", 1)
		}
	}
}

// MapVolumeNames applies a function to the IDs of volumes' owners, and to the messages that may contain them.
func (d *Data) MapVolumeNames(rename func(string) string) {
	apply := func(texts ...*string) {
		for _, text := range texts {
			*text = rename(*text)
		}
	}
	for n := range d.Backups {
		b := &d.Backups[n]
		apply(&b.Service, &b.Error, &b.Warning, &b.Remedy)
	}
	for n := range d.Moves {
		apply(&d.Moves[n].Service, &d.Moves[n].Error)
	}
	for n := range d.Standbys {
		apply(&d.Standbys[n].Service, &d.Standbys[n].Obstacle)
	}
	for n := range d.Differences {
		apply(&d.Differences[n].Service, &d.Differences[n].What, &d.Differences[n].Remedy)
	}
	for n := range d.LostVolumes {
		apply(&d.LostVolumes[n].Service, &d.LostVolumes[n].Remedy)
	}
	for n := range d.UnreadyCopies {
		apply(&d.UnreadyCopies[n].Service, &d.UnreadyCopies[n].Obstacle, &d.UnreadyCopies[n].Remedy)
	}
	for n := range d.DivergedCopies {
		apply(&d.DivergedCopies[n].Service)
	}
	for n := range d.RepairedCopies {
		apply(&d.RepairedCopies[n].Service)
	}
}
