package crash

// Variable is the environment variable that holds the path of the crash file, in binaries built with the crashpoints
// tag. The file contains the name of a step. The first process to reach that step removes the file and kills itself.
const Variable = "MUSTER_CRASH_AT"

// Step is a crash point in the life cycle of a task or its container. Each crash point lies between two actions that
// have externally visible effects.
type Step string

// Crash points in the daemon.
const (
	LaunchReceived Step = "launch received"
	LaunchWritten  Step = "launch written"
	SandboxCreated Step = "sandbox made"
	TaskWritten    Step = "task file written"
	ShimStarted    Step = "shim started"
	Started        Step = "container started"
	RunningWritten Step = "RUNNING written"

	KillWritten Step = "kill written"
	Signalled   Step = "signalled"

	ExitObserved Step = "end seen"
	ExitWritten  Step = "end written"
	ExitSent     Step = "end sent"
	Killed       Step = "container killed"
	MovedToTrash Step = "container put aside"
	Destroyed    Step = "container destroyed"
	AckReceived  Step = "end acknowledged"
	AckWritten   Step = "acknowledgement written"
	beforeSteps       = "made the "
	afterCleanup      = "cleaned up the "
)

// Prepared returns the crash point after the Prepare call of the named isolate.Step.
func Prepared(what string) Step { return Step(beforeSteps + what) }

// CleanedUp returns the crash point after the Cleanup call of the named isolate.Step.
func CleanedUp(what string) Step { return Step(afterCleanup + what) }

// Migrated returns the crash point after a step of package node/migrate.
func Migrated(step string) Step { return Step("migrated " + step) }

// Crash points in the shim.
const (
	ShimLocked         Step = "shim: holds the container"
	ShimStaged         Step = "shim: root staged"
	ShimCreated        Step = "shim: first process made"
	ShimWritten        Step = "shim: start written"
	ShimCommandStarted Step = "shim: command began"
	ShimReported       Step = "shim: start reported"
	ShimExitObserved   Step = "shim: end seen"
	ShimExitWritten    Step = "shim: end written"
)
