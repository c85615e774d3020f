// Package priority makes the packets of revocable containers wait behind others in the machine's outgoing queues.
//
// The packets get the priority TC_PRIO_BULK, which pfifo_fast, prio and, since Linux 6.7, fq put in their last band.
// The package changes no queueing discipline. Its settings disappear with the container's cgroup and namespace, so they
// need no daemon and no cleanup.
package priority
