package e2e

import "strconv"

// Nobody is the ID of a local user without privileges.
const Nobody = 65534

// AsUser returns the command line that runs a program as a local user, with an empty environment. The program is
// opened first, because that user may have no access to its directory.
func AsUser(uid int, program string, args ...string) []string {
	const script = `uid=$1; shift; cd /
		exec setpriv --reuid "$uid" --regid "$uid" --clear-groups env -i HOME=/nonexistent /proc/self/fd/3 "$@" 3<"$0"`
	return append([]string{"sh", "-c", script, program, strconv.Itoa(uid)}, args...)
}
