// Package routes tests every HTTP route of two real daemons, a leader and a worker, against the files in testdata.
//
// An unindented line of such a file is a request: METHOD [:5051]PATH [BODY]. $N is a number that is unique to each
// attempt. In "A && B", A prepares an object for B. A request that begins with "!" would disrupt the cluster, so only
// callers that must be denied send it. One that begins with "setup" is sent once, before all others.
//
// The indented lines are the results. To add a route, add its request and run the test with -update.
//
//	callers    the status for each caller; "open" is anonymous in a cluster without users, "group" is a deployer
//	           of /shop, and "root" has the node's root token
//	denied     the formats of the responses with status 403
//	admin      the response to an admin. The following lines appear only if their response is another one.
//	agent API  the same request to port 5051
//	dry run    with ?dryRun=true
//	malformed  with the body "{"
//	100 kB     with a malformed body of that size; likewise 5 MB. Omitted if the size makes no difference.
//	TRACE      with a method that no route has
//	no leader  to a worker that has restarted while the leader is down
//
// Each "*" after a status is a record in the audit log. "A | B" means that the leader responds with A and the worker
// with B.
//
// To compare a mixed cluster, pass another binary with -leader or -worker, and write the results elsewhere with -out.
package routes
