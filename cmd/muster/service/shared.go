package service

// The commands for instances, jobs and Compose projects share these with the commands for services.
var (
	Command = command // the job API reports errors in the same format as the service API
	GetApp  = getApp
)

// The commands diff and apply share these.
var (
	FormatError     = formatAPIError
	PrintDiff       = printDiff
	NoteEmptyStarts = noteEmptyStarts
)

// NormalizeStatus returns a status without the parts that differ between containers.
func NormalizeStatus(status string) string { return volatileText.ReplaceAllString(status, "") }
