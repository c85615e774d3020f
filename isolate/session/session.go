package session

// The built-in commands. In a container of type DOCKER, they look up the session's user in the container's files.
const (
	// Exec has the arguments DIR COMMAND [ARG…]. An empty DIR selects the container's working directory.
	Exec = "muster:exec"
	// Run has the arguments DIR [ARG…], and passes ARG to the container's entrypoint. Without any, it runs the
	// container's own command.
	Run = "muster:run"
	// Helper has the arguments VERB [ARG…]. It runs muster's own code in the container, with the container's privileges.
	Helper = "muster:helper"
)

// The verbs of Helper.
const (
	Pack   = "pack"   // PATH FOLLOW: write an archive to standard output; see filecopy.Pack
	Unpack = "unpack" // PATH NAME OWNERS: extract standard input; see filecopy.Unpack
	Hold   = "hold"   // exit when the container has no other process
	Lease  = "lease"  // do nothing, and so keep Hold from exiting
)

// InitMode is a value of the Docker parameter init. The container runs Hold, and leaves its command to a session.
const InitMode = "session"
