package transfer

import (
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
	"muster/node/volumes/backups"
)

// Catalog has the stored records from which a Worker reads its work, and to which it reports the results.
type Catalog interface {
	definitions
	moveRecords
	passRecords
	backupSchedule
	backupSources
	backupHistory
	backupSearches
	groupCopies
	copyConditions
}

type definitions interface {
	App(id string) *definition.App
	PoolMismatch(a *definition.App, agent string) string
	PlainNames(text string) string
}

type moveRecords interface {
	Moves() []storage.Move
	MoveByID(id string) (storage.Move, error)
	ReportMove(now time.Time, r storage.MoveReport) error
}

type passRecords interface {
	Passes() []protection.Pass
	PassOf(id string) (protection.Pass, error)
	PassSet(id string) []protection.Pass
	FinishPass(now time.Time, r protection.PassReport)
}

type backupSchedule interface {
	RunnableBackups() (runnable []storage.BackupStatus, failing int)
	FinishBackup(now time.Time, service string, index int, result protection.BackupResult)
	PostponeBackup(now time.Time, service string, index int)
	RecordManualBackup(service string, index int, backup protection.BackupResult)
}

type backupSources interface {
	VolumesAt(service string, index *int) (storage.VolumeSet, error)
	StandbyObstacle(v storage.VolumeSet) (why string, wanted bool)
	BackupSet(service string, index int) []storage.BackupStatus
	SharesArchive(set []storage.BackupStatus) bool
	WriterVolumeIDs(id string) []string
}

type backupHistory interface {
	LiveBranch(service string, index int) (backups.Query, protection.Branch)
	BackupQuery(service string, index int) backups.Query
	StandbysOf(service string, index int) []placement.Reservation
	RestoredWith(service string, index int) []storage.BackupStatus
}

type backupSearches interface {
	BackupSearches() []protection.BackupSearch
	FinishBackupSearch(now time.Time, search protection.BackupSearch, found []backups.Backup, untrusted ...backups.Backup)
	FailBackupSearch(now time.Time, search protection.BackupSearch, why string, permanent bool)
}

type groupCopies interface {
	Arrangements(now time.Time) []protection.Arrangement
	FinishArrangement(now time.Time, r protection.ArrangementReport)
	AwaitedCopyLists() []placement.Node
	AgentsToSearchForCopies() []placement.Node
	RecordCopyList(now time.Time, agent string, listed []protection.ShelvedCopy)
	FailCopyList(agent string)
}

type copyConditions interface {
	CopiesWithUnknownCondition(now time.Time) []storage.VolumeSet
	RecordCondition(id string, reported protection.Condition)
	RecordVerification(id string, result protection.Condition)
	UndatedOrphans(machines []placement.Machine) []storage.VolumeSet
	DateOrphan(v storage.VolumeSet, pass time.Time, lineage string)
}
