package definition

import (
	"cmp"
	"errors"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/jobs/cron"
)

// Backup schedules backups of a service's persistent volumes, and of the group volumes that it writes to.
type Backup struct {
	Schedule string `json:"schedule"`           // a cron expression
	TimeZone string `json:"timeZone,omitempty"` // an IANA name; "" means UTC
	To       string `json:"to"`                 // s3://BUCKET/PREFIX, or a directory on the instance's node
	Keep     int    `json:"keep,omitempty"`     // number of backups to keep for each instance; 0 keeps all
	Secret   string `json:"secret,omitempty"`   // name of the cluster secret with the S3 credentials

	OnLoss string `json:"onLoss,omitempty"` // "" means WaitOnLoss
	// KeySecret names the cluster secret with the age key. Backups to S3 need either it or Unencrypted.
	KeySecret string `json:"keySecret,omitempty"`
	// Unencrypted allows backups to S3 without a key. 0.7.0 drops the field, and the migration restores it.
	Unencrypted bool `json:"unencrypted,omitempty" since:"8,optional"`
}

// Values of Backup.OnLoss, which applies when the node with an instance's volumes is declared gone.
const (
	WaitOnLoss    = "wait"    // the instance waits until a user restores or wipes it
	RestoreOnLoss = "restore" // its latest backup is restored
)

// Next returns when the first backup after the given time is due, or the zero time if none is.
func (b *Backup) Next(after time.Time) time.Time {
	schedule, err := cron.Parse(b.Schedule)
	zone, zoneErr := cron.LoadZone(cmp.Or(b.TimeZone, "UTC"))
	if err != nil || zoneErr != nil {
		return time.Time{} // validation reports the error
	}
	return schedule.Next(after, zone)
}

// S3Scheme is the prefix of a location in an S3 bucket.
const S3Scheme = "s3://"

const maxLocationLength = 700 // bytes; leaves room for the file name in an S3 key of 1,024 bytes

var bucketName = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9._-]+[a-zA-Z0-9]$`)

// CheckBackupLocation returns an error unless location is s3://BUCKET[/PREFIX] or an absolute path.
func CheckBackupLocation(location string) error {
	rest, isS3 := strings.CutPrefix(location, S3Scheme)
	bucket, _, _ := strings.Cut(rest, "/")
	switch {
	case len(location) > maxLocationLength:
		return errors.New("is too long")
	case strings.ContainsFunc(location, func(r rune) bool { return r < ' ' || r == 0x7f }):
		return errors.New("contains a control character")
	case !isS3 && !path.IsAbs(location):
		return errors.New("must be s3://BUCKET/PREFIX or an absolute path")
	case isS3 && (len(bucket) > 255 || !bucketName.MatchString(bucket)):
		return errors.New("has an invalid bucket name")
	case path.Clean(rest) != strings.TrimSuffix(rest, "/") || strings.Contains(rest+"/", "/../"):
		return errors.New("must not contain empty, . or .. components")
	}
	return nil
}

func (a *App) validateBackup(v *violations) {
	b := a.Backup
	if b == nil {
		return
	}
	if !a.IsResident() && !slices.ContainsFunc(a.GroupMounts(), GroupMount.IsWritten) {
		v.add("/backup", "there is no persistent volume to back up, and no writable mount of a single group volume")
	}
	if _, err := cron.Parse(b.Schedule); err != nil {
		v.add("/backup/schedule", "%s: %v", quote(b.Schedule), err)
	}
	if _, err := cron.LoadZone(cmp.Or(b.TimeZone, "UTC")); err != nil {
		v.add("/backup/timeZone", "%s is not a known time zone", quote(b.TimeZone))
	}
	if b.OnLoss != "" && b.OnLoss != WaitOnLoss && b.OnLoss != RestoreOnLoss {
		v.add("/backup/onLoss", "got %s, but must be wait or restore", quote(b.OnLoss))
	}
	if b.Keep < 0 {
		v.add("/backup/keep", "got %d, but must not be negative", b.Keep)
	}
	switch err, isS3 := CheckBackupLocation(b.To), strings.HasPrefix(b.To, S3Scheme); {
	case err != nil:
		v.add("/backup/to", "%s %v", quote(b.To), err)
	case isS3 && b.Secret == "":
		v.add("/backup/secret", "is required for %s: name the secret that holds the credentials", quote(b.To))
	case !isS3 && b.Secret != "":
		v.add("/backup/secret", "got %s, but a backup to a directory needs no credentials", quote(b.Secret))
	}
	b.validateEncryption(v)
}

func (b *Backup) validateEncryption(v *violations) {
	switch {
	case b.KeySecret != "" && b.Unencrypted:
		v.add("/backup/unencrypted", "cannot be combined with keySecret %s: remove one of them", quote(b.KeySecret))
	case b.KeySecret == "" && !b.Unencrypted && strings.HasPrefix(b.To, S3Scheme):
		v.add("/backup/keySecret", "is required for %s: name a secret with a key from "+
			"`muster cluster snapshot key FILE`, or set backup.unencrypted to true", quote(b.To))
	}
}
